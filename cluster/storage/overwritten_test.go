package storage

import (
	"errors"
	"maps"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// otherFiles makes the files that an operator may copy over those of d.
var otherFiles = map[string]func(t *testing.T, d *Dir) (path string){
	"another node's": func(t *testing.T, _ *Dir) string {
		other, path := openUsed(t, LogWAL)
		mustClose(t, other)
		return path
	},
	"its own earlier": func(t *testing.T, d *Dir) string {
		testenv.Must(t, d.SaveCommitted(50))
		earlier := copyTree(t, d.Path())
		testenv.Must(t, d.SaveCommitted(60))
		return earlier
	},
}

func TestOverwrittenFilesAreNoticedAndLeftAlone(t *testing.T) {
	t.Parallel()
	notices := map[string]func(*testing.T, *Dir){
		"by itself":      func(*testing.T, *Dir) { awaitNotice() },
		"on request":     func(t *testing.T, d *Dir) { wantIs(t, d.CheckPlace(), ErrDisplaced) },
		"when it closes": func(t *testing.T, d *Dir) { mustClose(t, d) },
		"after a change": func(t *testing.T, d *Dir) {
			for _, err := range []error{d.SaveCommitted(61), d.SaveBook("b"), snapshotAt(d, 30), d.SetLevel(7)} {
				if err == nil {
					t.Error("a change has succeeded")
				}
			}
			wantIs(t, d.CheckPlace(), ErrDisplaced)
		},
	}
	for whose, makeFiles := range otherFiles {
		for when, notice := range notices {
			runInBubble(t, whose+", "+when, func(t *testing.T) {
				d, path := openUsed(t, LogWAL)
				testenv.Must(t, testenv.CopyOver(makeFiles(t, d), path))
				before := testenv.Contents(t, path)
				notice(t, d)
				wantIs(t, d.Misplaced(), ErrDisplaced)
				if d.Log().StoreLog(entry(61, 1)) == nil {
					t.Error("it still takes entries")
				}
				mustClose(t, d)
				if !maps.Equal(before, testenv.Contents(t, path)) {
					t.Error("the copy was changed")
				}
			})
		}
	}
}

func TestEarlierCopyIsNoticedAheadOfTheFirstSave(t *testing.T) {
	t.Parallel()
	runInBubble(t, "after a restart", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		earlier := otherFiles["its own earlier"](t, d)
		mustClose(t, d)
		d = mustOpen(t, testOptions(path, LogWAL))
		testenv.Must(t, testenv.CopyOver(earlier, path))
		wantIs(t, d.CheckPlace(), ErrDisplaced)
	})
}

func TestDamageIsNotTakenForACopy(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	testenv.Must(t, d.SaveCommitted(60))
	testenv.FlipBit(t, filepath.Join(d.Path(), identityName), d.Identity().Instance)
	testenv.FlipBit(t, filepath.Join(d.Path(), committedName), "\x3c")
	testenv.Must(t, d.CheckPlace())
}

func TestOwnWritesAreNotTakenForACopy(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	saved := make(chan error)
	go func() {
		var err error
		for index := range uint64(20_000) {
			err = errors.Join(err, d.SaveCommitted(1+index%3))
		}
		saved <- err
	}()
	for {
		select {
		case err := <-saved:
			testenv.Must(t, errors.Join(err, d.Misplaced()))
			return
		default:
			_ = d.CheckPlace() // Misplaced keeps an alarm.
		}
	}
}

func TestFilesThatAreOverwrittenDuringOpenAreNotCalledDamaged(t *testing.T) {
	t.Parallel()
	runInBubble(t, "a shorter log", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		mustClose(t, d)
		other := mustOpen(t, testOptions(tempDir(t), LogWAL))
		mustClose(t, other)
		opts := testOptions(path, LogWAL)
		opts.WrapLog = func(raw raft.LogStore) raft.LogStore {
			testenv.Must(t, testenv.CopyOver(other.Path(), path))
			return raw
		}
		_, err := Open(opts)
		if !errors.Is(err, dirpin.ErrReplaced) || errors.Is(err, ErrDamaged) {
			t.Errorf("it ends with: %v", err)
		}
	})
}

// A process may be frozen at any point of a step, while other files arrive. So each check in turn is the first to fail.
func TestStepsEndAtTheFirstCheckThatFails(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]func(Options) error{
		"quarantine": func(o Options) error { return QuarantineIf(o.CheckPath, o.Path) },
		"open": func(o Options) error {
			d, err := Open(o)
			if err != nil {
				return err
			}
			return d.Close()
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			d, used := openUsed(t, LogWAL)
			mustClose(t, d)
			for allowed := 0; ; allowed++ {
				opts := testOptions(copyTree(t, used), LogWAL)
				atRefusal := sync.OnceValue(func() map[string]string { return testenv.Contents(t, opts.Path) })
				checks := 0
				opts.CheckPath = func() error {
					if checks++; checks <= allowed {
						return nil
					}
					atRefusal()
					return dirpin.ErrReplaced
				}
				err := step(opts)
				if checks <= allowed {
					testenv.Must(t, err)
					if checks < 5 {
						t.Errorf("the step has made only %d checks", checks)
					}
					return
				}
				wantIs(t, err, dirpin.ErrReplaced)
				if !maps.Equal(atRefusal(), testenv.Contents(t, opts.Path)) {
					t.Errorf("files were changed after check %d had failed", allowed+1)
				}
			}
		})
	}
}
