package join

import (
	"os"
	"path/filepath"
	"testing"
	"time"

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
