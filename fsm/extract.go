package fsm

import (
	"cmp"
	"io"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/extract"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Extract chooses a part of a replayed state. Its times are Unix milliseconds.
type Extract struct {
	// Slots, unless it is nil, has the slots to take, whether or not the shard serves them. Cluster is then the id of
	// the set of shards.
	Slots   *slots.Set
	Cluster string
	// Match, if not nil, chooses keys. Scripts, function libraries and search indexes are then left out.
	Match func(db int, key string) bool
	// Omit, if not nil, is asked once about each key that would be taken, and may leave it out.
	Omit func(db int, key string, hasTTL bool) bool
	// Moment is the time that the state stands for. What had expired by then is left out. Where log time is
	// later, that counts instead.
	Moment int64
	// Now is the present. With Shift, every deadline moves by the time between Moment and Now, which is backwards if
	// log time was ahead.
	Now   int64
	Shift bool
	// Configuration takes the users, the password, the settings and the definitions of the feeds too.
	Configuration bool
}

// Extracted counts the keys of an extract. Lapsed are those of Expiring whose deadline was between Moment and Now.
type Extracted struct{ Keys, Expiring, Lapsed int }

// WriteExtract writes a part of the state as a backup. It is for offline tools: it needs no memory for a copy, because
// it changes the keys in place, and the machine is of no use afterwards.
func (m *machine) WriteExtract(dst io.Writer, e Extract, by BackupMeta) (n Extracted, err error) {
	m.mu.Lock()
	m.failed, m.core.Slots = true, nil
	if e.Slots != nil {
		m.core.Slots = &slots.State{Report: slots.Report{Cluster: e.Cluster, Claims: slots.Claims{Owned: *e.Slots}}}
	}
	choice := extract.Choice{
		Slots: e.Slots, Match: e.Match, Omit: e.Omit, Parts: partsOf(by, e.Moment, m.core.Now), Now: e.Now, Shift: e.Shift,
	}
	for db, ks := range m.core.DBs {
		ks.Watcher = nil
		if ks.Hidden.Keys > 0 {
			ks.SetOwned(new(slots.All()))
		}
		choice.Apply(&m.core, db, (*extract.Counts)(&n))
	}
	m.core.Now = min(m.core.Now, choice.Earliest())
	s := m.snapshotLocked()
	m.mu.Unlock()
	if e.Match != nil {
		s.scripts, s.libs, s.indexes = nil, nil, nil
	}
	if !e.Configuration {
		s.users, s.meta.Settings, s.feeds, by.Configuration = new(acl.Users), nil, nil, nil
	}
	return n, s.WriteBackup(dst, by)
}

// partsOf returns the moment of each shard that a merged backup was taken from, or else one for all slots. logTime is
// that of the state, which in a merged backup is the latest of them.
func partsOf(meta BackupMeta, moment, logTime int64) (parts []extract.Part) {
	for _, shard := range meta.Shards {
		own := cmp.Or(shard.LogTimeMilli, logTime) // Tools before 1.0.0 leave it out.
		parts = append(parts, extract.Part{Slots: shard.Covered(), Moment: max(moment, own)})
	}
	if parts == nil {
		return []extract.Part{{Slots: slots.All(), Moment: max(moment, logTime)}}
	}
	return parts
}

// EstimateIndexes returns what the search indexes would take for the present keys, which after WriteExtract are the
// chosen ones. It is for offline tools, since it reads every key under the lock.
func (m *machine) EstimateIndexes() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.core.Indexes == nil {
		return 0
	}
	estimate := live.NewEstimate(m.core.Indexes)
	for it := range m.core.DBs[0].Each {
		estimate.Add(it)
	}
	return estimate.Bytes()
}

// Definitions is what a state has beside its keys: Users, Libraries of functions, and Indexes.
type Definitions = extract.Definitions

// Definitions returns those of the present state.
func (m *machine) Definitions() Definitions {
	m.mu.Lock()
	defer m.mu.Unlock()
	return extract.Define(m.users.All, m.functions.Libs, m.core.Indexes)
}

// Definitions returns those of the backup.
func (r *BackupReader) Definitions() Definitions {
	return extract.Define(r.l.s.users.All, r.l.s.functions.Libs, r.l.s.Indexes)
}
