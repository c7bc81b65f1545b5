package liveimport

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// imported returns an importer that has applied all that its source has sent.
func imported(t *testing.T, dump, stream string) (*Importer, host) {
	h := host{parttest.New(t, fsm.LevelNewest)}
	im := newImporter(h)
	h.Group.Go(im.Run)
	testenv.Must(t, im.Start(t.Context(), sourceWithDump(t, "", dump, stream), false))
	testenv.Eventually(t, "the stream's offset", func() bool { return h.Machine.Import().Offset == 100+int64(len(stream)) })
	return im, h
}

func TestIndexesOfTheDumpAreDefined(t *testing.T) {
	var own, ofRedis bytes.Buffer
	_, donor := imported(t, dump, string(respclient.AppendCommand(nil, "FT._CREATEIFNX", "i", "SCHEMA", "f", "TAG")))
	_, err := donor.Machine.Snapshot().WriteTo(&own)
	testenv.Must(t, err)
	_, err = redisimport.AddRedisIndexes(&ofRedis, &own)
	testenv.Must(t, err)
	im, h := imported(t, ofRedis.String(), "")
	testenv.Must(t, im.End(t.Context(), false))
	testenv.Contains(t, fmt.Sprint(h.Machine.IndexCommands()), "i", "TAG")
}

func TestUnreadableIndexesAreALoss(t *testing.T) {
	record := rdb.AppendModuleAux(nil, rdb.NewModuleID("ft_index0", 1000), []any{uint64(1)})
	im, _ := imported(t, dump[:9]+string(record)+dump[9:], "")
	testenv.Contains(t, fmt.Sprint(im.End(t.Context(), false)), psync.LossOfIndexes)
	testenv.Must(t, im.EndWithLoss(t.Context()))
}

func TestUnsupportedIndexIsSkippedOnRequest(t *testing.T) {
	h := host{parttest.New(t, fsm.LevelNewest)}
	im := newImporter(h)
	testenv.Must(t, im.applyStep(&fsm.ImportStep{Begin: &fsm.ImportSource{SkipUnsupported: true}}, nil))
	s := newSession(im)
	testenv.Must(t, s.defineIndexes([][]string{
		strings.Fields("FT.CREATE bad SCHEMA f NOSUCHTYPE"), strings.Fields("FT.ALIASUPDATE a bad"),
		strings.Fields("FT.CREATE good SCHEMA f TAG"), strings.Fields("FT.ALIASUPDATE alias good"),
	}))
	testenv.Must(t, s.apply(fsm.ImportPosition{}, false, false))
	testenv.Contains(t, fmt.Sprint(h.Machine.IndexCommands()), "good", "alias")
	if s.state.Skipped != 1 || im.Loss() != "" {
		t.Errorf("%d were skipped, and the loss is %q", s.state.Skipped, im.Loss())
	}
}

func TestGuessedSampleTimesAreALoss(t *testing.T) {
	im, _ := imported(t, dump, string(respclient.AppendCommand(nil, "TS.INCRBY", "s", "1")))
	testenv.Contains(t, fmt.Sprint(im.End(t.Context(), false)), psync.LossOfSampleTimes)
}
