// Package batch holds the commands that one connection has sent and that have no reply yet. It decides which of those
// commands are carried out together, so that a pipeline of mixed reads and writes usually waits for only one commit
// (docs/adr/0086). The package executes nothing. Only the goroutine that owns the connection may use its Batch.
//
// The package uses these words:
//
//   - An item is one command, or a whole transaction at the place of its EXEC. A Batch is a list of items, in the order
//     of the input.
//   - A step is the first items of that list, as many as can be carried out together. A step with writes becomes one
//     proposal, which is the connection's part of a log entry. A step of reads needs only one confirmation that the
//     node's state is current. (The "steps of work" in which the cost of a read is counted are unrelated.)
//   - A unit is an item that goes into the log, where every node executes it. The other items of a proposed step stay
//     on this node, and get their turns between the units while the entry is applied.
//   - A numbered item comes from a proxy, which gives its commands consecutive positions so that it can ask later which
//     of them have run (docs/adr/0064). The log runs a numbered unit only if all earlier positions have been taken in
//     the log. So a numbered read in front of a write must be a unit too. Every node keeps the replies to numbered
//     units for a while, in case the proxy asks for them.
//   - A question is a call in a script that each node would answer differently, such as INFO. So the proposing node
//     puts its own answers into the entry. If an answer is missing, "the log stops the script", which means that every
//     node rolls the script back and skips the connection's units behind it. This node then proposes the script and
//     those units again, with the answer (docs/adr/0048).
//   - A tentative script has only read in its earlier runs, and is a unit only to keep its place in front of a write.
//     The log stops such a script if it reads too much, and the script then runs as a read.
//   - A no-op is a write that changes nothing, such as LPOP of an empty list.
//   - A call is one command that the state machine executes. An item that is a transaction may have many calls.
//
// For example, a client sends seven commands at once, which become items of these kinds:
//
//	GET a   MULTI      INCR n     EXEC    PING       SET b 1   GET b
//	Read    Answered   Answered   Write   Answered   Write     Read
//
// The replies to MULTI, INCR and PING are known at once: OK, QUEUED and PONG. All seven items form one step with two
// units, the transaction and SET. While this node applies the entry, it runs GET a before the first unit, and GET b
// after the second.
//
// KEYS may walk over all keys, and must not hold up an entry. So with KEYS in the place of PING there would be three
// steps: a proposal up to EXEC, then KEYS as a read, and then a proposal of SET b 1 with GET b.
package batch

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
)

// Kind says what must still be done for an item before its reply can be written.
type Kind uint8

// These are the kinds of items. The code relies on their order: the kinds before Read are always units if their step is
// proposed, and the kinds after Read need no execution.
const (
	Write    Kind = iota // The item must be proposed.
	Relay                // The item is a message, such as PUBLISH, that this follower must take to the leader.
	Read                 // The item must run on a state that is confirmed to be current.
	Answered             // The reply is already in Item.Text, encoded, and waits for the earlier replies.
	Failed               // The item has failed, as when its proposal was refused. Item.Text is the error.
)

// Sharing says whether and how a read can be in the same step as writes.
type Sharing uint8

// These are the ways of sharing a step.
const (
	// Apart is for a read that cannot be part of a proposal, such as KEYS.
	Apart Sharing = iota
	// Beside is for a read that stays out of the log, and that this node alone runs between the units.
	Beside
	// InLog is for a read that must be a unit if it is in front of a write. There are two such kinds of reads:
	//
	//   - A script that is expected only to read. The script may turn out to write, and a write must be in the log.
	//   - A numbered read. The log runs the write behind the read only if the read has taken its position in the log.
	//     Also, the proxy may later ask any node for the read's reply.
	InLog
)

