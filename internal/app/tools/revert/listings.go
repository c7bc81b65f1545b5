package revert

import (
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// These limit the memory that is spent on recognizing queues and indexes (the type listings). listedKeysMax is the most
// entries in each of that type's maps, and elementBytesMax is the length of the longest element of a collection that is
// remembered. What exceeds the limits is dropped, so the plan may then fail to warn of a queue or index.
const (
	listedKeysMax   = 1 << 20
	elementBytesMax = 256
)

// addingCommands are the commands that count as adding elements to a queue or an index. The field first is the position
// of the first element among the command's words, and the field step is the distance to the next element. In "ZADD key
// 1 a 2 b" they are 3 and 2.
var addingCommands = map[string]struct{ first, step int }{"lpush": {2, 1}, "rpush": {2, 1}, "sadd": {2, 1}, "zadd": {3, 2}}

// takingCommands are the commands that take elements out of a collection, as the workers of a queue do. Commands that
// trim a collection, such as LTRIM, are left out, because journals are trimmed too.
var takingCommands = []string{
	"lrem", "lpop", "rpop", "lmpop", "lmove", "rpoplpush", "srem", "spop", "smove", "zrem", "zpopmin", "zpopmax", "zmpop",
}

// The type listings recognizes the collections that serve as queues or indexes. Such a collection refers to other keys,
// so it is unsafe to take those keys back without it: a queue could keep a job whose data is gone. There are two signs:
//
//   - One write changes a key such as "job:7", and adds the key's name, or its end "7", to a collection.
//   - One write changes a key, and takes an element out of a collection. That is what the worker of a queue does, and
//     nobody does it with a journal. Every collection that this write adds to or takes from then counts as a queue. For
//     example, a worker updates "job:7" and moves the job from "waiting" to "active", so both lists count.
//
// The result affects only the plan's warnings and advice, and never what a run writes.
type listings struct {
	write collectionChanges
	// These two maps record the two signs above. Each leads from a Redis key k to the names of collections other than
	// k.
	//
	// listedIn records the first sign. listedIn[k] has the collections that got k's name, or the end of that name, in a
	// write that changed k.
	//
	// movedWith records the second sign. It concerns the writes that changed k, and also took an element out of some
	// collection. movedWith[k] has all collections that those writes added to or took from.
	listedIn, movedWith map[fsm.ChangedKey][]string
}

// collectionChanges is what the current write (a command, script or transaction) has done to collections so far. The
// field names has the collections that the write has added to or taken from, and hasTaken is set if it has taken from
// any.
type collectionChanges struct {
	names []string
	// added maps each element that the write has added to the names of the collections that received the element.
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

// endWrite must be called after the last command of a write, with all keys that the write has changed. For each of
// those keys, it records in l.listedIn and l.movedWith the collections that seem to be the key's queue or index.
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

// listing returns the collections to which the current write has added the key's name, or an end of that name, such as
// "7" for "job:7". The key itself is left out of the result.
func (w *collectionChanges) listing(key string) (names []string) {
	for at := max(len(key)-elementBytesMax, 0); at < len(key); at++ {
		if beginsWord(key, at) {
			names = append(names, w.added[key[at:]]...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == key })
}

// beginsWord reports whether name[at] is the first byte of the name or follows a separator, so that an id could begin
// there. An id may itself contain separators, so all such positions count: the id in "job:a-1" may be "a-1" or "1".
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

// of returns the names of the queues and indexes that refer to the keys of the given changes, and so may become wrong
// if those keys go back. A collection that merely lists a key counts only if the run would delete that key or create it
// again. If the key only gets another value, the collection's reference to it stays valid.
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
