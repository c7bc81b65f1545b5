// Package links lets a proxy find out what became of the writes that it sent to a node which then died
// (docs/adr/0064).
//
// A link has one batch of commands at a time. Each command carries its link, batch and position into the log, and runs
// only if it is the next one of the link's newest batch, and that batch is not settled. So what has run of a batch is
// a prefix, and once the batch is settled that prefix is final. A link that does not exist runs nothing and proves
// nothing, which makes it safe to drop any link at any time.
//
// The links are replicated state. The replies that go with them are not: each node makes and keeps its own, and they
// never affect what an entry does. The machine's lock guards everything here but Stats.
package links

import (
	"container/list"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// These limits are part of the replicated behaviour, so changing one takes a new cluster level.
const (
	linksMax        = 1 << 16
	linksPerUserMax = linksMax / 2
	// idleMillis is how long, in log time, a link is kept after its last use or the end of its wait.
	idleMillis = 60_000
)

// progress is the replicated state of one link.
type progress struct {
	id    uint64
	batch uint64
	// position is the number of the batch's commands that have run.
	position uint64
	settled  bool
	// waiter is the id of the blocked call at position, or 0. flags are those of that call's step.
	waiter uint64
	flags  link.Flags
	used   int64 // in log time
}

// openLink is one link.
type openLink struct {
	progress
	owner *user
	// place is the link's element of owner.idle, or of owner.waiting if it has a waiter.
	place   *list.Element
	replies keptReplies
}

// user has the links of one ACL user. Both lists begin with the link that was used least recently.
type user struct {
	name          string
	idle, waiting list.List
}

func (u *user) links() int { return u.idle.Len() + u.waiting.Len() }

func (l *openLink) queue() *list.List {
	if l.waiter != 0 {
		return &l.owner.waiting
	}
	return &l.owner.idle
}

// table has all links. It implements engine.Links.
type table struct {
	byID, byWaiter map[uint64]*openLink // never iterated
	users          []*user              // sorted by name; each has a link

	// The other fields are not replicated.
	running  *openLink     // the link whose step is being executed, or nil
	unit     *command.Unit // the unit of that step, or nil if it is a wait that goes on
	recorder recorder
	kept     replyStore
	counts   counts
}

// of returns the links of a state, or nil if it has never had any.
func of(d *engine.Data) *table {
	t, _ := d.Links.(*table)
	return t
}

// ensure is like of, but never returns nil.
func ensure(d *engine.Data) *table {
	if d.Links == nil {
		d.Links = &table{
			byID: map[uint64]*openLink{}, byWaiter: map[uint64]*openLink{}, kept: replyStore{bytesMax: link.KeptBytesMax(0)},
		}
	}
	return of(d)
}

// DropAll ends all links. Their blocked calls go on as ordinary ones.
func DropAll(d *engine.Data) { d.Links = nil }

// find returns a user's link, or nil. t may be nil.
func (t *table) find(id uint64, userName []byte) *openLink {
	if t == nil {
		return nil
	}
	l := t.byID[id]
	if l == nil || l.owner.name != string(userName) {
		return nil
	}
	return l
}

func (t *table) findUser(name string) (at int, found bool) {
	return slices.BinarySearchFunc(t.users, name, func(u *user, name string) int { return strings.Compare(u.name, name) })
}

func (t *table) add(userName string, p progress) *openLink {
	at, found := t.findUser(userName)
	if !found {
		t.users = slices.Insert(t.users, at, &user{name: userName})
	}
	l := &openLink{progress: p, owner: t.users[at]}
	l.place = l.queue().PushBack(l)
	t.byID[l.id] = l
	if l.waiter != 0 {
		t.byWaiter[l.waiter] = l
	}
	return l
}

// removeOldest removes the idle link of a user that was used least recently. There must be one.
func (t *table) removeOldest(u *user) {
	l := u.idle.Remove(u.idle.Front()).(*openLink)
	delete(t.byID, l.id)
	t.kept.clear(&l.replies, 0)
	if u.links() == 0 {
		at, _ := t.findUser(u.name)
		t.users = slices.Delete(t.users, at, at+1)
	}
}

// makeRoom reports whether a user can have another link, and removes an idle one if that is needed. A full table
// takes it from the user that has the most, so that nobody can push out the few links of somebody else.
func (t *table) makeRoom(userName string) bool {
	var from *user
	at, found := t.findUser(userName)
	switch {
	case found && t.users[at].links() >= linksPerUserMax:
		from = t.users[at]
	case len(t.byID) >= linksMax:
		from = slices.MaxFunc(t.users, func(a, b *user) int { return a.idle.Len() - b.idle.Len() })
	default:
		return true
	}
	if from.idle.Len() == 0 {
		return false
	}
	t.removeOldest(from)
	t.counts.evicted++
	return true
}

// touch records a use of the link.
func (l *openLink) touch(now int64) {
	l.used = now
	l.queue().MoveToBack(l.place)
}

// setWaiter begins the wait of a link, or ends it if waiter is 0.
func (t *table) setWaiter(l *openLink, waiter uint64, now int64) {
	l.queue().Remove(l.place)
	delete(t.byWaiter, l.waiter)
	l.waiter = waiter
	l.used = now
	l.place = l.queue().PushBack(l)
	if waiter != 0 {
		t.byWaiter[waiter] = l
	}
}

// Expire removes the links that have been idle for too long. It is called before log time advances to now, and looks
// at the links only once in each second of it.
func Expire(d *engine.Data, now int64) {
	if d.Links == nil || now/1000 <= d.Now/1000 {
		return
	}
	t := of(d)
	for _, u := range slices.Backward(t.users) { // Removing a user moves only those behind it.
		for u.idle.Len() > 0 && now-u.idle.Front().Value.(*openLink).used > idleMillis {
			t.removeOldest(u)
		}
	}
}
