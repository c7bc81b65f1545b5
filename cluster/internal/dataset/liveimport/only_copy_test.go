package liveimport

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestRestartedSourceReplacesNoCompleteCopy(t *testing.T) {
	im, _ := imported(t, dump, "")
	s := newSession(im)
	link, err := im.dialSource(t.Context(), source(t, "master_replid:another\r\naof_enabled:0\r\n", ""))
	testenv.Must(t, err)
	defer link.Close()
	s.link = link
	if answer, err := s.resume(s.state.ReplID); !errors.Is(err, errBlocked) {
		t.Errorf("the only copy would be replaced: %+v, %v", answer, err)
	}
}

func TestKeyLosesStateOnlyOnRequest(t *testing.T) {
	for _, skips := range []bool{false, true} {
		im := newImporter(host{parttest.New(t, fsm.LevelNewest)})
		testenv.Must(t, im.applyStep(&fsm.ImportStep{Begin: &fsm.ImportSource{SkipUnsupported: skips}}, nil))
		s := newSession(im)
		err := s.addCopied(&redisimport.Call{Args: [][]byte{[]byte("PING")}, Key: []byte("s"), Lacks: "some IDs"})
		if errors.Is(err, rdb.ErrUnsupported) == skips || (s.skipped.Skipped == 1 && s.units.Calls == 1) != skips {
			t.Errorf("with the flag %v: %v, %+v", skips, err, s.skipped)
		}
	}
}

func TestProtectedKeysAreNotTakenOverForEviction(t *testing.T) {
	im, h := start(t)
	h.Machine.SetEviction(fsm.Eviction{Policy: engine.EvictLRU})
	testenv.Must(t, im.Start(t.Context(), source(t, "blessed_keys:1\r\n", ""), false))
	testenv.Eventually(t, "the first copy", func() bool { return h.Machine.Import().Synced })
	testenv.Contains(t, fmt.Sprint(im.End(t.Context(), false)), "BLESS", "ACCEPT-LOSS")
	h.Machine.SetEviction(fsm.Eviction{})
	testenv.Must(t, im.End(t.Context(), false))
}
