package pitr

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Shards have clocks and archives of their own, so at one time of day a moving slot may have two owners or none. But
// each shard that has its keys has a state that the slot really had, and epochs order these states (docs/adr/0040).

// claim says that a shard has all keys of some slots at a point of its log.
type claim struct {
	cut   *cut
	slots slots.Set
	epoch uint64
	// exact is set if the shard served the slots, and its archive shows that it had no other write up to the moment.
	exact bool
	// partial is set for the copy of an unfinished move, which lags behind its source.
	partial bool
}

// claimsOf returns what a replayed shard has. The first claim is that of the slots which it serves.
func claimsOf(c *cut, m *fsm.Machine) []claim {
	s := cmp.Or(m.Slots(), m.FormerSlots())
	if s == nil {
		return []claim{{cut: c, slots: ownedBy(c.shard, m), exact: c.reached}}
	}
	claims := []claim{{cut: c, slots: s.Owned, epoch: s.Epoch, exact: c.reached}}
	for _, r := range s.Releases {
		claims = append(claims, claim{cut: c, slots: r.Slots, epoch: r.Epoch})
	}
	for _, held := range s.Copies {
		claims = append(claims, claim{cut: c, slots: held.Slots, epoch: held.Epoch, partial: held.Imported})
	}
	return claims
}

// assign gives each slot to one cut, and returns the slots that nobody claims. Of the exact claims the earliest wins,
// because a later one may have writes that the earlier owner stamped after the moment, such as the mistake. Without an
// exact claim the latest wins.
func assign(claims []claim) (missing slots.Set) {
	rank := func(c claim) (kind int, age int64) {
		switch {
		case c.exact && c.cut.to.Before.Index != 0: // The operator has named this very point.
			return 0, 0
		case c.exact:
			return 1, int64(c.epoch)
		case c.partial:
			return 2, -2*int64(c.epoch) + 1
		}
		return 2, -2 * int64(c.epoch)
	}
	missing = slots.All()
	for _, c := range slices.SortedStableFunc(slices.Values(claims), func(a, b claim) int {
		kindA, ageA := rank(a)
		kindB, ageB := rank(b)
		return cmp.Or(cmp.Compare(kindA, kindB), cmp.Compare(ageA, ageB))
	}) {
		c.cut.gives = c.cut.gives.Union(c.slots.Intersect(missing))
		missing = missing.Minus(c.slots)
	}
	return missing
}
