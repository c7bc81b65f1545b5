package revert

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A hub is a key that many writes share, such as a journal to which every transfer appends. A hub ties all those writes
// into one group, and a single conflict then holds back the whole group. So the plan looks for hubs, and may suggest
// --ignore for them. The numbers below affect only that suggestion, and never what a run writes.
const (
	// hubsMax is the most hubs that the plan considers. It also limits some other lists of key names.
	hubsMax = 16
	// A key counts as a hub if it passes the three tests below. The tests count only those writes in the window that
	// have changed several keys, since only such writes tie keys.
	//
	// First, at least hubWritesMin writes have changed the key.
	hubWritesMin = 3
	// Second, the key takes part in at least 1/hubShare of all writes in its group.
	hubShare = 10
	// Third, the key has at least hubLead times as many writes as a typical key of its group. The typical key is the
	// one in the middle when the group's keys are sorted by their numbers of writes.
	hubLead = 2
	// The plan suggests --ignore only if at least gainKeysMin more keys could then go back. Ignoring a key is a risk,
	// which a smaller gain is not worth.
	gainKeysMin = 4
)

// Suggestion proposes --ignore for a few keys that keep many other keys from going back. The run does not ignore them
// by itself, because only the operator can know whether those keys may keep their present values.
type Suggestion struct {
	Ignore []string `json:"ignore"` // quoted as in redis-cli, if they need that
	// Keys is the number of keys that the suggested command line, Command, would write.
	Keys    int    `json:"keys"`
	Command string `json:"command"`
}

// suggest returns a Suggestion if ignoring a few keys that many writes share (hubs) would let many more keys go back,
// and otherwise nil. It never suggests a key that the plan has recognized as a queue or an index.
//
// A suggestion helps only if a conflict holds back the other keys of its group. With --partial alone those keys go back
// anyway, so suggest then returns nil.
func (r *run) suggest(t *ties) *Suggestion {
	if !r.keepsGroups() {
		return nil
	}
	candidates := slices.DeleteFunc(r.hubs(t), func(name string) bool { return r.remarks.listings[name] })
	if len(candidates) == 0 {
		return nil
	}
	anyway := r.writableWithout(t, nil)
	names, gain := fewest(candidates, func(names []string) int { return r.writableWithout(t, names) - anyway })
	if gain < max(gainKeysMin, len(names)) {
		return nil
	}
	s := &Suggestion{Keys: anyway + gain, Command: r.Command + " " + r.Flags()}
	for _, name := range names {
		s.Ignore = append(s.Ignore, splitargs.Readable(name))
		s.Command += " --ignore " + terminal.ShellQuote(globEscaper.Replace(name))
	}
	s.Command += r.policy()
	if r.Undo {
		s.Command += " --undo"
	}
	return s
}

// fewest picks the keys for which the plan suggests --ignore. The candidates are sorted with the most written key
// first. The function gainOf returns the gain of a list of names, which is how many more keys would go back if those
// names were ignored.
//
// fewest computes the gain of the first candidate, then of the first two together, and so on. It takes the shortest of
// these lists that has at least half of the highest gain. For example, if the gains are 10, 60 and 100, it takes the
// first two candidates. Then it drops each name without which the gain is just as high.
//
// Half of the gain is enough because a longer list is riskier. A journal, which is safe to ignore, tends to be among
// the most written keys. A candidate further down is more likely to be ordinary data that is merely busy, such as the
// balance of an account. Ignoring a balance would leave half of each of its transfers in place.
func fewest(candidates []string, gainOf func([]string) int) (names []string, gain int) {
	gains := make([]int, len(candidates)+1)
	for n := 1; n < len(gains); n++ {
		gains[n] = gainOf(candidates[:n])
	}
	best := slices.Max(gains)
	n := slices.IndexFunc(gains, func(gain int) bool { return 2*gain >= best })
	names, gain = candidates[:n], gains[n]
	for i := n - 2; i >= 0; i-- {
		others := slices.Concat(names[:i], names[i+1:])
		if theirs := gainOf(others); theirs >= gain {
			names, gain = others, theirs
		}
	}
	return names, gain
}

