package join

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestVolumeThatArrivesDuringAQuestionIsNotSetAside(t *testing.T) {
	foreign := testenv.ReadText(t, filepath.Join(newScene(t, nil).cfg.Dir, "identity"))
	changes := map[string]func(dir string) error{
		"now leads to another directory": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".hidden"), os.CopyFS(dir, os.DirFS(dir+".hidden")))
		},
		"has changed": func(dir string) error { return os.WriteFile(filepath.Join(dir, "identity"), []byte(foreign), 0o600) },
	}
	for clusterID, decide := range map[string]func(*scene) error{
		"ours":   func(s *scene) error { return New(s.cfg).Conclude(storage.ErrDamaged) },
		"theirs": func(s *scene) error { return New(s.cfg).Conclude(storage.ErrNodeIDChanged) },
	} {
		for refusal, change := range changes {
			s := newScene(t, given(memberOf(1, configuration("n1")), rejoins, answers(otherAddr, ledBy("n2", clusterID))))
			s.cfg.Ask = func(ctx context.Context, addr, name string, words ...string) (respclient.Value, error) {
				if err := change(s.cfg.Dir); err != nil {
					t.Error(err)
				}
				return s.ask(ctx, addr, name, words...)
			}
			s.closed()
			err := decide(s)
			s.wantStartedOver(false)
			wantError(t, err, refusal)
		}
	}
}

// afterCall is told of each change and sync of the process.
type afterCall func(kind string)

func (tell afterCall) Change(_ string, call func() error) error {
	defer tell("change")
	return call()
}

func (tell afterCall) Sync(f *os.File, call func(*os.File) error) error {
	defer tell("sync")
	return call(f)
}

func TestContentsThatArriveWhileTheDiskWorksAreNotSetAside(t *testing.T) {
	for _, first := range []string{"change", "sync"} { // The first change opens the lock file.
		j := newScene(t, given(memberOf(1))).closed()
		swap := sync.OnceFunc(func() {
			lock := filepath.Join(j.cfg.Dir, dirpin.LockName)
			testenv.Must(t, os.Remove(lock))
			testenv.WriteFile(t, lock, "")
		})
		dirfd.Intercept(afterCall(func(kind string) {
			if kind == first {
				swap()
			}
		}))
		if err := j.startOver(); !errors.Is(err, dirfd.ErrLost) {
			t.Errorf("after a swap behind its first %s it ends with: %v", first, err)
		}
		if _, err := os.Stat(filepath.Join(j.cfg.Dir, "log")); err != nil {
			t.Error(err)
		}
	}
}

func TestFilesThatArriveBehindTheFirstCheckAreNotSetAside(t *testing.T) {
	for _, emptiedFirst := range []bool{false, true} {
		other := newScene(t, given(memberOf(1))).closed().cfg.Dir
		s := newScene(t, given(memberOf(1)))
		check := s.cfg.CheckDir
		arrive := sync.OnceFunc(func() {
			if emptiedFirst {
				testenv.Must(t, os.Remove(filepath.Join(s.cfg.Dir, dirpin.LockName)))
			}
			testenv.Must(t, testenv.CopyOver(other, s.cfg.Dir))
		})
		s.cfg.CheckDir = func() error {
			defer arrive()
			return check()
		}
		if err := s.closed().startOver(); !errors.Is(err, dirpin.ErrReplaced) {
			t.Errorf("it ends with: %v", err)
		}
		s.wantStartedOver(false)
	}
}
