package batch

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// A step that is proposed must stay within these limits, except that its first unit may have any size. A step needs
// limits because all clients of the node wait while its entry is applied, and because all its replies are in memory at
// once.
const (
	// unitBytesMax limits the size of the step's units, as writes.CallBytes counts it. The limit is meant to let a
	// connection's full read buffer, 256 KiB of commands, go into one step. The limit is larger than that buffer
	// because writes.CallBytes counts a small call at about three times its size in the input.
	unitBytesMax = 1 << 20
	// readBytesMax limits the estimated size of the replies to the step's reads.
	readBytesMax = 2_000_000
	// readStepsMax limits the estimated work of the reads that run during the entry to a few milliseconds.
	readStepsMax = 250_000
	// readsMax limits the number of reads that run between the units without being logged.
	readsMax = 1024
	// tentativesMax limits the number of tentative scripts.
	tentativesMax = 256
	// postponedStepsMax limits the estimated work of the step's postponed reads. A postponed read is one that would
	// hold up the entry for too long, and so runs after the entry, on a copy of its keys (see addPostponed). The size
	// of such a read's reply is unknown, so the limit on the work also serves to limit that size.
	postponedStepsMax = 500_000
	// retriedUnitsMax limits the units of a step in which the log is likely to stop a script. All units behind a
	// stopped script are skipped and must be logged again, so a long step would waste much of the log.
	retriedUnitsMax = 64
	// unseenBytes is the size that is assumed for a value whose size no estimate can tell. For example, if a RENAME
	// gives the key k a large value, a GET of k in the same step is estimated before that RENAME has run.
	//
	// It is also the most by which the earlier writes of a step may have grown the values of a read that becomes a unit.
	unseenBytes = 64 << 10
	// grownStepBytes is how many bytes of such growth are assumed to cost that read one step of work.
	grownStepBytes = 8
)

// Step describes the first items of a Batch, which are carried out together.
type Step struct {
	// Kind is Write if the step is proposed, Relay if it has messages that a follower takes to the leader, and Read if
	// it is served without the log.
	Kind Kind
	// Items is the number of items in the step. The fields below are all zero if Kind is Read.
	Items int
	// Units counts the items that enter the log, and Bytes is an upper bound of their size in the log.
	Units, Bytes int
	// ReadSteps is the estimated work of the reads that run while the entry is applied. It leaves out tentative
	// scripts, which have no estimate. It also leaves out the reads that are so long that they run after the entry.
	//
	// KeptBytes is the estimated size of the replies to the reads that are units. That size matters because every node
	// keeps the replies to numbered reads, in case the proxy asks for them.
	ReadSteps, KeptBytes int
	// Asks is set if a script of the step may have questions, so that the entry must carry answers (see Item.Asks).
	Asks bool
	// MakesRoom is set if the step ends early because memory is full: the next item may need memory, and waits for the
	// room that this step may make.
	MakesRoom bool
}

// Node is what NextStep needs to know about the node and its data.
type Node interface {
	// Estimate returns what a read would cost on the node's present state. ok is false if the state machine is locked
	// and the caller, such as an event loop, must not wait for the lock. For a write, cost.Bytes is the size of the
	// values that its keys have now.
	Estimate(c *command.Call) (cost pipelined.Cost, ok bool)
	// FeedsAdmit reports whether the change feeds allow the call c to join a proposal. earlier is the number of writes
	// that the proposal already has. A change feed is a stream that records the changes to keys. Recording takes time
	// while the entry is applied, so one entry must not give the feeds too much work. If FeedsAdmit returns false, the
	// step ends in front of c.
	FeedsAdmit(earlier int, c *command.Call) bool
	// MayLog reports whether a read may become a unit now. For example, it may not while writes are paused.
	MayLog(read *Item) bool
}

// Limits are the inputs of NextStep that depend on the node's settings and state, or on what a proxy has announced.
type Limits struct {
	// EntryBytesMax is the most that one log entry may take.
	EntryBytesMax int
	// KeptBytesMax limits the size of the replies to the step's numbered reads, which every node has to keep. A proxy
	// sends its numbered commands in groups, and each group has an allowance for such replies. KeptBytesMax is what the
	// earlier steps of the current group have left of that allowance.
	KeptBytesMax int
	// MoreNumbered is set if the proxy has announced numbered commands that are not in the Batch yet. Those may be
	// writes, so even the reads at the end of the Batch may be in front of a write.
	MoreNumbered bool
	// MemoryFull is set if the leader would probably refuse the writes that need memory.
	MemoryFull bool
	// Input is the number of bytes that the connection has received so far. While memory is full, writes may wait for
	// earlier commands to free some, but only a few times for each pipeline. A change of Input tells NextStep that a
	// new pipeline has arrived (see roomWaits).
	Input int64
}

