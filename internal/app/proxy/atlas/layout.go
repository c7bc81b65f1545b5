package atlas

import (
	"cmp"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// layout is what the views of all shards add up to.
type layout struct {
	// routed is set while there are shards, or while they are rehearsed.
	routed bool
	// slots has every shard that is not removed, by its id. The sets do not overlap.
	slots map[string]slots.Set
	// gone has the shards that are removed, which is final.
	gone map[string]bool
}

// next returns the layout that follows from the last view of each shard, the oldest first. Any of them may be stale.
func (l layout) next(views []*link.Table) layout {
	next := layout{routed: true, slots: map[string]slots.Set{}, gone: map[string]bool{}}
	maps.Copy(next.gone, l.gone)
	for _, v := range views {
		for _, id := range v.Gone {
			next.gone[id] = true
		}
		if v.Removed {
			next.gone[v.Self] = true
		}
	}
	members := slices.DeleteFunc(slices.Clone(views), func(v *link.Table) bool { return next.gone[v.Self] })
	claims := ownClaims(members)
	if i := slices.IndexFunc(members, l.standsAlone); i >= 0 && len(claims) == 0 {
		next.routed = members[i].Enforced
		next.slots[members[i].Self] = slots.All()
		return next
	}
	if len(members) > 0 { // The view of a removed shard serves only to find the others.
		views = members
	}
	for _, v := range views {
		if v.Sharded {
			next.assign(v.Shards)
		}
	}
	next.assign(claims)
	return next
}

// standsAlone reports whether a view is that of our data without shards. An empty cluster that is being added says the
// same of itself, and must never get all slots.
func (l layout) standsAlone(v *link.Table) bool {
	return !v.Sharded && (len(l.slots) == 0 || !l.slots[v.Self].Empty() || len(v.Gone) > 0)
}

// ownClaims returns what the shards say of themselves. Of two that claim a slot, the later owner comes last.
func ownClaims(views []*link.Table) (claims []link.Shard) {
	for _, v := range views {
		for _, s := range v.Shards {
			if v.Sharded && s.ID == v.Self && s.Slots != "" {
				claims = append(claims, s)
			}
		}
	}
	slices.SortStableFunc(claims, func(a, b link.Shard) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return claims
}

// assign gives slots to shards, and takes them from whoever had them.
func (l layout) assign(shards []link.Shard) {
	for _, s := range shards {
		if l.gone[s.ID] {
			continue
		}
		set, _ := slots.Parse(s.Slots) // What cannot be read has no owner.
		gained := set.Minus(l.slots[s.ID])
		if !gained.Empty() {
			for id, owned := range l.slots {
				l.slots[id] = owned.Minus(gained)
			}
		}
		l.slots[s.ID] = l.slots[s.ID].Union(gained)
	}
}
