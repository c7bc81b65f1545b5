package feed

import (
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

const (
	// deniedMax limits the readers that a node remembers, and deniedMillis is how long it does after their last attempt.
	deniedMax    = 64
	deniedMillis = 10 * 60_000
)

// deniedReaders are the users whom this node has lately refused a feed, so that the status can name them. They are not
// replicated, and decide nothing. Concurrent reads add to them.
type deniedReaders struct {
	mu  sync.Mutex
	all []denial // the oldest first
}

type deniedReader struct{ user, feed string }

type denial struct {
	deniedReader
	at int64
	// more is the argument of Set.mayRead.
	more typeMask
}

func (d *deniedReaders) add(who deniedReader, now int64, more typeMask) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = slices.DeleteFunc(d.all, func(other denial) bool { return other.deniedReader == who })
	if len(d.all) == deniedMax {
		d.all = slices.Delete(d.all, 0, 1)
	}
	d.all = append(d.all, denial{who, now, more})
}

// Users looks up the permissions of a user. They are nil if that user may do everything, or does not exist.
type Users func(name string) *acl.Permissions

// of returns the sorted names of the users who were refused a feed, and would be again.
func (d *deniedReaders) of(f *feed, now int64, users Users) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, last := range d.all {
		if last.feed != f.Name || now-last.at > deniedMillis {
			continue
		}
		if user := users(last.user); user != nil && f.errAccess(user, f.types()|last.more) != "" {
			names = append(names, shownName(last.user))
		}
	}
	slices.Sort(names)
	return names
}