// NextStep plans the step that begins with the first item, which must be neither Answered nor Failed. ok is false if
// Node.Estimate could not answer without waiting. The caller must then plan again on a goroutine that may wait.
func (b *Batch) NextStep(node Node, limits Limits) (_ Step, ok bool) {
	items := b.Items()
	p := planner{Step: Step{Kind: Write}, node: node, items: items, limits: limits, retried: b.stopped, lastWrite: len(items)}
	p.leastRelief = b.waits.leastRelief(limits.Input)
	if !limits.MoreNumbered {
		p.lastWrite = lastWrite(items)
	}
	if p.lastWrite < 0 {
		return Step{Kind: Read, Items: len(items)}, true
	}
	if items[0].Kind == Relay {
		p.Kind = Relay
	}
	last := fits
	for p.Items < len(items) {
		if last = p.add(&items[p.Items]); last != fits {
			break
		}
		p.Items++
	}
	// Decide whether the step is proposed. A step with a write always is.
	//
	// A step without a write is proposed only for the sake of numbered writes in a later step. The log runs those
	// writes only if the numbered reads of this step have taken their positions in the log. But suppose that the item
	// behind this step fits into no proposal (last is never), as KEYS does. That item leaves its position empty, so the
	// log would skip the later writes anyway. An entry for the reads would then be of no use.
	if p.writes > 0 || p.Units > 0 && items[0].Number != 0 && last != never {
		return p.Step, last != unknown
	}
	// The step is served without the log. It is extended over the following items for as long as those are marked Apart
	// and write nothing. Such an item is either a read that cannot be part of a proposal, such as KEYS, or an item
	// whose reply is already known.
	reads := max(p.Items, 1)
	for reads < len(items) && items[reads].Kind >= Read && items[reads].Sharing == Apart {
		reads++
	}
	return Step{Kind: Read, Items: reads}, last != unknown
}

// lastWrite returns the index of the last item of kind Write or Relay, or -1 if there is none.
func lastWrite(items []Item) int {
	i := len(items) - 1
	for i >= 0 && items[i].Kind >= Read {
		i--
	}
	return i
}

// fit says whether an item can join the proposal that is being planned.
type fit uint8

const (
	fits    fit = iota
	later       // The item cannot join this proposal, but may be part of the next.
	never       // The item cannot join. Usually it is a read that fits into no proposal, and runs outside the log.
	unknown     // The item's cost could not be estimated without waiting.
)

// planner adds items to a step one by one, for as long as they fit into one proposal.
type planner struct {
	Step
	node   Node
	items  []Item
	limits Limits
	// lastWrite is the index in Batch.Items of the last item that writes, which may lie beyond this step. If a proxy
	// may still send writes, lastWrite is the length of Batch.Items.
	lastWrite int

	// writes counts all calls in the step's items of kind Write or Relay.
	//
	// reads counts the calls of the reads that are not logged, and that this node alone runs between the units.
	//
	// tentatives counts the step's tentative scripts.
	writes, reads, tentatives int
	// readBytes is the estimated size of the replies to the step's reads so far.
	//
	// postponedSteps is the estimated work of the reads that are too long to run while the entry is applied, and so run
	// after the entry (see addPostponed).
	readBytes, postponedSteps int
	// writtenBytes is the size of the step's largest write so far, and is added to the estimated reply of each later
	// read. The reason is that reads are estimated before the step's writes have run. In "SET k v, GET k", the estimate
	// for GET sees the old value of k, but GET returns v, which may be much larger. After a write such as RENAME,
	// writtenBytes is at least unseenBytes.
	writtenBytes int
	// growth has what the step's writes may put under keys beyond their own arguments.
	growth growth
	// retried is set if the log is likely to stop a script of the step. No unit is then added to a step that already
	// has retriedUnitsMax units or more.
	retried bool
	// loadsScripts is set if the step has a command such as SCRIPT LOAD.
	loadsScripts bool
	// These two fields matter only while memory is full. relief says how likely the step's items so far are to free
	// memory, and is the highest value that any of them has. leastRelief is the value from which waiting is worth a
	// commit. Once relief has reached leastRelief, the step ends in front of the next item that needs memory, so that
	// this item can use the freed memory in the next entry.
	relief, leastRelief relief
}

// add adds the next item to the step if the item fits.
func (p *planner) add(it *Item) fit {
	switch {
	case p.limits.MemoryFull && p.waitsForRoom(it):
		return later
	case it.Kind == p.Kind:
		return p.addWrite(it)
	case p.Kind == Relay:
		return later
	case it.Kind == Answered:
		return fits
	case it.Kind != Read, it.Sharing == Apart:
		return never
	case it.Sharing == InLog && (p.Items > p.lastWrite || !p.node.MayLog(it)):
		return never
	}
	return p.addRead(it)
}

