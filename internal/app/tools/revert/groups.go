package revert

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// group has the changes whose keys were written together in the window, directly or through other keys. For example, if
// one transaction writes a and b, and another writes b and c, then a, b and c are one group.
type group struct {
	// The field members has the changes whose keys are chosen, and the field outside has the other changes of the
	// group.
	members, outside batch
}

// isTorn reports whether the group is stuck halfway: this run or an earlier one has written some of its keys, but
// another of its chosen keys is a conflict, and so cannot be written.
func (g *group) isTorn() bool {
	return g.members.count(conflict) > 0 && slices.ContainsFunc(g.members, func(c *change) bool {
		return c.state == reverted || c.state == done && len(c.later.marks) > 0
	})
}

// writable counts the keys that are still to be written in those groups that have no conflict.
func writable(groups []*group) (keys int) {
	for _, g := range groups {
		if g.members.count(conflict) == 0 {
			keys += g.members.count(pending, skipped)
		}
	}
	return keys
}

// choice says which keys are chosen: those that --keys and --db match, and --ignore does not. The embedded Selection
// holds the first two flags, and the field ignored holds the third.
type choice struct {
	pitr.Selection
	ignored pitr.Selection
}

func (c *choice) ignores(name string) bool {
	return len(c.ignored.Keys) > 0 && c.ignored.Chooses(0, name)
}

// Chooses reports whether a key is chosen, so that the run may write it.
func (c *choice) Chooses(db int, name string) bool {
	return c.Selection.Chooses(db, name) && !c.ignores(name)
}

// survey collects what the plan needs to know about the writes inside the window, above all which keys were written
// together. A write here is a whole command, script or transaction. While the window is replayed, each command of a
// write is passed to the method note.
type survey struct {
	*ties
	chosen   *choice
	listings listings
	// written has the keys that the current write has changed so far, except for ignored keys. The field at is the
	// stamp of that write, which is its place in the log. A command with another stamp begins the next write.
	written []fsm.ChangedKey
	at      pitr.Stamp
	// chosenWritten counts the different chosen keys that the window has written, to estimate the size of the plan.
	chosenWritten *distinct
	// ignored has the names of the keys that were written, and that --ignore matches.
	ignored map[string]bool
	// linked has the time series that share a rule with a chosen series, either as the rule's source or as its
	// destination. A rule is in force only while both of its series exist. So the replayed states must include the
	// linked series too, or the chosen series would seem to have no rules, and would go back without them.
	linked map[fsm.ChangedKey]bool
	// unseen has the things that the window has changed, but that a comparison of values does not show. There are two
	// kinds: a consumer of a stream, and a feed, which is a stream of changes that FEED CREATE sets up outside the
	// keys.
	//
	// The map leads from a description for the user, such as "the feed orders", to the Redis key that contains the
	// thing. For a consumer that is its stream, since restoring the stream brings the consumer back. A feed belongs to
	// no key, and has nil. noteSwap also adds a warning here, with nil, if --db names only one database of a SWAPDB.
	unseen map[string]*fsm.ChangedKey
}

func newSurvey(chosen *choice) *survey {
	return &survey{
		chosen: chosen, ties: newTies(), ignored: map[string]bool{}, linked: map[fsm.ChangedKey]bool{},
		unseen: map[string]*fsm.ChangedKey{}, chosenWritten: new(distinct),
	}
}

func (s *survey) note(w pitr.Write) {
	if w.Unit == 0 || w.Failed && len(w.Keys) == 0 {
		return
	}
	if s.at != w.At {
		s.endWrite()
		s.at = w.At
	}
	if isCall(w.Effect, "swapdb") && w.Swapped == nil {
		s.noteSwap(swappedDatabases(w.Effect))
	}
	s.noteUnseen(w.Effect)
	s.listings.note(w.Effect)
	for _, key := range slices.Concat(w.Keys, quietlyChanged(w.Effect)) {
		if s.chosen.Chooses(key.DB, key.Name) {
			s.chosenWritten.add(key.Name)
		}
		if s.chosen.ignores(key.Name) {
			s.ignored[key.Name] = true
		} else {
			s.written = append(s.written, key)
		}
	}
}

// endWrite must be called after the last command of a write, such as a script or transaction. It ties together the keys
// that the write has changed.
func (s *survey) endWrite() {
	s.addWrite(s.written)
	s.listings.endWrite(s.written)
	s.written = s.written[:0]
}

func (s *survey) noteSwap(a, b int) {
	if chosen := s.chosen.Databases; slices.Contains(chosen, a) != slices.Contains(chosen, b) {
		s.unseen[fmt.Sprintf("the other database of SWAPDB %d %d; choose both with --db, or the values that it gave are "+
			"lost", a, b)] = nil
	}
	// addSwap copies the existing ties to the same key names in the other database. If the SWAPDB is part of a
	// transaction, the keys that the transaction has written so far are not tied yet, because only endWrite would tie
	// them. So tie them first, or addSwap would miss those ties.
	s.addWrite(s.written)
	s.addSwap(a, b)
}

