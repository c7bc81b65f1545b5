// Package logtail keeps the newest entries of the Raft log in memory. Replication reads them without touching the disk,
// and a leader sends them to followers while its own disk is still writing them (Raft thesis, section 10.2.1), which
// saves a write one of two sequential syncs.
//
// hashicorp/raft counts an entry as stored once StoreLogs returns, so the node must hold back everything that relies on
// that count:
//
//   - It applies no entry before WaitDurable, so nothing is acknowledged, read or snapshotted early.
//   - It caps outgoing commit indexes with Durable, so no follower applies what only a minority has stored.
//   - It calls Flush before passing a message to Raft, because a follower's response vouches for its whole log.
//
// Only a leader's command entries are written in the background. Any other entry, including a term's first and every
// configuration change, is durable with all its predecessors when StoreLogs returns. Hence the durable part of what
// Raft considers committed really is committed (docs/adr/0014).
//
// Only Raft's main loop may append, and one goroutine must call Run. All other methods are safe for concurrent use.
package logtail

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// StoreLogs blocks while this much is pending. It is more than one commit needs, and small next to the proposal
	// queue.
	pendingEntriesMax = 256
	pendingBytesMax   = 32 << 20
	// Durable entries are evicted while the tail is larger than this, which covers two full messages to a follower.
	// raft.LogCache only limits the count, but batched entries vary a thousandfold in size.
	tailEntriesMax = 1024
	tailBytesMax   = 16 << 20
	// entryOverhead is roughly the bytes that an entry takes on disk in addition to its data.
	entryOverhead = 64
)

// Hooks connect a Log to its node. They are called without the Log's lock, and all are required.
type Hooks struct {
	// IsLeader is called from StoreLogs. Raft's state only changes on that goroutine, so the result cannot be stale.
	IsLeader func() bool
	// OnAppend is called once new entries can be read.
	OnAppend func()
	// OnError is called before StoreLogs or DeleteRange returns an error.
	OnError func()
	// OnAsyncError is called when a background write fails, or when Raft cannot read an entry that it must apply.
	OnAsyncError func(error)
	// OnSynced is optional. It is told how long an entry has waited for the disk, before the entry counts as durable.
	OnSynced func(index uint64, took time.Duration)
	// OnDurable is optional. It is told the entries of a background write once they count as durable, and must not keep
	// the slice.
	OnDurable func([]*raft.Log)
	// Observer is optional.
	Observer Observer
}

// Observer follows what the log holds. Its methods must not block, and must not call the log.
type Observer interface {
	// Stored is called for each new entry before Raft uses it, and Read for each one that comes from the store.
	Stored(*raft.Log)
	Read(*raft.Log)
	Deleted(from, to uint64)
}

type noObserver struct{}

func (noObserver) Stored(*raft.Log)    {}
func (noObserver) Read(*raft.Log)      {}
func (noObserver) Deleted(_, _ uint64) {}

// Log is a raft.LogStore that keeps the tail of another one in memory.
type Log struct {
	store raft.LogStore
	hooks Hooks

	configIndex atomic.Uint64
	configCount atomic.Uint64
	leaderTerm  atomic.Uint64
	appended    atomic.Uint64

	mu           sync.Mutex
	tail         []*raft.Log // consecutive entries up to the end of the log
	tailBytes    int
	pending      int // how many entries at the end of tail are not durable yet
	pendingBytes int
	err          error // set once; after that, pending entries stay pending
	stopped      bool
	work         sync.Cond // wakes Run
	progress     sync.Cond // signaled when pending shrinks or err is set
}

// New wraps store, which must be safe for concurrent use.
func New(store raft.LogStore, hooks Hooks) *Log {
	if hooks.Observer == nil {
		hooks.Observer = noObserver{}
	}
	if hooks.OnSynced == nil {
		hooks.OnSynced = func(uint64, time.Duration) {}
	}
	if hooks.OnDurable == nil {
		hooks.OnDurable = func([]*raft.Log) {}
	}
	l := &Log{store: store, hooks: hooks}
	l.work.L, l.progress.L = &l.mu, &l.mu
	return l
}

