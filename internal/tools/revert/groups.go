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
	return len(g.members.in(conflict)) > 0 && slices.ContainsFunc(g.members, func(c *change) bool {
		return c.state == reverted || c.state == done && len(c.later.marks) > 0
	})
}

// survey reads the writes inside the window.
type survey struct {
	chosen *pitr.Selection
	// parents is a union-find forest of the keys that were written together with others.
	parents map[fsm.ChangedKey]fsm.ChangedKey
	// first is the first key that the write at a stamp has changed.
	first fsm.ChangedKey
	at    pitr.Stamp
	// linked has the other ends of the rules of chosen series, without which a replay would not show those rules.
	linked map[fsm.ChangedKey]bool
	// unseen describes changes that a comparison of values does not show, with the key that brings each back, if any.
	unseen map[string]*fsm.ChangedKey
}

func newSurvey(chosen *pitr.Selection) *survey {
	return &survey{
		chosen: chosen, parents: map[fsm.ChangedKey]fsm.ChangedKey{}, linked: map[fsm.ChangedKey]bool{},
		unseen: map[string]*fsm.ChangedKey{},
	}
}

func (s *survey) root(key fsm.ChangedKey) fsm.ChangedKey {
	for {
		parent, joined := s.parents[key]
		if !joined || parent == key {
			return key
		}
		s.parents[key] = s.parents[parent]
		key = s.parents[key]
	}
}

func (s *survey) join(a, b fsm.ChangedKey) {
	a, b = s.root(a), s.root(b)
	if a != b {
		s.parents[a], s.parents[b] = a, a
	}
}

func (s *survey) note(w pitr.Write) {
	if w.Unit == 0 || w.Failed && len(w.Keys) == 0 {
		return
	}
	if isCall(w.Effect, "swapdb") && w.Swapped == nil {
		s.noteSwap(swappedDatabases(w.Effect))
	}
	s.noteUnseen(w.Effect)
	for _, key := range slices.Concat(w.Keys, quietlyChanged(w.Effect)) {
		if s.at != w.At {
			s.at, s.first = w.At, key
		}
		s.join(s.first, key)
	}
}

// noteSwap follows the groups into the other database. A swap forms no group, but must not part the values of one.
func (s *survey) noteSwap(a, b int) {
	swapped := func(key fsm.ChangedKey) fsm.ChangedKey {
		switch key.DB {
		case a:
			key.DB = b
		case b:
			key.DB = a
		}
		return key
	}
	if chosen := s.chosen.Databases; slices.Contains(chosen, a) != slices.Contains(chosen, b) {
		s.unseen[fmt.Sprintf("the other database of SWAPDB %d %d; choose both with --db, or the values that it gave are "+
			"lost", a, b)] = nil
	}
	for key, parent := range maps.Clone(s.parents) {
		s.join(swapped(key), swapped(parent))
	}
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
	roots, partners := map[fsm.ChangedKey]bool{}, map[fsm.ChangedKey]bool{}
	for key := range s.parents {
		if s.chosen.Chooses(key.DB, key.Name) {
			roots[s.root(key)] = true
		} else {
			partners[key] = true
		}
	}
	maps.DeleteFunc(partners, func(key fsm.ChangedKey, _ bool) bool { return !roots[s.root(key)] })
	return partners
}

// form gives each change its group, and returns the groups in the order of the changes.
func (s *survey) form(changes batch) (groups []*group) {
	byRoot := map[fsm.ChangedKey]*group{}
	for _, c := range changes {
		root := s.root(c.ChangedKey)
		if c.group = byRoot[root]; c.group == nil {
			c.group = new(group)
			groups = append(groups, c.group)
		}
		if _, joined := s.parents[root]; joined {
			byRoot[root] = c.group
		}
		if c.outside {
			c.group.outside = append(c.group.outside, c)
		} else {
			c.group.members = append(c.group.members, c)
		}
	}
	return groups
}

// patternsMax is how many patterns the plan suggests before it suggests wider ones.
const patternsMax = 8

// coveringFlags returns the flags that would choose some keys too.
func coveringFlags(chosen *pitr.Selection, keys batch) string {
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
