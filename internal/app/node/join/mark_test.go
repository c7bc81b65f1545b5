package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func hasConfigFile(s *scene) {
	s.cfg.MarkPath = MarkPath(filepath.Join(s.t.TempDir(), "redoubt.conf"), s.cfg.Dir)
}

// marked leaves the mark of cluster "old", whose data the directory does not have.
func marked(s *scene) {
	hasConfigFile(s)
	readMark(s.cfg.MarkPath, s.cfg.Dir, life.Used, s.cfg.Logger).set("old")
}

func (s *scene) wantMark(want string) {
	s.t.Helper()
	if got := readMark(s.cfg.MarkPath, s.cfg.Dir, life.Empty, s.cfg.Logger).awaited(); got != want {
		s.t.Errorf("the mark names the cluster %q, want %q", got, want)
	}
	if _, err := os.Stat(s.cfg.MarkPath); want == "" && !errors.Is(err, fs.ErrNotExist) {
		s.t.Errorf("a mark that names no cluster is still there: %v", err)
	}
}

func TestOnlyAClusterInUseLeavesAMark(t *testing.T) {
	for name, use := range map[string]setup{"a write": hasAKey, "a second member": func(s *scene) { s.voters = 2 }} {
		play(t, name, given(ranOnce, hasConfigFile), func(s *scene) {
			s.start()
			s.pass(time.Second)
			s.wantMark("")
			s.edit(func() { use(s) })
			s.pass(time.Second)
			s.wantMark("ours")
		})
	}
	play(t, "another cluster has left one", given(memberOf(3), marked), func(s *scene) {
		s.run(0)
		s.wantMark("ours")
	})
	play(t, "the folder is not writable", given(memberOf(3), hasConfigFile), func(s *scene) {
		testenv.Must(s.t, os.Remove(filepath.Dir(s.cfg.MarkPath)))
		s.run(time.Minute)
		testenv.Must(s.t, s.stopped)
		s.wantLogged("cannot note its cluster", 1)
	})
}

func TestMarkForbidsBeginning(t *testing.T) {
	for name, setups := range map[string][]setup{
		"an empty directory":  given(marked, bootstraps, silent(otherAddr)),
		"the only founder":    given(marked, expects(1)),
		"an unused directory": given(ranOnce, marked, bootstraps),
	} {
		play(t, name, setups, func(s *scene) {
			s.start()
			s.pass(time.Minute)
			s.wantHeld(life.Expected, s.unused)
			testenv.Contains(s.t, s.Verdict().Text(), s.cfg.MarkPath, "redoubt cluster abandon old")
			wantError(s.t, s.StopWaiting("other"), "does not wait")
			s.wantMark("old")
			testenv.Must(s.t, s.StopWaiting("old"))
			s.pass(time.Minute)
			s.wantMark("")
			if read(fakeNode{s}, &s.voters) != 1 || s.Held() {
				s.t.Errorf("the node is %s after its cluster was abandoned", s.Verdict().State)
			}
		})
	}
	play(t, "but not joining", given(marked, bootstraps, answers(otherAddr, ledBy("n2", "theirs"))), func(s *scene) {
		s.run(0)
		s.wantActs("join at 2")
	})
}

func TestMarkPath(t *testing.T) {
	for config, want := range map[string]bool{"": false, "/v/data/redoubt.conf": false, "/v/data/etc/r.conf": false, "/v/r.conf": true} {
		if got := MarkPath(config, "/v/data"); (got != "") != want {
			t.Errorf("the mark beside %q is %q", config, got)
		}
	}
	if MarkPath("/etc/r.conf", "/v/one") == MarkPath("/etc/r.conf", "/v/two") {
		t.Error("two nodes share a mark")
	}
}

func TestMarkPathNeedsToKnowWhereItsPathsLead(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	testenv.Must(t, os.Symlink(dir, link))
	if got := MarkPath(filepath.Join(link, "r.conf"), dir); got != "" {
		t.Errorf("the mark is %q, which a link leads into the data directory", got)
	}
	gone := t.TempDir()
	t.Chdir(gone)
	testenv.Must(t, os.Remove(gone))
	for config, data := range map[string]string{"r.conf": dir, "/etc/r.conf": "data"} {
		if got := MarkPath(config, data); got != "" {
			t.Errorf("without a working directory, the mark of %s beside %s is %q", data, config, got)
		}
	}
}

