package join

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDiscardDeletesEachFolder(t *testing.T) {
	play(t, "", given(memberOf(3), startedOver, memberOf(3), startedOver), func(s *scene) {
		for _, folder := range s.former.list() {
			testenv.Must(s.t, s.former.dispose(folder, "", io.EOF))
		}
		testenv.Must(s.t, s.Discard([]string{s.Kept()[0].Path, s.Kept()[1].Path}))
		if len(s.Kept()) > 0 {
			s.t.Errorf("it keeps %v", s.Kept())
		}
	})
}

func TestFormerDataAreNamedByAnAbsolutePath(t *testing.T) {
	s := newScene(t, given(memberOf(3), startedOver))
	s.closed()
	want := filepath.Join(s.cfg.Dir, "lost-writes-a")
	t.Chdir(s.cfg.Dir)
	s.cfg.Dir = "."
	s.dir = openDir(t, ".")
	testenv.Must(t, s.open())
	testenv.Must(t, s.former.dispose(s.former.list()[0], "a", io.EOF))
	if got := s.Kept()[0].Path; got != want {
		t.Errorf("the path is %s", got)
	}
}

func TestWhatTheProofIsToldOfFormerData(t *testing.T) {
	tick := command(fsm.EntryTick)
	compacted := func(upTo uint64) setup {
		return func(s *scene) { testenv.Must(s.t, s.dir.Log().DeleteRange(1, upTo)) }
	}
	metaDamaged := func(s *scene) {
		found, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "snapshots", "*", "meta"))
		damage(s.t, found[0])
	}
	stateDamaged := func(s *scene) {
		found, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "snapshots", "*", "state"))
		damage(s.t, found[0])
	}
	for name, c := range map[string]struct {
		given    []setup
		snapshot uint64
		forked   bool
		damaged  bool
	}{
		"a log":                    {},
		"a fork":                   {given: given(func(s *scene) { testenv.Must(s.t, s.dir.SetFork("why")) }), forked: true},
		"a snapshot":               {given: given(snapshotAt(2), compacted(2)), snapshot: 2},
		"one whose end is known":   {given: given(snapshotAt(2), stateDamaged), snapshot: 2},
		"one whose end is not":     {given: given(snapshotAt(2), metaDamaged), damaged: true},
		"there may be one":         {given: given(snapshotsUnreadable), damaged: true},
		"a gap after the snapshot": {given: given(snapshotAt(1), compacted(2)), snapshot: 1, damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, append(given(memberOf(3, tick, tick, tick, tick)), c.given...))
			testenv.Must(t, s.closed().startOver())
			d, closeView := readFormer(storage.Former{Path: storage.QuarantinePath(s.cfg.Dir)})
			defer closeView()
			err := d.Entries(func(*raft.Log) {})
			if d.ClusterID != "ours" || d.Term != 2 || d.SnapshotIndex != c.snapshot || d.Forked != c.forked || (err != nil) != c.damaged {
				t.Errorf("%+v: %v", d, err)
			}
		})
	}
}

func TestVerdictsOutlastARestart(t *testing.T) {
	for want, verdict := range map[string]error{
		"":                     io.EOF,
		"a fork":               &cluster.ForkError{Why: "a fork"},
		"recovered without it": &cluster.SupersededError{By: recoveredID},
	} {
		m := openMember(t, Config{}, nil)
		m.RecordFailure(verdict)
		_, err := restart(t, m)
		wantError(t, err, want)
	}
}

func TestFormerDataGoOnlyWithProof(t *testing.T) {
	const waits, deleted, kept = "waits", "deleted", "kept"
	for name, c := range map[string]struct {
		readErr, doubt error
		want           string
		checks         int
	}{
		"the cluster holds them": {want: deleted, checks: 1},
		"it may not":             {doubt: io.EOF, want: kept, checks: 1},
		"there is no leader":     {readErr: io.EOF, want: waits},
		"the node is behind":     {doubt: cluster.ErrNotCaughtUp, want: waits, checks: 6},
	} {
		play(t, name, given(memberOf(3), startedOver), func(s *scene) {
			s.voters, s.leader = 3, "n2"
			s.readErr, s.doubt = c.readErr, c.doubt
			s.run(time.Second + 1)
			got := deleted
			if len(s.former.list()) > 0 {
				got = waits
			} else if len(s.Kept()) > 0 {
				got = kept
			}
			if got != c.want || len(s.acts) != c.checks {
				s.t.Errorf("%s, after %q", got, s.acts)
			}
			if strings.Contains(s.log.String(), "removed its old data") != (got == deleted) {
				s.t.Errorf("%s, and the log says:\n%s", got, &s.log)
			}
		})
	}
}
