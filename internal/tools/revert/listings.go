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

// listingCommands add or remove elements. Each has the place of its first element, and the distance between two.
var listingCommands = []struct {
	name        string
	first, step int
}{{"lpush", 2, 1}, {"rpush", 2, 1}, {"lrem", 3, 1}, {"sadd", 2, 1}, {"srem", 2, 1}, {"zadd", 3, 2}, {"zrem", 2, 1}}

// listings recognizes queues and indexes: one write changes the key "job:7", and adds "7" or "job:7" to a collection,
// or removes it. That decides only what the plan advises, and never what is written.
type listings struct {
	// elements has the names of the collections for each element of the present write.
	elements map[string][]string
	// listedIn has the names of the collections that list a key.
	listedIn map[fsm.ChangedKey][]string
}

func (l *listings) note(e *fsm.Effect) {
	if len(e.Keys) == 0 || !e.Txn && e.Script == nil {
		return
	}
	for _, command := range listingCommands {
		if !isCall(e, command.name) {
			continue
		}
		for i := len(e.Args) - 1; i >= command.first; i -= command.step {
			if len(e.Args[i]) <= elementBytesMax {
				l.elements = withName(l.elements, string(e.Args[i]), e.Keys[0].Name)
			}
		}
	}
}

// endWrite takes all keys of the present write.
func (l *listings) endWrite(written []fsm.ChangedKey) {
	if len(l.elements) == 0 {
		return
	}
	for _, key := range written {
		for at := max(len(key.Name)-elementBytesMax, 0); at < len(key.Name); at++ {
			if !beginsWord(key.Name, at) {
				continue
			}
			for _, collection := range l.elements[key.Name[at:]] {
				if collection != key.Name {
					l.listedIn = withName(l.listedIn, key, collection)
				}
			}
		}
	}
	l.elements = nil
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

// of returns the collections that list a key which one of the writes would delete or bring back.
func (l *listings) of(writes batch) map[string]bool {
	names := map[string]bool{}
	for _, c := range writes {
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
	r.ui.Printf("Keys that would be deleted or brought back are listed in %s, as in a queue or an index:", terminal.Count(len(names), "key"))
	r.printNames(readable(names), hubsMax)
	r.ui.Printf("If such a queue stays, through --ignore, --allow-outside or --partial, its workers get jobs WITHOUT DATA or miss jobs.")
	r.ui.Printf("If it goes back, finished jobs may run again. It is safer to remove or add jobs with the queue's own library.")
}