func TestOnlyASoundMarkOfTheSameDirectoryCounts(t *testing.T) {
	for name, c := range map[string]struct {
		format, awaited string
		warnings        int
	}{
		"there is none":              {"", "", 0},
		"it is sound":                {`{"cluster":"old","dir":%q}`, "old", 0},
		"it is of another directory": {`{"cluster":"old","dir":"/other","note":%q}`, "", 0},
		"only a part can be read":    {`{"cluster":"old","dir":%q,"cluster":1}`, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, given(hasConfigFile))
			if c.format != "" {
				testenv.WriteFile(t, s.cfg.MarkPath, fmt.Sprintf(c.format, s.cfg.Dir))
			}
			testenv.Must(t, s.open())
			if got := s.mark.awaited(); got != c.awaited {
				t.Errorf("the node waits for the cluster %q", got)
			}
			s.wantLogged("ignoring the file", c.warnings)
		})
	}
}

func (s *scene) applyStep(step slots.Step) {
	entry, err := fsm.AppendSlots(command(fsm.EntrySlots).Data, step)
	testenv.Must(s.t, err)
	testenv.Must(s.t, s.machine.Apply(s.machine.Index()+1, entry, nil))
}

func isShard(s *scene) {
	genesis, err := json.Marshal(fsm.Genesis{ClusterID: "ours", Databases: 1, Level: fsm.LevelNewest})
	testenv.Must(s.t, err)
	testenv.Must(s.t, s.machine.Apply(1, append(command(fsm.EntryInit).Data, genesis...), nil))
	s.applyStep(slots.Step{Op: slots.OpFound})
}

func shardIsRemoved(s *scene) {
	own := s.machine.Slots()
	peers := map[string]slots.Peer{own.Shard: {Removed: true}}
	s.applyStep(slots.Step{Op: slots.OpObserve, Report: &slots.Report{Cluster: own.Cluster, Shard: "b", Peers: peers}})
}

func TestWhatBecomesOfAMark(t *testing.T) {
	copiesTheLog := func(s *scene) {
		testenv.Must(s.t, s.dir.SetClusterID("ours"))
		s.voters, s.unlisted = 1, true
	}
	for name, c := range map[string]struct {
		given []setup
		want  string
	}{
		"a used single node has no key now":    {given(memberOf(1)), "ours"},
		"its cluster is a shard":               {given(memberOf(3), isShard), "ours"},
		"that shard is removed":                {given(memberOf(3), isShard, shardIsRemoved), ""},
		"an operator lets it begin anew":       {given(ranOnce, bootstraps, forced), ""},
		"it does not know its cluster's id":    {given(func(s *scene) { s.voters = 3 }), "old"},
		"it has no configuration yet":          {given(memberOf(0)), "old"},
		"its log has only the founder so far":  {given(copiesTheLog), "old"},
		"and a key that the founder has taken": {given(copiesTheLog, hasAKey), "old"},
	} {
		play(t, name, append(c.given, marked), func(s *scene) {
			s.run(time.Second)
			s.wantMark(c.want)
		})
	}
	play(t, "a new cluster shrinks again", given(ranOnce, hasConfigFile), func(s *scene) {
		s.start()
		for _, voters := range []int{2, 1} {
			s.edit(func() { s.voters = voters })
			s.pass(time.Second)
			s.wantMark("ours")
		}
	})
}

func TestRemovalOfAShardTakesOnlyItsOwnMark(t *testing.T) {
	for before, after := range map[string]string{"lost": "", "old": "old"} {
		leavesMark := func(s *scene) { readMark(s.cfg.MarkPath, s.cfg.Dir, life.Used, s.cfg.Logger).set(before) }
		play(t, before, given(bootstraps, hasConfigFile, leavesMark), func(s *scene) {
			s.NoteVacancy(peerOf("a"), shard.Vacancy{Shard: "lost"})
			s.attach()
			s.askOthers(s.t.Context(), time.Second)
			s.wantMark(after)
		})
	}
}

func TestAbandoningThatFailsChangesNothing(t *testing.T) {
	play(t, "it cannot be stored", given(marked), func(s *scene) {
		s.closed()
		if s.StopWaiting("old") == nil {
			s.t.Error("it succeeds")
		}
		s.wantMark("old")
	})
	play(t, "it names no cluster", nil, func(s *scene) { wantError(s.t, s.StopWaiting(""), "does not wait") })
}
