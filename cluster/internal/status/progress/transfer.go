package progress

import (
	"io"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
)

const (
	// trustedAttempts is how many snapshots in a row may fail before only a further byte counts as progress. A change
	// of leader interrupts a transfer, but one that is damaged fails at the same place for ever.
	trustedAttempts = 2
	// settleBytesPerSecond is the least pace at which a disk is expected to sync a snapshot and to read it back for its
	// checksum. No reader sees that work.
	settleBytesPerSecond = 16 << 20
)

// transfer describes the snapshots that the node has begun to receive since it last applied something.
type transfer struct {
	applied  uint64 // the node's index at the time
	attempts int
	// furthest is the most bytes that one of them has got through each stage.
	furthest  [stages]int64
	busyUntil time.Time
}

// A snapshot is first received, and then loaded.
const (
	stageReceive = iota
	stageLoad
	stages
)

// Receive returns a reader of a leader's snapshot, of the given size, whose bytes count as progress.
func (w *Watcher) Receive(r io.Reader, size int64) io.Reader {
	applied := w.host.Applied()
	w.mu.Lock()
	defer w.mu.Unlock()
	if applied != w.transfer.applied {
		w.transfer = transfer{applied: applied}
	}
	w.transfer.attempts++
	w.latest = &meter{Reader: r, w: w, stage: stageReceive, size: size, lastRead: time.Now()}
	w.signalLocked()
	return w.latest
}

// Load is like Receive for a snapshot that the state machine reads.
func (w *Watcher) Load(r io.Reader) io.Reader { return &meter{Reader: r, w: w, stage: stageLoad} }

// Loaded must be called when a snapshot has replaced the state, before its index is published as applied.
func (w *Watcher) Loaded() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.signalLocked()
}

func (w *Watcher) signalLocked() {
	close(w.next)
	w.next = make(chan struct{})
}

// Transfer describes the last snapshot that has begun to arrive.
func (w *Watcher) Transfer() loading.Transfer {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.latest
	if m == nil {
		return loading.Transfer{Next: w.next}
	}
	return loading.Transfer{Bytes: m.read, TotalBytes: m.size, LastRead: m.lastRead, Next: w.next}
}

// Receiving reports whether a snapshot has begun to arrive, and the node has applied nothing since.
func (w *Watcher) Receiving() bool {
	applied := w.host.Applied()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.transfer.attempts > 0 && applied == w.transfer.applied
}

type meter struct {
	io.Reader
	w     *Watcher
	stage int
	size  int64
	// These are guarded by Watcher.mu.
	read     int64
	lastRead time.Time
}

func (m *meter) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	if n > 0 {
		m.count(n)
	}
	return n, err
}

func (m *meter) count(bytes int) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.read += int64(bytes)
	m.lastRead = time.Now()
	t := &m.w.transfer
	if t.attempts > trustedAttempts && m.read <= t.furthest[m.stage] {
		return
	}
	t.furthest[m.stage] = max(t.furthest[m.stage], m.read)
	if m.read == m.size {
		t.busyUntil = time.Now().Add(time.Duration(m.size/settleBytesPerSecond) * time.Second)
	}
	m.w.advancedLocked()
}
