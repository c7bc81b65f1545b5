package revert

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A hub is a key, such as a journal, that ties many writes into one group. These numbers only decide what the plan
// suggests, and never what is written.
const (
	hubsMax = 16
	// A hub has at least hubWritesMin writes, one in hubShare of its group's, and hubLead times those of its median key.
	hubWritesMin = 3
	hubShare     = 10
	hubLead      = 2
	// gainKeysMin is how many more keys must go back for a suggestion to be worth its risk.
	gainKeysMin = 4
)

// Suggestion names a few keys that hold back many others. Only the operator can know whether they may stay.
type Suggestion struct {
	Ignore []string `json:"ignore"` // quoted as in redis-cli, if they need that
	// Keys is the number of keys that Command would write.
	Keys    int    `json:"keys"`
	Command string `json:"command"`
}

// suggest returns nil unless ignoring a few hubs would let many more keys go back.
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

// fewest returns the first candidates that bring half of the best gain, without those that add nothing to it. It does
// not go for the best, because each further key is more likely to be a busy account than a journal.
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

// hubs returns the names of the hubs of the groups that cannot go back, beginning with the busiest.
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
		// A name that cannot be printed as it is would make the command mean another key.
		if name := t.keys[id].Name; !slices.Contains(names, name) && terminal.Sanitize(name) == name {
			names = append(names, name)
		}
	}
	return names
}

// heldKeys returns all keys of each group that cannot go back, by its root. That includes keys that are the same at
// both ends of the window, such as a lock.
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

// writableWithout returns how many keys a run would write that skips conflicts, and ignores the keys with some names.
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
