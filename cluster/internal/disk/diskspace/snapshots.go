package diskspace

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm"
)

// Spare returns the bytes that the log may still use.
func (d *Monitor) Spare() int64 { return max(d.spare.Load(), 0) }

// Tight reports whether free space dictates when to snapshot.
func (d *Monitor) Tight() bool { return d.tight.Load() }

// SetTight sets Tight, and returns its previous value.
func (d *Monitor) SetTight(on bool) (was bool) { return d.tight.Swap(on) }

// SetCompacting says whether a snapshot is being taken to free space. Meanwhile a shortage raises no alarm.
func (d *Monitor) SetCompacting(on bool) { d.compacting.Store(on) }

// TakeCompactionRequest reports whether a leader's snapshot was rejected for lack of space since the last call.
func (d *Monitor) TakeCompactionRequest() bool { return d.compactionWanted.Swap(false) }

// Sending slows the growth of the log while a snapshot is sent to a follower, until done is called.
func (d *Monitor) Sending() (done func()) {
	d.sending.Add(1)
	return func() { d.sending.Add(-1) }
}

// SnapshotSizes estimates the size of the next snapshot and tracks the progress of the running one.
type SnapshotSizes struct {
	mu           sync.Mutex
	size, memory int64  // the newest snapshot's size on disk and in memory, or 0
	logged       uint64 // bytes appended to the log when it was taken

	goal, written atomic.Int64 // goal is 0 while no snapshot is being written
}

// estimate predicts a snapshot's size from the newest one. If the data have shrunk it scales that size, and otherwise
// it adds the growth of memory or of the log, whichever is less.
func (z *SnapshotSizes) estimate(memory int64, logged uint64) int64 {
	z.mu.Lock()
	defer z.mu.Unlock()
	if before := max(z.memory, fsm.MemoryBase); memory >= before { // An empty machine's tables take no space on disk.
		return z.size + min(memory-before, int64(logged-z.logged))
	}
	return int64(float64(z.size) * float64(memory) / float64(z.memory))
}

// Newest returns the size of the newest snapshot, and the bytes that had been appended to the log until then.
func (z *SnapshotSizes) Newest() (size int64, logged uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.size, z.logged
}

// NewestMemory returns the memory that the data of the newest snapshot take.
func (z *SnapshotSizes) NewestMemory() int64 {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.memory
}

// Record notes a complete snapshot.
func (z *SnapshotSizes) Record(size, memory int64, logged uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.size, z.memory, z.logged = size, memory, logged
}

// Begin notes that a snapshot is being written to w, and returns the writer to use instead. End must follow.
func (z *SnapshotSizes) Begin(w io.Writer, memory int64, logged uint64) io.Writer {
	z.written.Store(0)
	z.goal.Store(max(z.estimate(memory, logged), 1))
	return countingWriter{w, &z.written}
}

// End notes that the snapshot is no longer being written.
func (z *SnapshotSizes) End() { z.goal.Store(0) }

// Writing reports whether a snapshot is being written.
func (z *SnapshotSizes) Writing() bool { return z.goal.Load() > 0 }

// remaining returns the estimated bytes that the running snapshot has yet to write.
func (z *SnapshotSizes) remaining() int64 { return max(z.goal.Load()-z.written.Load(), 0) }

type countingWriter struct {
	io.Writer
	count *atomic.Int64
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	w.count.Add(int64(n))
	return n, err
}
