// Package popledger decides whether the elements of a pop may still go back to their key (docs/adr/0017).
//
// A Ledger is replicated state. It has a record for each key that was popped recently, and numbers the pops of that
// key. The record is dropped when the key is deleted, so a pop may go back if its number is one of the record's and has
// not gone back before. The ledger holds neither the elements nor the names of the keys.
package popledger

import (
	"cmp"
	"container/list"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// These limits decide what a log entry does, so changing one takes a new cluster level.
const (
	keysMax    = 1 << 16
	returnsMax = 1 << 16
)

// Key names a key by its database and its hash. The hash has 64 bits and a secret, so no client can make two keys meet.
type Key struct {
	DB   int
	Hash uint64
}

// Return is a pop that has gone back.
type Return struct {
	Number uint64
	// Count is the number of its elements if they went back to a list. It becomes 0 once they are known to have left
	// again. AtBack says at which end they are, and Innermost is the hash of the one that is farthest from that end.
	Count     uint64
	AtBack    bool
	Innermost uint64
	age       int64
}

// Record has the recent pops of one key, whose numbers are from first up to next-1.
type Record struct {
	key         Key
	slot        int
	first, next uint64
	age         int64 // the ledger's age at the last use
	// The key had deadline when it last became empty with one. That would have ended the elements of the pops whose
	// numbers are below deadlineBelow.
	deadline      int64
	deadlineBelow uint64
	// Returns is sorted by number.
	Returns []Return
	place   *list.Element
}

// Ledger has the records. The zero value is empty.
type Ledger struct {
	byDB    map[int]map[uint64]*Record // The order of the maps never affects a result.
	byUse   list.List                  // begins with the record that was used least recently
	returns int
	// age is a clock in milliseconds that hardly advances during an outage.
	age int64
}

// Any reports whether there is a record. l may be nil.
func (l *Ledger) Any() bool { return l != nil && l.byUse.Len() > 0 }

func (l *Ledger) find(key Key) *Record { return l.byDB[key.DB][key.Hash] }

// NotePop returns the number of a new pop. If the key has no record, its numbers begin at fresh, which must be above
// every number so far, and slot is asked for the key's slot.
func (l *Ledger) NotePop(key Key, fresh uint64, slot func() int) uint64 {
	r := l.find(key)
	if r == nil {
		if l.byUse.Len() >= keysMax {
			l.remove(l.oldest())
		}
		r = &Record{key: key, slot: slot(), first: fresh, next: fresh}
		l.add(r)
	}
	r.age = l.age
	l.byUse.MoveToBack(r.place)
	r.next++
	return r.next - 1
}

func (l *Ledger) add(r *Record) {
	if l.byDB == nil {
		l.byDB = map[int]map[uint64]*Record{}
	}
	if l.byDB[r.key.DB] == nil {
		l.byDB[r.key.DB] = map[uint64]*Record{}
	}
	l.byDB[r.key.DB][r.key.Hash] = r
	r.place = l.byUse.PushBack(r)
	l.returns += len(r.Returns)
}

func (l *Ledger) oldest() *Record { return l.byUse.Front().Value.(*Record) }

func (l *Ledger) remove(r *Record) {
	delete(l.byDB[r.key.DB], r.key.Hash)
	l.byUse.Remove(r.place)
	l.returns -= len(r.Returns)
}

// NoteEmptied records the deadline of a key that has lost its last element, and the deadline with it.
func (l *Ledger) NoteEmptied(key Key, deadline, now int64) {
	if r := l.find(key); r != nil {
		r.expire(now)
		r.deadline, r.deadlineBelow = deadline, r.next
	}
}

func (r *Record) expire(now int64) {
	if r.deadline != 0 && r.deadline <= now {
		r.first = max(r.first, r.deadlineBelow)
	}
}

// ShiftDeadlines follows a correction of log time. l may be nil.
func (l *Ledger) ShiftDeadlines(millis int64) {
	if l == nil {
		return
	}
	for e := l.byUse.Front(); e != nil; e = e.Next() {
		if r := e.Value.(*Record); r.deadline != 0 {
			r.deadline = max(min(r.deadline, math.MaxInt64-max(millis, 0))+millis, 1)
		}
	}
}

// Forget records that a key was deleted or replaced.
func (l *Ledger) Forget(key Key) {
	if r := l.find(key); r != nil {
		l.remove(r)
	}
}

// ForgetDatabase is Forget for all keys of a database.
func (l *Ledger) ForgetDatabase(db int) {
	for _, r := range l.byDB[db] {
		l.remove(r)
	}
	delete(l.byDB, db)
}

// ForgetSlots is Forget for all keys whose slots are lost.
func (l *Ledger) ForgetSlots(lost func(slot int) bool) {
	for _, records := range l.byDB {
		for _, r := range records {
			if lost(r.slot) {
				l.remove(r)
			}
		}
	}
}

// Advance drops the records that have not been used for as long as a link lives. millis is how much log time has
// passed.
func (l *Ledger) Advance(millis int64) {
	l.age += min(millis, link.AgeStepMillisMax)
	for l.Any() && l.age-l.oldest().age > link.IdleMillis {
		l.remove(l.oldest())
	}
}

// Owed returns the key's record if the pop with that number may go back, and otherwise nil. deadline is the one that
// the key must get if the put-back creates it, or 0.
func (l *Ledger) Owed(key Key, number uint64, now int64) (_ *Record, deadline int64) {
	r := l.find(key)
	if r == nil {
		return nil, 0
	}
	r.expire(now)
	if _, returned := r.search(number); returned || number < r.first || number >= r.next {
		return nil, 0
	}
	if number < r.deadlineBelow {
		deadline = r.deadline
	}
	return r, deadline
}

func (r *Record) search(number uint64) (at int, found bool) {
	return slices.BinarySearchFunc(r.Returns, number, func(e Return, n uint64) int { return cmp.Compare(e.Number, n) })
}

// NoteReturn records a put-back. To stay within its limit, the ledger forgets the lowest returns of the key, and gives
// up all pops before them, so that none can go back twice.
func (l *Ledger) NoteReturn(r *Record, e Return) {
	e.age = l.age
	at, _ := r.search(e.Number)
	r.Returns = slices.Insert(r.Returns, at, e)
	l.returns++
	for len(r.Returns) > 0 && (l.returns > returnsMax || l.age-r.Returns[0].age > link.IdleMillis) {
		r.first = max(r.first, r.Returns[0].Number+1)
		r.Returns = r.Returns[1:]
		l.returns--
	}
}
