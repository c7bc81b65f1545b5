package revert

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
)

// group has the changes whose keys were written together, directly or by way of other keys.
type group struct {
	// members are chosen by --keys and --db, and outside are not.
	members, outside batch
}

// isTorn reports whether a part of the group has been written, and a conflict keeps the rest from following.
func (g *group) isTorn() bool {
	return g.members.count(conflict) > 0 && slices.ContainsFunc(g.members, func(c *change) bool {
		return c.state == reverted || c.state == done && len(c.later.marks) > 0
	})
}

// writable counts the keys that are yet to be written, of the groups that have no conflict.
func writable(groups []*group) (keys int) {
	for _, g := range groups {
		if g.members.count(conflict) == 0 {
			keys += g.members.count(pending, skipped)
		}
	}
	return keys
}

// choice is what --keys, --db and --ignore say together.
type choice struct {
	pitr.Selection
	ignored pitr.Selection
}

func (c *choice) ignores(name string) bool {
	return len(c.ignored.Keys) > 0 && c.ignored.Chooses(0, name)
}

// Chooses reports whether a key may be written.
func (c *choice) Chooses(db int, name string) bool {
	return c.Selection.Chooses(db, name) && !c.ignores(name)
}

// survey reads the writes inside the window.
type survey struct {
	*ties
	chosen   *choice
	listings listings
	// written has the keys that the write at a stamp has changed so far.
	written []fsm.ChangedKey
	at      pitr.Stamp
	// chosenWritten estimates the size of the plan.
	chosenWritten *distinct
	// ignored has the names of the keys that were written, and that --ignore matches.
	ignored map[string]bool
	// linked has the other ends of the rules of chosen series, without which a replay would not show those rules.
	linked map[fsm.ChangedKey]bool
	// unseen describes changes that a comparison of values does not show, with the key that brings each back, if any.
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

// endWrite ties the keys of the write that was noted last.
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
	s.addWrite(s.written) // A transaction may have written some keys before its swap, and may go on after it.
	s.addSwap(a, b)
}

// quietlyChanged returns the streams whose consumer groups a call in a script or transaction may have changed. As in
// Redis, that does not count as a change of the key.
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

// unreverted returns those of unseen that no change brings back.
func (s *survey) unreverted(changes map[fsm.ChangedKey]*change) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.unseen)) {
		if key := s.unseen[name]; key == nil || changes[*key] == nil {
			names = append(names, name)
		}
	}
	return names
}

// partners returns the keys that are not chosen, but were written together with chosen ones.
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

// form gives each chosen change its group, and returns the groups.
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

// divide returns the groups of some changes, in the order of those.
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

// patternsMax is how many patterns the plan suggests before it suggests wider ones.
const patternsMax = 8

// coveringFlags returns the flags that would choose some keys too.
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

// patternsFor cuts the names after their last colon, or after their first if that gives too many patterns.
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
