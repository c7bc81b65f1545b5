// Package batch holds the commands of one connection that have been admitted and have no reply yet, and divides them
// into steps (docs/adr/0086). It executes nothing. A Batch belongs to the owner of its connection.
//
// A Batch is one list, in the order of the input. A step is a prefix of it that takes one log entry, or one
// confirmation of reads. Usually the first step is the whole list:
//
//	GET a   MULTI      INCR n     EXEC    PING       SET b 1   GET b
//	Read    Answered   Answered   Write   Answered   Write     Read
//
// The writes are the units of the entry. The other items get their turns between those, while the entry is applied.
package batch

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
)

// Kind says what an item still needs.
type Kind uint8

// The kinds of items.
const (
	Write    Kind = iota // It must be proposed.
	Relay                // It is a message that a follower takes to the leader.
	Read                 // It must run on a confirmed state.
	Answered             // Text is its encoded reply, which only waits for its turn.
	Failed               // Text is its error, because its proposal was not applied.
)

// Sharing says how a read can share a step with writes.
type Sharing uint8

// The ways of sharing.
const (
	Apart  Sharing = iota // It cannot.
	Beside                // It runs between the units, on this node.
	InLog                 // It is a unit, because it may turn out to write, or because a proxy may ask for its reply.
)

// Item is a command, or a transaction with its EXEC.
type Item struct {
	// Call points into the connection's read buffer. Its Spec is nil for a reply that counts in no statistics.
	command.Call
	Txn     *Txn // is nil unless the command is EXEC
	Text    string
	Number  linkcmd.Number
	Kind    Kind
	Sharing Sharing
	// Caching is the state of CLIENT CACHING that applies to it.
	Caching bool
	// Asks is set for a write whose scripts may need answers from the node (docs/adr/0048).
	Asks bool
	// Logged is set while it is a unit of a proposal that has not been refused.
	Logged bool
	// StandsIn is set for a Write that only takes the position of a proxy's refused command. Text is that command's reply.
	StandsIn bool
	// Monitored is set once monitors have seen it.
	Monitored bool
	// Spent is the time of its execution that its reply does not tell, such as that of void attempts.
	Spent time.Duration
}

// Txn is a transaction that is ready to run.
type Txn struct {
	transaction.Plan
	Watches []command.Watch
	Audited *audit.Txn
	// Relayed is set once its messages have gone to the leader with those of its scripts.
	Relayed bool
	// Results and Denials locate what its calls have left in the connection's Writer. A transaction that was aborted has
	// no results.
	Results, Denials Span
}

// Span is a range of indexes, without To.
type Span struct{ From, To int }

// Calls yields the calls that the state machine executes for the item.
func (it *Item) Calls(yield func(*command.Call) bool) {
	if it.Txn == nil {
		yield(&it.Call)
		return
	}
	for i := range it.Txn.Calls {
		if c := &it.Txn.Calls[i]; c.Spec != nil && !yield(c) {
			return
		}
	}
}

// Has reports whether f holds for one of those calls.
func (it *Item) Has(f func(*command.Spec) bool) bool {
	for c := range it.Calls {
		if f(c.Spec) {
			return true
		}
	}
	return false
}

// RunsScript reports whether the item is a script, or a transaction with one.
func (it *Item) RunsScript() bool {
	if it.Txn != nil {
		return it.Txn.Scripts
	}
	return it.Spec != nil && it.Spec.RunsScript()
}

// IsUnit reports whether the item enters the log if its step is proposed.
func (it *Item) IsUnit() bool { return it.Kind < Read || it.Kind == Read && it.Sharing == InLog }

// Fail replaces the item's execution by an error.
func (it *Item) Fail(text string) {
	it.Kind = Failed
	it.Text = text
}

const (
	// ItemsMax is the length at which a Batch is full.
	ItemsMax = 8192
	// idleItemsMax is the room that a Batch keeps when its connection has gone back to single commands.
	idleItemsMax = 256
)

// Batch is the list. The zero value is empty.
type Batch struct {
	items []Item
	first int // The items before it have their replies.
	// stopped is set once a script of the list has been stopped in the log.
	stopped bool
	// lacked has the questions at which the first item has been stopped.
	lacked [][][]byte
	// looked is when the list seemed to consist of no-ops and reads, or zero.
	looked time.Time
	// relief is the most that the first judged items promise.
	judged int
	relief relief
	waits  roomWaits // outlasts the items
	// inDoubt is set from a write of unknown outcome until the log has applied a later write. It outlasts the items too.
	inDoubt bool
}

