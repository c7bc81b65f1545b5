package storage

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// An operation that finds no free file descriptor waits for one before it fails the directory. Unlike a failed sync, a
// failed open has changed nothing, and connections or other processes may release descriptors at any moment.
const (
	descriptorPollInterval = 10 * time.Millisecond
	descriptorWaitMax      = 8 * time.Second // below the node's stall limit, so that the error names the cause
)

func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// retryOpen repeats open while the process or the system is out of file descriptors, for up to descriptorWaitMax.
func retryOpen[F any](open func() (F, error)) (F, error) {
	for waited := time.Duration(0); ; waited += descriptorPollInterval {
		f, err := open()
		if !outOfDescriptors(err) || waited >= descriptorWaitMax {
			return f, err
		}
		time.Sleep(descriptorPollInterval)
	}
}

// openFile is os.OpenFile with retries. A new file is readable only by its owner.
func openFile(path dirfd.Path, flag int) (*os.File, error) {
	return retryOpen(func() (*os.File, error) { return path.OpenFile(flag, 0o600) })
}
