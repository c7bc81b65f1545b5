package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The test's parent stands for a node that is between its old lock and its new one.
func TestNodeThatRestartsIsNotStopped(t *testing.T) {
	for _, returns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			testenv.Must(t, os.WriteFile(filepath.Join(dir, lockName), fmt.Append(nil, os.Getppid()), 0o600))
			verdict := make(chan error)
			go func() { verdict <- CheckStopped(dir) }()
			time.Sleep(restartPoll / 2)
			if returns {
				lock, err := takeLock(dirfd.ByName(dir))
				testenv.Must(t, err)
				defer lock.Close()
			}
			if err := <-verdict; errors.Is(err, ErrLocked) != returns {
				t.Errorf("the node returns: %v, and the result is %v", returns, err)
			}
		})
	}
}

func TestNodeWaitsForABriefLookAtItsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := dirfd.ByName(t.TempDir())
		first, err := takeLock(dir)
		testenv.Must(t, err)
		time.AfterFunc(lockRetryPause/2, func() { first.Close() })
		second, err := takeLock(dir)
		testenv.Must(t, err)
		testenv.Must(t, second.Close())
	})
}