// Run writes pending entries, as many at a time as there are, until Stop or the first error.
func (l *Log) Run() {
	var written []*raft.Log // is a copy, because the tail may drop entries as soon as they are durable
	for batch := l.nextBatch(); len(batch) > 0; batch = l.nextBatch() {
		if err := l.store.StoreLogs(batch); err != nil {
			l.Fail(err)
			l.hooks.OnAsyncError(err)
			return
		}
		for _, e := range batch { // Raft has stamped them on this node, which leads.
			l.hooks.OnSynced(e.Index, time.Since(e.AppendedAt))
		}
		written = append(written[:0], batch...)
		if l.markDurable(batch) {
			l.hooks.OnDurable(written)
		}
		clear(written)
	}
}

// nextBatch waits for pending entries. The result can be read without the lock, because only durable entries are ever
// cleared from the tail.
func (l *Log) nextBatch() []*raft.Log {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.pending == 0 && l.err == nil && !l.stopped {
		l.work.Wait()
	}
	if l.err != nil {
		return nil
	}
	return slices.Clip(l.tail[len(l.tail)-l.pending:])
}

// markDurable returns false if the log has failed.
func (l *Log) markDurable(batch []*raft.Log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return false
	}
	l.pending -= len(batch)
	l.pendingBytes -= dataBytes(batch)
	l.trimLocked()
	l.progress.Broadcast()
	return true
}

// Fail ends Run and makes all current and future waits and writes return err. It does not wait for a write in progress,
// whose entries never count as durable.
func (l *Log) Fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
	l.work.Broadcast()
	l.progress.Broadcast()
}

// Stop makes Run return once nothing is pending. Nothing may be appended afterwards.
func (l *Log) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.work.Broadcast()
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l *Log) StoreLogs(entries []*raft.Log) (err error) {
	leader := l.hooks.IsLeader()
	if leader {
		l.leaderTerm.Store(entries[0].Term)
	}
	if leader && !slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		err = l.storeAsync(entries)
	} else {
		err = l.storeSync(entries)
	}
	if err != nil {
		l.hooks.OnError()
		return err
	}
	l.hooks.OnAppend()
	return nil
}

func (l *Log) storeAsync(entries []*raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.err == nil && (l.pending >= pendingEntriesMax || l.pendingBytes >= pendingBytesMax) {
		l.progress.Wait()
	}
	if l.err != nil {
		return l.err
	}
	l.appendLocked(entries)
	l.pending += len(entries)
	l.pendingBytes += dataBytes(entries)
	l.trimLocked()
	l.work.Signal()
	return nil
}

