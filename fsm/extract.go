package fsm

import (
	"io"
	"math"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Extract chooses a part of a replayed state. Its times are Unix milliseconds.
type Extract struct {
	// Slots, unless it is nil, has the slots to take, whether or not the shard serves them. Cluster is then the id of
	// the set of shards.
	Slots   *slots.Set
	Cluster string
	// Match, if not nil, chooses keys. Scripts, function libraries and search indexes are then left out.
	Match func(db int, key string) bool
	// Moment is the time that the state stands for. What had expired by then is left out.
	Moment int64
	// Now is the present. With Shift, every deadline moves by the time between Moment and Now.
	Now   int64
	Shift bool
}

// Extracted counts the keys of an extract. Lapsed are those of Expiring whose deadline was between Moment and Now.
type Extracted struct{ Keys, Expiring, Lapsed int }

// WriteExtract writes a part of the state as a backup. It is for offline tools: it needs no memory for a copy, because
// it changes the keys in place, and the machine is of no use afterwards.
func (m *Machine) WriteExtract(dst io.Writer, e Extract, by BackupMeta) (n Extracted, err error) {
	m.mu.Lock()
	m.failed, m.core.Slots = true, nil
	if e.Slots != nil {
		m.core.Slots = &slots.State{Report: slots.Report{Cluster: e.Cluster, Claims: slots.Claims{Owned: *e.Slots}}}
	}
	e.Moment = max(e.Moment, m.core.Now)
	for db, ks := range m.core.DBs {
		if ks.Watcher = nil; ks.Hidden.Keys > 0 {
			ks.SetOwned(new(slots.All()))
		}
		m.extractKeys(db, &e, &n)
	}
	s := m.snapshotLocked()
	m.mu.Unlock()
	if e.Match != nil {
		s.scripts, s.libs, s.indexes = nil, nil, nil
	}
	return n, s.WriteBackup(dst, by)
}

func (m *Machine) extractKeys(db int, e *Extract, n *Extracted) {
	ks, shift := m.core.DBs[db], int64(0)
	if e.Shift {
		shift = max(e.Now-e.Moment, 0)
	}
	var dropped, shifted []*store.Item // A keyspace must not change while it is walked.
	for it := range ks.Each {
		if !e.chooses(db, it) || !adjustFields(it, e.Moment, shift) {
			dropped = append(dropped, it)
			continue
		}
		if n.Keys++; it.ExpireAt() == 0 {
			continue
		}
		if n.Expiring++; it.ExpireAt() <= e.Now {
			n.Lapsed++
		}
		if shift > 0 {
			shifted = append(shifted, it)
		}
	}
	for _, it := range dropped {
		ks.Remove(m.core.Hash.Sum(store.UnsafeBytes(it.Key())), it.Key(), m.core.Gen)
	}
	for _, it := range shifted {
		key := store.UnsafeBytes(it.Key())
		hash := m.core.Hash.Sum(key)
		ks.SetDeadline(hash, ks.Get(hash, key), min(it.ExpireAt(), math.MaxInt64-shift)+shift, m.core.Gen)
	}
}

func (e *Extract) chooses(db int, it *store.Item) bool {
	return (it.ExpireAt() == 0 || it.ExpireAt() > e.Moment) &&
		(e.Slots == nil || e.Slots.Has(slots.Of(store.UnsafeBytes(it.Key())))) &&
		(e.Match == nil || e.Match(db, it.Key()))
}

// adjustFields removes the fields of a hash that had expired at a moment, and shifts the other deadlines. It returns
// false if no field is left.
func adjustFields(it *store.Item, moment, shift int64) bool {
	h := store.UnpackedHash(it)
	if h == nil || h.FirstDeadline() == 0 {
		return true
	}
	h.Expire(moment, math.MaxInt)
	for field := range h.Fields.All() {
		if at := h.Deadline(field); at != 0 && shift > 0 {
			h.SetDeadline(field, min(at+shift, store.FieldDeadlineMax))
		}
	}
	return h.Size() > 0
}
