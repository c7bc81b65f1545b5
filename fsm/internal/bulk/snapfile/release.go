package snapfile

import (
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// ErrReleased means that a snapshot had to give up its keys before it was written.
var ErrReleased = errors.New("the data are being replaced or overwritten, and the node has no memory to keep the old ones")

// Keys lets the machine take the keys away from a snapshot, which would otherwise keep a dropped dataset in
// memory for as long as its reader takes. A writer holds only a few keys while it waits for its destination.
type Keys struct {
	mu       sync.RWMutex // guards the Items of dbs
	dbs      []*store.Keyspace
	released atomic.Bool
	hold     *heaproom.Hold // nil unless ReleaseIfScarce was called
}

// Share returns the keys of the databases of a new snapshot. Any goroutine may use them.
func Share(dbs []*store.Keyspace) *Keys { return &Keys{dbs: dbs} }

// ReleaseIfScarce lets the node take the keys away when what they keep alive leaves it too little memory.
func (k *Keys) ReleaseIfScarce() { k.hold = heaproom.NewHoldOf(k, (*Keys).Release) }

// Keep takes ReleaseIfScarce back.
func (k *Keys) Keep() { k.hold.End() }

// Released reports whether Release has been called.
func (k *Keys) Released() bool { return k.released.Load() }

// Release takes the keys away.
func (k *Keys) Release() {
	k.released.Store(true)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, ks := range k.dbs {
		ks.Items = nil
	}
}

// heldItemsMax is how many items a writer holds while it waits. Each may keep a segment alive after a release.
const heldItemsMax = 16

// walk is a position in one of dbs. It ends early after a release, so the output must go through Guard.
type walk struct {
	keys        *Keys
	ks          *store.Keyspace
	visibleOnly bool
	from        uint64
	ended       bool
}

// next appends the next n items in the order of the key hash, and any that collide with the last of them.
func (w *walk) next(items []*store.Item, n int) []*store.Item {
	w.ended = true
	w.keys.ascend(w.ks, w.from, func(hash uint64, first *store.Item) bool {
		before := len(items)
		items = store.AppendChain(items, first)
		if w.visibleOnly {
			visible := slices.DeleteFunc(items[before:], func(it *store.Item) bool { return w.ks.Hides(it.Key()) })
			items = items[:before+len(visible)]
		}
		w.from = hash + 1
		w.ended = len(items) < n || hash == math.MaxUint64
		return len(items) < n
	})
	return items
}

// each calls f for what next would return, until it returns false, but holds only a few items at a time.
func (w *walk) each(n int, f func(*store.Item) bool) bool {
	held := make([]*store.Item, 0, heldItemsMax)
	for ; n > 0 && !w.ended; n -= len(held) {
		held = w.next(held[:0], min(n, heldItemsMax))
		for _, it := range held {
			if !f(it) {
				return false
			}
		}
	}
	return true
}

func (k *Keys) ascend(ks *store.Keyspace, from uint64, f func(uint64, *store.Item) bool) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if ks.Items != nil {
		ks.Items.Ascend(from, f)
	}
}

// Guard returns a writer that fails after a release.
func (k *Keys) Guard(dst io.Writer) io.Writer { return guardedWriter{dst, k} }

type guardedWriter struct {
	dst  io.Writer
	keys *Keys
}

func (w guardedWriter) Write(b []byte) (int, error) {
	if w.keys.released.Load() {
		return 0, ErrReleased
	}
	return w.dst.Write(b)
}

// Live tracks the snapshots that have not been garbage collected. The machine's lock guards it.
type Live []weak.Pointer[Keys]

// Add tracks the keys of a snapshot.
func (l *Live) Add(k *Keys) {
	*l = slices.DeleteFunc(*l, func(p weak.Pointer[Keys]) bool { return p.Value() == nil })
	*l = append(*l, weak.Make(k))
}

// Release takes the keys away from all snapshots.
func (l *Live) Release() {
	for _, p := range *l {
		if k := p.Value(); k != nil {
			k.Release()
		}
	}
	*l = nil
}
