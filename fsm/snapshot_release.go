package fsm

import (
	"errors"
	"io"
	"iter"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// ErrSnapshotReleased means that a snapshot had to give up its keys before it was written.
var ErrSnapshotReleased = errors.New("the data are being replaced, and the node has no memory to keep the old ones")

// snapshotKeys lets the machine take the keys away from a snapshot, which would otherwise keep a dropped dataset in
// memory for as long as its reader takes. A writer holds only one group of keys while it waits for its destination.
type snapshotKeys struct {
	mu       sync.RWMutex // guards the Items of dbs
	dbs      []*store.Keyspace
	released atomic.Bool
}

func (k *snapshotKeys) release() {
	k.released.Store(true)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, ks := range k.dbs {
		ks.Items = nil
	}
}

// groups yields the items of one of dbs in the order of the key hash, about keysPerField at a time. It ends early after
// a release, so the output must go through guard.
func (k *snapshotKeys) groups(ks *store.Keyspace, visibleOnly bool) iter.Seq[[]*store.Item] {
	return func(yield func([]*store.Item) bool) {
		var group []*store.Item
		for from, more := uint64(0), true; more; group = group[:0] {
			more = false
			k.ascend(ks, from, func(hash uint64, first *store.Item) bool {
				n := len(group)
				if group = store.AppendChain(group, first); visibleOnly {
					visible := slices.DeleteFunc(group[n:], func(it *store.Item) bool { return ks.Hides(it.Key()) })
					group = group[:n+len(visible)]
				}
				from, more = hash+1, len(group) >= keysPerField && hash < math.MaxUint64
				return !more
			})
			if !yield(group) {
				return
			}
		}
	}
}

func (k *snapshotKeys) ascend(ks *store.Keyspace, from uint64, f func(uint64, *store.Item) bool) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if ks.Items != nil {
		ks.Items.Ascend(from, f)
	}
}

// guard returns a writer that fails after a release.
func (k *snapshotKeys) guard(dst io.Writer) io.Writer { return guardedWriter{dst, k} }

type guardedWriter struct {
	dst  io.Writer
	keys *snapshotKeys
}

func (w guardedWriter) Write(b []byte) (int, error) {
	if w.keys.released.Load() {
		return 0, ErrSnapshotReleased
	}
	return w.dst.Write(b)
}

// liveSnapshots tracks the snapshots that have not been garbage collected. The machine's lock guards it.
type liveSnapshots []weak.Pointer[snapshotKeys]

func (l *liveSnapshots) add(k *snapshotKeys) {
	*l = slices.DeleteFunc(*l, func(p weak.Pointer[snapshotKeys]) bool { return p.Value() == nil })
	*l = append(*l, weak.Make(k))
}

func (l *liveSnapshots) release() {
	for _, p := range *l {
		if k := p.Value(); k != nil {
			k.release()
		}
	}
	*l = nil
}

// shareKeys registers the databases of a new snapshot. One that is taken while the machine is loading has no valid
// keys.
func (m *Machine) shareKeys(dbs []*store.Keyspace) *snapshotKeys {
	k := &snapshotKeys{dbs: dbs}
	if m.Loading() {
		k.release()
	} else if m.resources.MemoryLimit > 0 {
		m.snapshots.add(k)
	}
	return k
}