func (l *Log) storeSync(entries []*raft.Log) error {
	if err := l.Flush(); err != nil {
		return err
	}
	start := time.Now()
	if err := l.store.StoreLogs(entries); err != nil {
		return err
	}
	took := time.Since(start)
	for _, e := range entries {
		l.hooks.OnSynced(e.Index, took)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appendLocked(entries)
	l.trimLocked()
	return nil
}

func (l *Log) appendLocked(entries []*raft.Log) {
	if n := len(l.tail); n > 0 && l.tail[n-1].Index+1 != entries[0].Index {
		l.evictLocked(n - l.pending) // installing a snapshot leaves a gap in a store that is not monotonic
	}
	l.tail = append(l.tail, entries...)
	for _, e := range entries {
		l.tailBytes += len(e.Data)
		l.appended.Add(uint64(len(e.Data) + entryOverhead))
		l.trackConfiguration(e)
		l.hooks.Observer.Stored(e)
		if e.Type == raft.LogConfiguration {
			l.configCount.Add(1)
		}
	}
}

// trimLocked enforces the tail's limits, but keeps the newest entry and all pending ones.
func (l *Log) trimLocked() {
	for len(l.tail) > max(l.pending, 1) && (len(l.tail) > tailEntriesMax || l.tailBytes > tailBytesMax) {
		l.evictLocked(1)
	}
}

// evictLocked drops the n oldest entries, which must be durable.
func (l *Log) evictLocked(n int) {
	l.tailBytes -= dataBytes(l.tail[:n])
	clear(l.tail[:n])
	l.tail = l.tail[n:]
}

func dataBytes(entries []*raft.Log) (n int) {
	for _, e := range entries {
		n += len(e.Data)
	}
	return n
}

// pendingRange returns the first and last pending index, or zeros if nothing is pending.
func (l *Log) pendingRange() (first, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending == 0 {
		return 0, 0
	}
	return l.tail[len(l.tail)-l.pending].Index, l.tail[len(l.tail)-1].Index
}

// WaitDurable waits until no entry up to index is pending. It returns an error once the log has failed.
func (l *Log) WaitDurable(index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.err == nil && l.pending > 0 && l.tail[len(l.tail)-l.pending].Index <= index {
		l.progress.Wait()
	}
	return l.err
}

// Flush waits for the entries that are pending now, but not for later ones. That suffices for an inbound message, which
// can only refer to entries appended before it arrived.
func (l *Log) Flush() error {
	_, last := l.pendingRange()
	return l.WaitDurable(last)
}

// Durable returns index, lowered if necessary to exclude all pending entries.
func (l *Log) Durable(index uint64) uint64 {
	if first, _ := l.pendingRange(); first > 0 {
		return min(index, first-1)
	}
	return index
}

// GetLog implements raft.LogStore.
func (l *Log) GetLog(index uint64, out *raft.Log) error {
	if e := l.cached(index); e != nil {
		*out = *e
		return nil
	}
	err := l.store.GetLog(index, out)
	if err == nil {
		l.trackConfiguration(out)
		l.hooks.Observer.Read(out)
	}
	return err
}

func (l *Log) cached(index uint64) *raft.Log {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.tail); n == 0 || index < l.tail[0].Index || index > l.tail[n-1].Index {
		return nil
	}
	return l.tail[index-l.tail[0].Index]
}

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) {
	pending, _ := l.pendingRange()
	first, err := l.store.FirstIndex()
	return cmp.Or(first, pending), err
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	if _, last := l.pendingRange(); last > 0 {
		return last, nil
	}
	return l.store.LastIndex()
}

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(from, to uint64) error {
	err := l.WaitDurable(to)
	if err == nil {
		l.mu.Lock()
		l.evictLocked(len(l.tail) - l.pending)
		l.mu.Unlock()
		err = l.store.DeleteRange(from, to)
		l.hooks.Observer.Deleted(from, to)
	}
	if err != nil {
		l.hooks.OnError()
	}
	return err
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *Log) IsMonotonic() bool {
	m, ok := l.store.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// ConfigurationIndex returns the index of the newest configuration entry that was stored or read, committed or not.
// Raft reads the whole log at startup, but its own GetConfiguration reports index 0 (v1.7.3). The result does not
// decrease when that entry is truncated.
func (l *Log) ConfigurationIndex() uint64 { return l.configIndex.Load() }

// ConfigurationChanges counts the configuration entries that were appended. An entry is counted before Raft uses or
// sends it.
func (l *Log) ConfigurationChanges() uint64 { return l.configCount.Load() }

// LeaderTerm returns the term of the newest entries that this node has appended as the leader, or 0.
func (l *Log) LeaderTerm() uint64 { return l.leaderTerm.Load() }

func (l *Log) trackConfiguration(e *raft.Log) {
	if e.Type != raft.LogConfiguration {
		return
	}
	for old := l.configIndex.Load(); e.Index > old && !l.configIndex.CompareAndSwap(old, e.Index); {
		old = l.configIndex.Load()
	}
}

// AppendedBytes estimates the disk space of all entries appended so far. Deletions do not reduce it.
func (l *Log) AppendedBytes() uint64 { return l.appended.Load() }

// AddAppendedBytes accounts for the entries that the store held at startup.
func (l *Log) AddAppendedBytes(n uint64) { l.appended.Add(n) }

// MeanEntryBytes estimates the average disk space of recent entries. It is 0 if none are in memory.
func (l *Log) MeanEntryBytes() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.tail) == 0 {
		return 0
	}
	return uint64(l.tailBytes/len(l.tail) + entryOverhead)
}

// Pending returns the number of entries that are not durable yet.
func (l *Log) Pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending
}
