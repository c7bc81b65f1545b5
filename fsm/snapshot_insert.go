package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/process/workqueue"
)

// A loader decodes keys into batches, and its queue inserts those in order, perhaps on another core (docs/adr/0072).
// The state and the resources belong to the queue from submitKeys until finishKeys.

// keyBatches are the buffers that a loader fills in turn.
type keyBatches struct {
	ring [workqueue.PendingMax + 1]snapfile.Batch
	turn int
}

func (b *keyBatches) current() *snapfile.Batch { return &b.ring[b.turn%len(b.ring)] }

// submitKeys has the keys of the current batch inserted, and begins the next batch.
func (l *loader) submitKeys() {
	batch, read := l.batches.current(), l.in.Offset()
	if batch.Empty() {
		return
	}
	l.queue.Submit(func() { l.insert(batch, read) })
	if batch.Oversized() { // There must be only one such buffer at a time.
		l.queue.Wait()
		*batch = snapfile.Batch{}
	}
	l.batches.turn++
	l.batches.current().Reset()
}

// finishKeys returns when all keys that have been read are in the state.
func (l *loader) finishKeys() {
	l.submitKeys()
	l.queue.Wait()
}

// insert inserts a batch that ends after read bytes of the file.
func (l *loader) insert(batch *snapfile.Batch, read int64) {
	ks, hash, now, r := l.ks, l.s.Hash, l.s.Now/1000, &l.resources
	batch.Each(func(k *snapfile.Key) {
		it, _ := ks.PutNew(hash.Sum(store.UnsafeBytes(k.Name)), k.Name, k.Value, k.Deadline, 0)
		it.Version = k.Version
		engine.SetAccess(it, engine.LFUInitial, 0, now) // Snapshots carry no access times.
		if r.OnOverCapacity != nil && r.MemoryLimit > 0 && ks.Total.Bytes > Capacity(r.MemoryLimit) {
			r.OnOverCapacity(ks.Total.Bytes, read)
			r.OnOverCapacity = nil
		}
	})
}