// Items returns the items. They stay in place until the next Add.
func (b *Batch) Items() []Item { return b.items[b.first:] }

// Head returns the first item. There must be one.
func (b *Batch) Head() *Item { return &b.items[b.first] }

// Len returns the number of items.
func (b *Batch) Len() int { return len(b.items) - b.first }

// Empty reports whether every admitted command has its reply.
func (b *Batch) Empty() bool { return len(b.items) == 0 }

// Full reports whether the Batch must be answered before it takes more.
func (b *Batch) Full() bool { return len(b.items) >= ItemsMax }

// Begun reports whether some items have their replies, and others do not.
func (b *Batch) Begun() bool { return b.first > 0 }

// Add appends an item for a call, and returns it.
func (b *Batch) Add(kind Kind, c command.Call) *Item {
	b.items = append(b.items, Item{Kind: kind, Call: c})
	return &b.items[len(b.items)-1]
}

// Drop removes the first n items.
func (b *Batch) Drop(n int) {
	if n == 0 {
		return
	}
	b.first += n
	b.lacked = nil
	if b.first < len(b.items) {
		return
	}
	clear(b.items)
	if len(b.items) == 1 && cap(b.items) > idleItemsMax {
		b.items = nil
	}
	*b = Batch{items: b.items[:0], waits: b.waits, inDoubt: b.inDoubt}
}

// NoteStop records that the log has stopped the first item, which is a script. question is what it has lacked, or nil.
func (b *Batch) NoteStop(question [][]byte) {
	b.stopped = true
	if question != nil {
		b.lacked = append(b.lacked, question)
	}
}

// Lacked returns the questions at which an item has been stopped.
func (b *Batch) Lacked(it *Item) [][][]byte {
	if it != b.Head() {
		return nil
	}
	return b.lacked
}

// NoOpJudge reports whether there is a state in which a write changes nothing.
type NoOpJudge interface{ MayBeNoOp(c *command.Call) bool }

// MayBeNoOps reports whether the whole list might be served without the log (docs/adr/0094). No item may have its reply
// yet, and each must be a plain read or a write that may change nothing. MayBeNoOps is false after NoteLook. It is also
// false behind a write in doubt, because only the log can put the next write behind that write.
func (b *Batch) MayBeNoOps(writes NoOpJudge) bool {
	if b.inDoubt || b.Begun() || !b.looked.IsZero() {
		return false
	}
	for i := range b.items {
		switch it := &b.items[i]; {
		case it.Txn != nil, it.Kind != Write && it.Kind != Read:
			return false
		case it.Kind == Write && !writes.MayBeNoOp(&it.Call):
			return false
		case it.Kind == Read && (!it.Spec.Is(command.ReadOnly) || it.RunsScript()):
			return false
		}
	}
	return true
}

// NoteDoubt records that a write of the connection has ended with an unknown outcome.
func (b *Batch) NoteDoubt() { b.inDoubt = true }

// EndDoubt records that the log has applied a write of the connection, and thereby ordered all its earlier writes.
func (b *Batch) EndDoubt() { b.inDoubt = false }

// NoteLook records that the list waits for a read-index round, because its writes seemed to be no-ops at that time.
func (b *Batch) NoteLook(at time.Time) { b.looked = at }

// LookedAt returns the time of NoteLook, or zero.
func (b *Batch) LookedAt() time.Time { return b.looked }

// NextWrite returns the arguments of the first call that other clients may be waiting for, or nil.
func (b *Batch) NextWrite() [][]byte {
	for i := b.first; i < len(b.items); i++ {
		for c := range b.items[i].Calls {
			if b.items[i].Kind <= Read && c.Spec.Is(command.Write|command.MayReplicate) {
				return c.Args
			}
		}
	}
	return nil
}

// ReadRun returns the first reads, up to limit, that can run under one hold of the state machine's lock. A transaction
// runs alone. So does a script, because it may have to be retried, and a search, because it may wait for its index.
func (b *Batch) ReadRun(limit int) []Item {
	items := b.Items()[:min(limit, b.Len())]
	for i := range items {
		it := &items[i]
		if it.Kind != Read || it.Txn != nil || it.RunsScript() || it.Spec.AllShards || it.Caching != items[0].Caching {
			return items[:max(i, 1)]
		}
	}
	return items
}
