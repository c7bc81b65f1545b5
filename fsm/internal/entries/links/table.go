// Package links lets a proxy find out what became of the writes that it sent to a node which then died (docs/adr/0064).
//
// The package uses these words:
//
//   - A link is the cluster's record of one sequence of a proxy's commands. It has an id, and belongs to one ACL user.
//   - A batch is the commands that the proxy sends over a link in one round trip. Batches have rising numbers, and a
//     link has one batch at a time.
//   - A position is the place of a command in its batch, counted from 0. A whole transaction has one position. A
//     command "takes its position" when it has ended and counts as run, so that the next command may run.
//   - A step (link.Step) is the link, the batch and the position that a command carries into the log. A numbered unit
//     is a command or transaction in the log that carries a step.
//   - To settle a batch is to close it, so that no more of its commands can run, and to get the replies of those that
//     have run. The proxy does that with REDOUBT LINK SETTLE, at any node.
//   - A put-back returns the elements of a pop to their key, because the pop's reply has reached no client
//     (docs/adr/0017).
//   - A waiter is the id under which the state machine keeps a blocked call, such as a BLPOP that waits for an element.
//   - A record is the stored form of one reply. Each node keeps the records of a link's newest batch, so that it can
//     answer SETTLE. A reply is lost on a node if its command has run but the node has no record.
//   - An element of a transaction's reply is the reply to one of the transaction's commands. A long element may get a
//     record of its own.
//   - A class groups the records of similar size and importance, such as the small replies to writes. Each class has a
//     bound on its memory, beyond which its oldest records are dropped.
//   - A part is a piece of memory with records of one link in one class. Records are dropped a whole part at a time.
//
// A command runs only if it is the next one of the link's newest batch, and that batch is not settled. So what has run
// of a batch is always its first commands, without a gap, and once the batch is settled their number is final. If a
// link does not exist, its commands do not run, and SETTLE fails without claiming anything about them. That makes it
// safe to drop any link at any time.
//
// For example, a proxy sends INCR n, LPOP q and SET k v as batch 17 to a node that freezes, and turns to another node:
//
//	the log has                    result
//	batch 17, position 0: INCR n   It runs.
//	batch 17, position 1: LPOP q   It runs.
//	SETTLE of batch 17             The proxy gets two replies, and so knows that SET has not run.
//	batch 18, position 0: SET k v  It runs. The proxy has sent it again.
//	batch 17, position 2: SET k v  It is skipped. This is the late original from the frozen node.
//
// The links are replicated state. The replies are not: each node records them as it applies the commands (recorder.go),
// and keeps as many as its memory allows (classes.go). So the kept replies may differ between nodes, and must never
// affect what an entry does. The state machine's lock guards everything here but Stats.
package links

import (
	"container/list"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These limits decide what a log entry does, so all nodes must use the same values. Changing a limit therefore takes a
// new cluster level. That level is a version number in the replicated state, which rises only when all nodes support
// the new behaviour.
const (
	linksMax        = 1 << 16
	linksPerUserMax = linksMax / 2
)

// progress is the replicated state of one link.
type progress struct {
	id    uint64
	batch uint64 // the number of the link's newest batch
	// position is the number of the batch's commands that have run, and thus the position of the next command.
	position uint64
	settled  bool
	// waiter is the id under which the state machine keeps the command at position while that command is blocked, as
	// BLPOP may be. waiter is 0 if the command is not blocked.
	waiter uint64
	// flags are the flags of the command that was started last. They say, for example, whether the reply is in RESP3.
	// They are stored because a blocked call needs them when it runs again. link.PutBack is set among them while the
	// batch is closed only by a put-back, and no SETTLE has shown its replies.
	flags link.Flags
	used  int64 // the log time of the link's last use
}

// openLink is one link: its replicated progress, and the replies that this node keeps for its batch.
type openLink struct {
	progress
	owner *user
	// place is the link's element in the list owner.waiting if the link has a waiter, and otherwise in owner.idle.
	place   *list.Element
	replies keptReplies
}

// user has the links of one ACL user. waiting lists the links with a blocked call, and idle lists all others. Both
// lists begin with the link that was used least recently.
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
	byID, byWaiter map[uint64]*openLink // never iterated, because the order would differ between nodes
	users          []*user              // sorted by name; only users that have a link

	// The fields below are not replicated.
	running  *openLink     // the link whose command is being executed, or nil
	unit     *command.Unit // that command's unit, or nil if a blocked call is being run again
	recorder recorder
	kept     replyStore
	counts   counts
}

// of returns the links of a state, or nil if the state has no table: before its first link, and after DropAll.
func of(d *engine.Data) *table {
	t, _ := d.Links.(*table)
	return t
}

// ensure returns the links of a state, and first creates an empty table if the state has none.
func ensure(d *engine.Data) *table {
	if d.Links == nil {
		d.Links = &table{
			byID: map[uint64]*openLink{}, byWaiter: map[uint64]*openLink{}, kept: replyStore{bytesMax: link.KeptBytesMax(0)},
		}
	}
	return of(d)
}

// DropAll removes all links. A call that was blocked for a link stays blocked, like that of any other client.
func DropAll(d *engine.Data) { d.Links = nil }

// find returns the link with the given id, or nil if there is none or if it belongs to another user. t may be nil.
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

// removeOldest removes the least recently used of a user's idle links. The user must have an idle link.
func (t *table) removeOldest(u *user) {
	l := u.idle.Remove(u.idle.Front()).(*openLink)
	delete(t.byID, l.id)
	t.kept.clear(&l.replies, 0)
	if u.links() == 0 {
		at, _ := t.findUser(u.name)
		t.users = slices.Delete(t.users, at, at+1)
	}
}

// makeRoom reports whether a user can have another link, and removes an idle link if a limit requires that. A user at
// linksPerUserMax loses a link of its own. If the whole table is full, the user with the most idle links loses one, so
// that a busy user cannot push out the few links of another user. makeRoom returns false if the user who should lose a
// link has no idle link.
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

// setWaiter records that the link's current command is blocked under the id waiter. If waiter is 0, setWaiter records
// that the command is no longer blocked.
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

// Expire removes the links that have been idle for more than link.IdleMillis. It must be called for each entry, before
// log time advances to the entry's time, now. To save work, Expire looks at the links only when log time enters a new
// second.
func Expire(s *engine.State, now int64) {
	if s.Links == nil || now/1000 <= s.Now/1000 {
		return
	}
	t := of(&s.Data)
	if uncounted := now - s.Now - link.AgeStepMillisMax; uncounted > 0 && s.Level >= release.LevelPutBack {
		for _, u := range t.users {
			for e := u.idle.Front(); e != nil; e = e.Next() {
				e.Value.(*openLink).used += uncounted
			}
		}
	}
	// removeOldest may delete u from t.users, which moves the later users. Going backward, the loop has seen those
	// already.
	for _, u := range slices.Backward(t.users) {
		for u.idle.Len() > 0 && now-u.idle.Front().Value.(*openLink).used > link.IdleMillis {
			t.removeOldest(u)
		}
	}
}

// ShiftTimes follows a correction of log time, so that each idle link keeps its age.
func ShiftTimes(d *engine.Data, millis int64) {
	t := of(d)
	if t == nil {
		return
	}
	for _, u := range t.users {
		for _, queue := range []*list.List{&u.idle, &u.waiting} {
			for e := queue.Front(); e != nil; e = e.Next() {
				l := e.Value.(*openLink)
				l.used = max(l.used+millis, 0)
			}
		}
	}
}