// quietlyChanged returns the streams whose consumer groups the command e may have changed, if e is part of a script or
// transaction. As in Redis, a command such as XACK does not count as a change of its key, so e.Keys lacks the stream.
// But the stream must still be tied to the other keys that the script or transaction writes.
func quietlyChanged(e *fsm.Effect) (keys []fsm.ChangedKey) {
	names := []string{"xack", "xackdel", "xautoclaim", "xclaim", "xgroup", "xnack", "xreadgroup", "xsetid"}
	if !e.Txn && e.Script == nil || !slices.ContainsFunc(names, func(name string) bool { return isCall(e, name) }) {
		return nil
	}
	if spec := engine.Table.Lookup(e.Args); spec != nil && spec.ArityOK(len(e.Args)) {
		refs, _ := spec.FindKeys(e.Args) // Malformed arguments change nothing.
		for _, ref := range refs {
			keys = append(keys, fsm.ChangedKey{DB: e.DB, Name: string(e.Args[ref.Pos])})
		}
	}
	return keys
}

func (s *survey) noteUnseen(e *fsm.Effect) {
	word := func(i int) string { return splitargs.Readable(string(e.Args[i])) }
	switch {
	case len(e.Args) > 2 && (isCall(e, "feed", "create") || isCall(e, "feed", "alter") || isCall(e, "feed", "drop")):
		s.unseen["the feed "+word(2)] = nil
	case len(e.Args) > 4 && (isCall(e, "xgroup", "createconsumer") || isCall(e, "xgroup", "delconsumer")):
		if key := (fsm.ChangedKey{DB: e.DB, Name: string(e.Args[2])}); s.chosen.Chooses(key.DB, key.Name) {
			s.unseen[fmt.Sprintf("the consumer %s in group %s of %s", word(4), word(3), word(2))] = &key
		}
	}
}

// unreverted returns the descriptions of those things in s.unseen that the run will not bring back. Such a thing, for
// example the consumer of a stream, comes back only when the key that contains it is restored. So a thing is listed if
// its key is not among the given changes, or if it belongs to no key at all.
func (s *survey) unreverted(changes map[fsm.ChangedKey]*change) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.unseen)) {
		if key := s.unseen[name]; key == nil || changes[*key] == nil {
			names = append(names, name)
		}
	}
	return names
}

// partners returns the keys that are not chosen, but are tied to a chosen key, directly or through other keys.
func (s *survey) partners() map[fsm.ChangedKey]bool {
	hasChosen := make([]bool, len(s.keys))
	partners := map[fsm.ChangedKey]bool{}
	for key, id := range s.ids {
		if s.chosen.Chooses(key.DB, key.Name) {
			hasChosen[s.groups.root(id)] = true
		} else {
			partners[key] = true
		}
	}
	maps.DeleteFunc(partners, func(key fsm.ChangedKey, _ bool) bool { return !hasChosen[s.groups.root(s.ids[key])] })
	return partners
}

// form divides the changes into groups of tied keys, and returns the groups. It also sets c.group in each change c
// whose key is chosen.
func (s *survey) form(changes batch) []*group {
	for _, c := range changes {
		c.id = s.ids[c.ChangedKey]
	}
	groups := s.groups.divide(changes)
	for _, g := range groups {
		for _, c := range g.members {
			c.group = g
		}
	}
	return groups
}

// divide sorts the changes into groups of tied keys. f is a union-find structure over the ids of the keys (change.id),
// so two keys are tied if their ids have the same root in f. All keys that are tied to nothing have the id 0, and each
// of them gets a group of its own. The groups are in the order of their first changes.
func (f forest) divide(changes batch) (groups []*group) {
	byRoot := make([]*group, len(f))
	for _, c := range changes {
		root := f.root(c.id)
		if root == 0 || byRoot[root] == nil {
			byRoot[root] = new(group)
			groups = append(groups, byRoot[root])
		}
		g := byRoot[root]
		if c.outside {
			g.outside = append(g.outside, c)
		} else {
			g.members = append(g.members, c)
		}
	}
	return groups
}

// patternsMax is the most --keys patterns that the plan suggests. If more would be needed, it suggests wider patterns.
const patternsMax = 8

// coveringFlags returns the --db and --keys flags that the user would have to add so that the given keys are chosen
// too.
func coveringFlags(chosen *choice, keys batch) string {
	databases, names := map[string]bool{}, []string{}
	byName := pitr.Selection{Keys: chosen.Keys}
	for _, c := range keys {
		if len(chosen.Databases) > 0 && !slices.Contains(chosen.Databases, c.DB) {
			databases[fmt.Sprint("--db ", c.DB)] = true
		}
		if !byName.Chooses(c.DB, c.Name) {
			names = append(names, c.Name)
		}
	}
	flags := slices.Sorted(maps.Keys(databases))
	for _, pattern := range patternsFor(names) {
		flags = append(flags, "--keys "+terminal.ShellQuote(pattern))
	}
	return strings.Join(flags, " ")
}

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// patternsFor returns a few patterns that together match all the names. It first replaces what follows the last colon
// of each name with a star, so "user:7:cart" gives "user:7:*". If that makes more than patternsMax patterns, it cuts at
// the first colon instead, which gives "user:*". If those are still too many, it returns "*".
func patternsFor(names []string) []string {
	for _, find := range []func(string, string) int{strings.LastIndex, strings.Index} {
		patterns := map[string]bool{}
		for _, name := range names {
			if i := find(name, ":"); i >= 0 {
				patterns[globEscaper.Replace(name[:i+1])+"*"] = true
			} else {
				patterns[globEscaper.Replace(name)] = true
			}
		}
		if len(patterns) <= patternsMax {
			return slices.Sorted(maps.Keys(patterns))
		}
	}
	return []string{"*"}
}
