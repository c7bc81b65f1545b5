package engine

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// BlockedReads holds the blocked calls that consume nothing (XREAD BLOCK). They are local to their node and are retried
// after each unit that changes one of their keys. What a retry finds was committed after the client asked, so it needs
// no read index.
type BlockedReads struct {
	count atomic.Int32 // number of blocked reads, readable without mu

	mu    sync.Mutex
	byKey map[DBKey]map[*BlockedRead]struct{}
	ready []DBKey // keys with blocked reads that the current unit changed
}

// BlockedRead is one blocked read.
type BlockedRead struct {
	Call     command.Call
	Options  command.ReadOptions
	Reply    command.Reply
	Keys     []DBKey
	Answered chan struct{}
	done     bool
}

// Add registers a blocked read.
func (w *BlockedReads) Add(k *BlockedRead) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byKey == nil {
		w.byKey = make(map[DBKey]map[*BlockedRead]struct{})
	}
	for _, at := range k.Keys {
		if w.byKey[at] == nil {
			w.byKey[at] = make(map[*BlockedRead]struct{})
		}
		w.byKey[at][k] = struct{}{}
	}
	w.count.Add(1)
}

// Cancel cancels a blocked read. It returns false if the read was already answered.
func (w *BlockedReads) Cancel(k *BlockedRead) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if k.done {
		return false
	}
	w.remove(k)
	return true
}

// Any reports whether any read is blocked. It takes no lock.
func (w *BlockedReads) Any() bool { return w.count.Load() > 0 }

// Serve calls retry for each read that is blocked on a ready key, and removes the reads that it answers.
func (w *BlockedReads) Serve(retry func(k *BlockedRead, key string) (answered bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, at := range w.ready {
		for k := range w.byKey[at] {
			if retry(k, at.Key) {
				w.remove(k)
				k.done = true
				close(k.Answered)
			}
		}
	}
	w.ready = w.ready[:0]
}

func (w *BlockedReads) remove(k *BlockedRead) {
	w.count.Add(-1)
	for _, at := range k.Keys {
		delete(w.byKey[at], k)
		if len(w.byKey[at]) == 0 {
			delete(w.byKey, at)
		}
	}
}

// signalReady marks a key as ready.
func (w *BlockedReads) signalReady(at DBKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byKey[at]) > 0 {
		at.Key = strings.Clone(at.Key) // the key may point into an item or an entry
		w.ready = append(w.ready, at)
	}
}

// SignalAll marks every key that a read is blocked on as ready.
func (w *BlockedReads) SignalAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ready = slices.AppendSeq(w.ready, maps.Keys(w.byKey))
}