// Item is a command, or a transaction with its EXEC.
type Item struct {
	// Call is the item's command. Its arguments point into the connection's read buffer.
	//
	// Call.Spec may be nil in an Answered item, such as one with the reply QUEUED. The statistics then do not count a
	// command when the item's reply is written.
	command.Call
	Txn     *Txn           // is nil unless the command is EXEC
	Text    string         // is the reply of an Answered item, or the error of a Failed item
	Number  linkcmd.Number // is 0 unless a proxy has numbered the item
	Kind    Kind
	Sharing Sharing
	// Caching is set if the client has sent CLIENT CACHING for this item. Client tracking then tracks the item's reads
	// in the mode OPTIN, and does not track them in the mode OPTOUT.
	Caching bool
	// Asks is set for a write with a script that may have questions, so that the entry must carry answers.
	Asks bool
	// Logged is set when the item is put into a proposal as a unit. It is cleared if the proposal is refused. It is also
	// cleared for a script that the log has stopped, and for the items behind that script.
	Logged bool
	// StandsIn is set for a stand-in: a Write that changes nothing, and is logged in place of a numbered command that
	// this node has refused. The stand-in takes the command's position, so that the writes behind it can still run.
	// Text is then the refusal that the client gets.
	StandsIn bool
	// Monitored keeps the item from being shown to the clients that run MONITOR. It is set once the item has been
	// shown, and from the start for a stand-in.
	Monitored bool
	// Spent is the execution time of earlier attempts at this read, which the node broke off in order to start the read
	// again later. The statistics add it to the time of the last attempt.
	Spent time.Duration
}

// Txn is a transaction that is ready to run.
type Txn struct {
	transaction.Plan
	Watches []command.Watch
	Audited *audit.Txn
	// Relayed is set if this follower has passed the transaction's PUBLISH commands to the leader ahead of their
	// replies. Usually the connection publishes such a message only when it writes the command's reply. But if the
	// transaction runs as a read and its scripts publish messages too, all messages go to the leader together, so that
	// they keep their order. Relayed then keeps the PUBLISH commands from being published a second time.
	Relayed bool
	// The connection writes its replies to a wire.Writer. That Writer also keeps two lists: one with the result of each
	// call, and one with each denial by the ACL. Results is the range of the first list that belongs to this
	// transaction, and Denials is the range of the second list. Results is empty if the transaction was aborted.
	Results, Denials Span
}

// Span is the range of indexes from From up to, but not including, To.
type Span struct{ From, To int }

// Calls yields the item's own call or, for a transaction, those of its calls that the state machine executes. It leaves
// out the calls of a transaction that the connection answers itself, such as PING.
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

// Has reports whether f is true for the command of any call that Calls yields.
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

// Fail makes the item one that is not executed, and whose reply is the error text.
func (it *Item) Fail(text string) {
	it.Kind = Failed
	it.Text = text
}

const (
	// ItemsMax is the length at which a Batch is full.
	ItemsMax = 8192
	// idleItemsMax is the largest capacity that the list keeps after a batch of only one item. A connection that has
	// stopped sending pipelines thus frees its long list.
	idleItemsMax = 256
)

// Batch is the list of a connection's items. The zero value is an empty Batch.
type Batch struct {
	items []Item
	first int // is the index of the first item that has no reply yet
	// stopped is set once the log has stopped a script of this list.
	stopped bool
	// lacked has the questions whose answers were missing in the earlier attempts at the first item, which is a script.
	// Each question is the arguments of one call.
	lacked [][][]byte
	// If all writes of the list are no-ops, the connection may serve the list without the log (see MayBeNoOps). looked
	// is the time at which the connection took a first look at the data, and all writes seemed to be no-ops. looked is
	// zero if there has been no look with that result.
	looked time.Time
	// judged counts the items that MayMakeRoom has looked at, so that MayMakeRoom looks at each item only once.
	judged int
	// relief says how likely items[:judged] are to free memory. It is the highest value that any of those items has.
	relief relief
	// waits counts how often writes have waited for earlier commands to free memory. The count is kept when the list
	// becomes empty.
	waits roomWaits
	// inDoubt is set when a write of the connection ends with an unknown outcome, and cleared when the log has applied
	// a later write of the connection. Like waits, inDoubt is kept when the list becomes empty.
	inDoubt bool
}