func (p *planner) addWrite(it *Item) fit {
	// The node finds the questions of a transaction's scripts by reading their sources when it makes the proposal. If
	// an earlier command of this step loads a script, the node does not have that source yet. So the transaction waits.
	if it.Txn != nil && it.Asks && p.loadsScripts {
		return later
	}
	writes := p.writes
	for c := range it.Calls {
		if p.writes > 0 && !p.node.FeedsAdmit(writes, c) {
			return later
		}
		writes++
	}
	p.retried = p.retried || it.Asks && it.Txn == nil
	before := p.Bytes
	if !p.addUnit(it) {
		return later
	}
	p.writes = writes
	p.Asks = p.Asks || it.Asks
	p.writtenBytes = max(p.writtenBytes, p.Bytes-before)
	for c := range it.Calls {
		p.loadsScripts = p.loadsScripts || c.Spec.Group == "scripting" && !c.Spec.RunsScript()
		if replaces(c.Spec) {
			p.writtenBytes = max(p.writtenBytes, unseenBytes)
		}
	}
	return fits
}

// replaces reports whether a command is one after which even the reply of a fast read, such as HGET, may have any size.
func replaces(spec *command.Spec) bool {
	switch spec.Name {
	case "copy", "rename", "renamenx", "move", "swapdb", "setrange":
		return true
	}
	return false
}

// addUnit counts an item as a unit of the step, and returns false instead if the step is full. The first unit is always
// accepted, whatever its size.
func (p *planner) addUnit(it *Item) bool {
	bytes := p.Bytes
	for c := range it.Calls {
		bytes += writes.CallBytes(c.Args)
	}
	full := bytes > min(unitBytesMax, p.limits.EntryBytesMax) || p.retried && p.Units >= retriedUnitsMax
	if full && p.Units > 0 {
		return false
	}
	p.Units++
	p.Bytes = bytes
	return true
}

func (p *planner) addRead(it *Item) fit {
	if it.RunsScript() {
		return p.addTentative(it)
	}
	var steps, bytes, calls int
	for c := range it.Calls {
		cost, ok := p.node.Estimate(c)
		if !ok {
			return unknown
		}
		if cost.Long {
			return p.addPostponed(it, cost)
		}
		steps += cost.Steps
		bytes += cost.Bytes
		calls++
		if steps > readStepsMax || bytes > readBytesMax {
			return never
		}
	}
	// Every node must run a unit in full while applying the entry, however long that takes, so the estimate of a unit
	// must be reliable. It is not if an earlier write of the step may put a large value under the read's key. The read
	// then waits for the next step, where it is estimated again.
	if it.Sharing == InLog {
		switch grown, ok := p.growth.under(it, p.node, p.items[:p.Items]); {
		case !ok:
			return unknown
		case grown > unseenBytes:
			return later
		default:
			steps += grown / grownStepBytes
		}
	}
	readBytes := p.readBytes + bytes + calls*p.writtenBytes
	switch {
	case !p.mayKeep(it, bytes):
		return never
	case readBytes > readBytesMax, p.ReadSteps+steps > readStepsMax:
		return later
	case it.Sharing == Beside && p.reads+calls > readsMax:
		return later
	case it.Sharing == Beside:
		p.reads += calls
	case !p.addUnit(it):
		return later
	default:
		p.KeptBytes += bytes
	}
	p.ReadSteps += steps
	p.readBytes = readBytes
	return fits
}

// addPostponed adds a read that is too long to run while the entry is applied. At the read's turn the node only copies
// the read's keys with their values, and the read runs on that copy after the entry (docs/adr/0044).
//
// addPostponed returns never, so that the read is served outside any proposal, in these cases:
//
//   - The read would have to be a unit. A unit cannot run after its entry.
//   - No write of this step is in front of the read, so the read need not wait for an entry at all.
//   - The read's arguments do not name all keys that the read touches, so the node cannot tell which keys to copy.
//   - The postponed reads of the step would together exceed postponedStepsMax.
func (p *planner) addPostponed(it *Item, cost pipelined.Cost) fit {
	p.postponedSteps += cost.Steps
	if it.Sharing != Beside || p.writes == 0 || !it.Spec.NamesAllKeys() || p.postponedSteps > postponedStepsMax {
		return never
	}
	return fits
}

// addTentative adds a script that has only read in its earlier runs. The script needs no estimate, because the log
// stops it if its work or its reply exceeds the limits in package pipelined.
func (p *planner) addTentative(it *Item) fit {
	switch {
	case !p.mayKeep(it, pipelined.TentativeReplyBytesMax):
		return never
	case p.tentatives == tentativesMax, !p.addUnit(it):
		return later
	}
	p.tentatives++
	p.KeptBytes += pipelined.TentativeReplyBytesMax
	return fits
}

// mayKeep reports whether the nodes have room to keep a reply of the given size to a read, in case a proxy asks for
// that reply later. It is always true for a read that is not numbered, because no such reply is kept.
func (p *planner) mayKeep(it *Item, bytes int) bool {
	return it.Number == 0 || bytes < link.ReplyBytesMax && p.KeptBytes+bytes <= p.limits.KeptBytesMax
}