// hubs returns the names of up to hubsMax keys that many writes share, with the most written key first. It looks only
// in the groups that cannot go back.
func (r *run) hubs(t *ties) (names []string) {
	held := r.heldKeys(t)
	if len(held) == 0 {
		return nil
	}
	writes, groupWrites := t.countWrites()
	busiestFirst := func(a, b keyID) int { return cmp.Or(cmp.Compare(writes[b], writes[a]), cmp.Compare(a, b)) }
	var hubs []keyID
	for root, ids := range held {
		slices.SortFunc(ids, busiestFirst)
		least := max(hubWritesMin, groupWrites[root]/hubShare, hubLead*writes[ids[len(ids)/2]])
		hubs = append(hubs, slices.DeleteFunc(ids, func(id keyID) bool { return writes[id] < least })...)
	}
	slices.SortFunc(hubs, busiestFirst)
	for _, id := range hubs[:min(len(hubs), hubsMax)] {
		// The name will be part of a printed command. If printing would alter the name, as it does with control
		// characters, that command would ignore a different key. So such a name is left out.
		if name := t.keys[id].Name; !slices.Contains(names, name) && terminal.Sanitize(name) == name {
			names = append(names, name)
		}
	}
	return names
}

// heldKeys returns the keys among which to look for hubs: the keys of the groups that cannot go back. A group cannot go
// back if it has a conflict, or if the run refuses it for having keys that are not chosen. Groups with fewer than
// gainKeysMin chosen keys are left out, because freeing them would gain too little.
//
// The result has one entry for each such group. The map's key is the id that stands for the group, which is the root of
// the group's tree in t.groups. The map's value has the ids of all keys that are tied into the group. That includes
// keys whose values are the same at both ends of the window: a lock that was taken and released still ties other keys.
func (r *run) heldKeys(t *ties) map[keyID][]keyID {
	held := map[keyID][]keyID{}
	for _, g := range r.groups {
		if len(g.members) >= gainKeysMin && (g.members.count(conflict) > 0 || r.refusesOutside(g.outside)) {
			held[t.groups.root(g.members[0].id)] = nil
		}
	}
	for id := range keyID(len(t.keys)) {
		root := t.groups.root(id)
		if ids, isHeld := held[root]; isHeld {
			held[root] = append(ids, id)
		}
	}
	return held
}

// writableWithout returns how many keys a run with --skip-conflicts would write if it also ignored the keys with the
// given names. It returns 0 if such a run would refuse, because a group has keys that are not chosen, or is stuck half
// reverted.
func (r *run) writableWithout(t *ties, names []string) int {
	rest := slices.DeleteFunc(slices.Concat(r.changes, r.outside), func(c *change) bool { return slices.Contains(names, c.Name) })
	groups := t.without(names).divide(rest)
	for _, g := range groups {
		if len(g.members) > 0 && r.refusesOutside(g.outside) || g.isTorn() && !r.Partial {
			return 0
		}
	}
	return writable(groups)
}

func (r *run) printSuggestion() {
	s := r.remarks.suggestion
	if s == nil {
		return
	}
	r.ui.Printf("Many writes count as one group because they share %s:", terminal.Count(len(s.Ignore), "key"))
	for _, name := range s.Ignore {
		r.ui.Printf("  %s", name)
	}
	r.ui.Printf("A journal or a counter may stay as it is. A shared balance, such as a fee account, is no journal:")
	r.ui.Printf("it would keep its part of each transfer that goes back. Nor may a queue stay whose jobs go back.")
	r.ui.Printf("If each of these shared keys may stay, %s would go back with this command:\n  %s", terminal.Count(s.Keys, "key"), s.Command)
}