// Items returns the items that have no reply yet. Pointers to them stay valid until the next call of Add, or until Drop
// removes the item.
func (b *Batch) Items() []Item { return b.items[b.first:] }

// Head returns the first item that has no reply yet. The Batch must not be empty.
func (b *Batch) Head() *Item { return &b.items[b.first] }

// Len returns the number of items that have no reply yet.
func (b *Batch) Len() int { return len(b.items) - b.first }

// Empty reports whether no item is waiting for its reply.
func (b *Batch) Empty() bool { return len(b.items) == 0 }

// Full reports whether all items must be answered before another may be added.
func (b *Batch) Full() bool { return len(b.items) >= ItemsMax }

// Begun reports whether some items have their replies, and others do not.
func (b *Batch) Begun() bool { return b.first > 0 }

// Add appends an item for a call, and returns it.
func (b *Batch) Add(kind Kind, c command.Call) *Item {
	b.items = append(b.items, Item{Kind: kind, Call: c})
	return &b.items[len(b.items)-1]
}

// Drop removes the first n items that Items returns. If no item is left, the Batch is reset for the next commands.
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

// NoteStop records that the log has stopped the first item, which is a script. question is the call whose answer was
// missing, or nil if the script was tentative.
func (b *Batch) NoteStop(question [][]byte) {
	b.stopped = true
	if question != nil {
		b.lacked = append(b.lacked, question)
	}
}

// Lacked returns the questions whose missing answers have stopped earlier attempts at an item. Only the first item can
// have such questions.
func (b *Batch) Lacked(it *Item) [][][]byte {
	if it != b.Head() {
		return nil
	}
	return b.lacked
}

// NoOpJudge tells which writes can be no-ops. A no-op is a write that changes nothing, such as LPOP of an empty list.
// MayBeNoOp judges the call alone, and does not look at the data.
type NoOpJudge interface{ MayBeNoOp(c *command.Call) bool }

// MayBeNoOps reports whether it is worth trying to serve the whole list as a read, without the log (docs/adr/0094). It
// is true only if no item has its reply yet, and each item is either a read-only command that runs no script, or a
// write that can be a no-op. A transaction is neither. MayBeNoOps is false once NoteLook has been called for the list,
// so that the try is not repeated.
//
// MayBeNoOps is also false while an earlier write of the connection has an unknown outcome. That write may still be
// committed, and only the log can make sure that the connection's next write comes after it.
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

// EndDoubt records that the log has applied a write of the connection. No earlier write of the connection can take
// effect after that write, so an unknown outcome no longer matters for the order of the next writes.
func (b *Batch) EndDoubt() { b.inDoubt = false }

// NoteLook records that at the given time all writes of the list seemed to be no-ops. The connection now waits for the
// confirmation that the node's state is current, and then checks the writes again.
func (b *Batch) NoteLook(at time.Time) { b.looked = at }

// LookedAt returns when all writes of the list seemed to be no-ops, as NoteLook has recorded. It returns zero if
// NoteLook has not been called for this list.
func (b *Batch) LookedAt() time.Time { return b.looked }

// NextWrite returns the arguments of the first call that has yet to run and that may write or publish, or nil if there
// is none. Other clients may be waiting for the effect of such a call.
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

// ReadRun returns the first items, at most limit, that can be read under one hold of the state machine's lock. Call
// ReadRun only if the first item is a read. All returned items have the same value of Item.Caching, so that client
// tracking can treat them alike.
//
// These reads are always returned alone:
//
//   - A transaction.
//   - A script, because it may have to be tried again.
//   - A command that covers all shards (Spec.AllShards), such as FT.SEARCH. A search may have to wait for its index.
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
