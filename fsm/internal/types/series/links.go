package series

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A rule is in force while both its ends agree: the source has the rule, and the destination names the source. So
// nothing has to happen when a key is deleted, expires, is evicted or is overwritten, and no payload of RESTORE can
// make a rule write to a series that has not asked for it. The end that is left is dropped when a write meets it.

// canLink reports whether a rule may join two keys. With shards they must always be on the same one.
func canLink(tx *engine.Tx, key, other []byte) bool {
	return !bytes.Equal(key, other) && !areApart(tx, key, other)
}

func areApart(tx *engine.Tx, key, other []byte) bool {
	hasShards := tx.ActsAsShard() || tx.Confined != nil
	return hasShards && slots.Of(key) != slots.Of(other)
}

const errCrossingRule = errPrefix + "a compaction rule would cross slots; its source and destination must be in the same slot"

// CanRestore implements datatype.Linked. A live import has named such rules before its start.
func (s *Series) CanRestore(tx *engine.Tx, key []byte, r command.Reply) bool {
	for i := range s.rules {
		if !tx.Imports && areApart(tx, key, store.UnsafeBytes(s.rules[i].destination)) {
			return sketch.Refuse(r, errCrossingRule)
		}
	}
	return true
}

// HasCrossingRule reports whether a rule is in force that shards would end. It walks over all keys of each database
// that has a time series.
func HasCrossingRule(state *engine.State) bool {
	for db, ks := range state.DBs {
		if ks.SeriesKeys == 0 {
			continue
		}
		for it := range ks.Each {
			if s := Of(it); s != nil && !it.Expired(state.Now) && s.crossesSlots(state, engine.DBKey{DB: db, Key: it.Key()}) {
				return true
			}
		}
	}
	return false
}

func (s *Series) crossesSlots(state *engine.State, at engine.DBKey) bool {
	return slices.ContainsFunc(s.rules, func(u rule) bool {
		it := state.At(engine.DBKey{DB: at.DB, Key: u.destination})
		return Of(it).isFedBy(at.Key) && !it.Expired(state.Now) &&
			slots.Of(store.UnsafeBytes(at.Key)) != slots.Of(store.UnsafeBytes(u.destination))
	})
}

// isFedBy reports whether the series names a key as its source. It accepts a nil series.
func (s *Series) isFedBy(key string) bool { return s != nil && s.source != nil && *s.source == key }

// peek returns the item of a key that the call does not name, or nil. It counts neither as a hit nor as an access.
func peek(tx *engine.Tx, key []byte) *store.Item {
	tx.Spend(lookupSteps + len(key)/sketch.StepBytes)
	if it := tx.Keyspace.Get(tx.HashOf(key), key); it != nil && tx.Present(it) {
		return it
	}
	return nil
}

func peekLinked(tx *engine.Tx, key []byte, other string) *store.Item {
	if !canLink(tx, key, store.UnsafeBytes(other)) {
		return nil
	}
	return peek(tx, store.UnsafeBytes(other))
}

// destinationItem returns where a rule of the series at key writes, or nil if it is not in force.
func (u *rule) destinationItem(tx *engine.Tx, key []byte) *store.Item {
	it := peekLinked(tx, key, u.destination)
	if !Of(it).isFedBy(store.UnsafeString(key)) {
		return nil
	}
	return it
}

// sourceItem returns the series whose rule writes to the one at key, or nil.
func (s *Series) sourceItem(tx *engine.Tx, key []byte) *store.Item {
	if s.source == nil {
		return nil
	}
	it := peekLinked(tx, key, *s.source)
	if source := Of(it); source == nil || source.ruleTo(key) == nil {
		return nil
	}
	return it
}

func (s *Series) ruleTo(destination []byte) *rule {
	for i := range s.rules {
		if s.rules[i].destination == string(destination) {
			return &s.rules[i]
		}
	}
	return nil
}

// rulesInForce returns a copy of those rules of the series at key.
func (s *Series) rulesInForce(tx *engine.Tx, key []byte) []rule {
	return slices.DeleteFunc(slices.Clone(s.rules), func(u rule) bool { return u.destinationItem(tx, key) == nil })
}

// editLinked begins the edit of a series that the call does not name. That counts as a use of it for eviction.
func editLinked(tx *engine.Tx, it *store.Item) edit {
	key := store.UnsafeBytes(it.Key())
	return beginEdit(tx, key, tx.Lookup(key), Of(it))
}

// LinkedKeys implements datatype.Linked.
func (s *Series) LinkedKeys() []string {
	keys := s.Destinations()
	if s.source != nil {
		keys = append(keys, *s.source)
	}
	return keys
}

// Destinations returns the keys that the rules name, whether or not those are in force.
func (s *Series) Destinations() (keys []string) {
	for i := range s.rules {
		keys = append(keys, s.rules[i].destination)
	}
	return keys
}

// Unlinked implements datatype.Linked.
func (s *Series) Unlinked() store.Collection {
	view := *s
	view.source, view.rules = nil, nil
	return &view
}

// Renaming implements datatype.Linked.
func (s *Series) Renaming(tx *engine.Tx, from, to []byte) {
	name := string(to)
	if it := s.sourceItem(tx, from); it != nil {
		e := editLinked(tx, it)
		e.dropRuleTo(to)
		e.ruleTo(from).destination = name
		e.save()
	}
	for i := range s.rules {
		if it := s.rules[i].destinationItem(tx, from); it != nil {
			e := editLinked(tx, it)
			e.source = &name
			e.save()
		}
	}
}

func (s *Series) dropRuleTo(destination []byte) {
	s.rules = slices.DeleteFunc(s.rules, func(u rule) bool { return u.destination == string(destination) })
}

// UnnamedKeys returns the keys that a call may change besides those that it names.
func UnnamedKeys(state *engine.State, c *command.Call) (keys []string) {
	reached := (*Series).Destinations
	switch c.Spec.Name {
	case "rename", "renamenx":
		reached = (*Series).LinkedKeys
	case "ts.add", "ts.madd", "ts.incrby", "ts.decrby", "ts.del":
	default:
		return nil
	}
	if c.DB >= len(state.DBs) || !c.Spec.ArityOK(len(c.Args)) {
		return nil
	}
	refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments change nothing.
	seen := map[*Series]bool{}
	for _, ref := range refs {
		if s := Of(state.At(engine.DBKey{DB: c.DB, Key: store.UnsafeString(c.Args[ref.Pos])})); s != nil && !seen[s] {
			seen[s] = true
			keys = append(keys, reached(s)...)
		}
	}
	return keys
}
