package revert

import (
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// These bound the memory of listings. What is past them only goes without a warning.
const (
	listedKeysMax   = 1 << 20
	elementBytesMax = 256
)

// addingCommands have the place of their first element, and the distance between two.
var addingCommands = map[string]struct{ first, step int }{"lpush": {2, 1}, "rpush": {2, 1}, "sadd": {2, 1}, "zadd": {3, 2}}

// takingCommands take elements out of a collection. Those that trim it are left out, because a journal uses them too.
var takingCommands = []string{
	"lrem", "lpop", "rpop", "lmpop", "lmove", "rpoplpush", "srem", "spop", "smove", "zrem", "zpopmin", "zpopmax", "zmpop",
}

// listings recognizes queues and indexes, which must stay in step with other keys, by two signs. One write changes the
// key "job:7", and adds "7" or "job:7" to a collection. Or it takes an element out, which nobody does with a journal.
// That decides only what the plan advises, and never what is written.
type listings struct {
	write collectionChanges
	// listedIn has the collections that list a key, and movedWith those among which a write to it has moved elements.
	listedIn, movedWith map[fsm.ChangedKey][]string
}

// collectionChanges is what the present write has done so far.
type collectionChanges struct {
	names []string
	// added has the names of the collections for each element.
	added    map[string][]string
	hasTaken bool
}

func (l *listings) note(e *fsm.Effect) {
	if len(e.Keys) == 0 || len(e.Args) == 0 {
		return
	}
	command := strings.ToLower(string(e.Args[0]))
	elements, adds := addingCommands[command]
	if !adds && !slices.Contains(takingCommands, command) {
		return
	}
	w := &l.write
	for _, key := range e.Keys {
		if len(w.names) < hubsMax && !slices.Contains(w.names, key.Name) {
			w.names = append(w.names, key.Name)
		}
	}
	if !adds {
		w.hasTaken = true
		return
	}
	for i := len(e.Args) - 1; i >= elements.first; i -= elements.step {
		if len(e.Args[i]) <= elementBytesMax {
			w.added = withName(w.added, string(e.Args[i]), e.Keys[0].Name)
		}
	}
}

// endWrite takes all keys of the present write.
func (l *listings) endWrite(written []fsm.ChangedKey) {
	if len(l.write.names) == 0 {
		return
	}
	for _, key := range written {
		for _, name := range l.write.listing(key.Name) {
			l.listedIn = withName(l.listedIn, key, name)
		}
		for _, name := range l.write.names {
			if l.write.hasTaken && name != key.Name {
				l.movedWith = withName(l.movedWith, key, name)
			}
		}
	}
	l.write = collectionChanges{}
}

// listing returns the other collections that have got a key's name, or its end.
func (w *collectionChanges) listing(key string) (names []string) {
	for at := max(len(key)-elementBytesMax, 0); at < len(key); at++ {
		if beginsWord(key, at) {
			names = append(names, w.added[key[at:]]...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == key })
}

// beginsWord reports whether an id may begin at a place in a name. An id may contain separators itself.
func beginsWord(name string, at int) bool {
	return at == 0 || strings.IndexByte(":/._-|#@=} ", name[at-1]) >= 0
}

func withName[K comparable](names map[K][]string, key K, name string) map[K][]string {
	if names == nil {
		names = map[K][]string{}
	}
	if len(names) < listedKeysMax && len(names[key]) < hubsMax && !slices.Contains(names[key], name) {
		names[key] = append(names[key], name)
	}
	return names
}

// of returns the collections that must go back together with some writes. An index of keys that only change their
// values is not among them.
func (l *listings) of(writes batch) map[string]bool {
	names := map[string]bool{}
	for _, c := range writes {
		for _, name := range l.movedWith[c.ChangedKey] {
			names[name] = true
		}
		for _, name := range l.listedIn[c.ChangedKey] {
			if c.from().Exists() != c.to().Exists() {
				names[name] = true
			}
		}
	}
	return names
}

func (r *run) hasListing(changes batch) bool {
	return slices.ContainsFunc(changes, func(c *change) bool { return r.remarks.listings[c.Name] })
}

func (r *run) printListings() {
	names := slices.Sorted(maps.Keys(r.remarks.listings))
	if len(names) == 0 {
		return
	}
	r.ui.Printf("What would go back must stay in step with %s, used as a queue or an index:", terminal.Count(len(names), "key"))
	r.printNames(readable(names), hubsMax)
	r.ui.Printf("If such a queue stays, through --ignore, --allow-outside or --partial, its workers get jobs WITHOUT DATA or miss jobs.")
	r.ui.Printf("If it goes back, finished jobs may run again. It is safer to remove or add jobs with the queue's own library.")
}
