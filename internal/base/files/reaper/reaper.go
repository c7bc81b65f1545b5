// Package reaper frees the space of deleted files in the background and in small steps.
//
// A file system takes some tens of milliseconds to free a segment of the log, and up to seconds for a snapshot, and
// syncs of the log wait meanwhile. So a large file is opened before it is deleted, which makes the deletion itself
// quick. Its name is gone at once, and its space at the latest when the process ends.
package reaper

import (
	"os"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Reaper frees one file at a time. The zero value is ready, and safe for concurrent use.
type Reaper struct {
	mu      sync.Mutex
	queue   []*os.File // the first is being freed
	stopped bool
}

const (
	// stepBytes are freed at once. A pause follows that is pauseFactor times as long, up to pauseMax.
	stepBytes   = 1 << 20
	pauseFactor = 3
	pauseMax    = 20 * time.Millisecond
	// queueMax is how many files may wait. Further ones are freed at once.
	queueMax = 64
)

// Around calls remove, which must delete the file at path if it succeeds. Unless that is durable, a power cut may bring
// the file back cut short, so the next process must know not to use it.
func (r *Reaper) Around(path dirfd.Path, remove func() error) error {
	f := openToReap(path)
	if f == nil {
		return remove()
	}
	err := remove()
	if err != nil || !r.add(f) {
		_ = f.Close() // Nothing was written.
	}
	return err
}

// openToReap returns nil unless freeing a file slowly is possible and worth it.
func openToReap(path dirfd.Path) *os.File {
	info, err := path.Stat()
	if err != nil || info.Size <= 4*stepBytes || !suitsDisk(path) {
		return nil
	}
	f, _ := path.OpenFile(os.O_WRONLY, 0)
	return f
}

func (r *Reaper) add(f *os.File) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped || len(r.queue) == queueMax {
		return false
	}
	r.queue = append(r.queue, f)
	if len(r.queue) == 1 {
		go r.run(f) // It ends with the queue. Nothing waits for it, because the files are no part of the directory.
	}
	return true
}

func (r *Reaper) run(f *os.File) {
	for ; f != nil; f = r.next() {
		r.shrink(f)
		_ = f.Close() // It frees what is left.
	}
}

func (r *Reaper) next() *os.File {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = r.queue[1:]
	if len(r.queue) == 0 {
		return nil
	}
	return r.queue[0]
}

// shrink leaves a file whole if anybody else can still read it: a follower that is being sent the snapshot, a tool, or
// a backup that consists of hard links.
func (r *Reaper) shrink(f *os.File) {
	info, err := f.Stat()
	if err != nil || !isLastReference(f) {
		return
	}
	for size := info.Size() - stepBytes; size > 0 && !r.isStopped(); size -= stepBytes {
		began := time.Now()
		if f.Truncate(size) != nil {
			return
		}
		time.Sleep(min(pauseFactor*time.Since(began), pauseMax))
	}
}

func (r *Reaper) isStopped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped
}

// Stop has all files freed at once from now on.
func (r *Reaper) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
}
