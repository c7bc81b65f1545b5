package batch

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// These are the limits of a step that is proposed. All clients wait while its entry is applied, and all its replies are
// in memory at once.
const (
	unitBytesMax  = 1 << 20   // by writes.CallBytes, which counts a small call thrice, so that a full read buffer fits
	readBytesMax  = 2_000_000 // of the replies to its reads
	readStepsMax  = 250_000   // of their work, which is a few milliseconds
	readsMax      = 1024      // beside the log
	tentativesMax = 256
	// postponedStepsMax is the work that its long reads may have announced, which is a measure of their replies.
	postponedStepsMax = 500_000
	// retriedUnitsMax applies if a script is likely to be stopped, because the units behind it are logged again.
	retriedUnitsMax = 64
	// unseenBytes is the size that a value is taken to have if an earlier write of the step may have made it large.
	unseenBytes = 64 << 10
)

// Step is a prefix of a Batch that is carried out together.
type Step struct {
	// Kind is Write for a proposal, Relay or Read.
	Kind  Kind
	Items int
	// Units counts the items that enter the log, and Bytes bounds their size there.
	Units, Bytes int
	// ReadSteps is the foreseen work of its reads. KeptBytes is the foreseen size of their replies to a proxy.
	ReadSteps, KeptBytes int
	// Asks is set if one of the items has that set.
	Asks bool
	// MakesRoom is set if the step ends in front of a write that waits for the room which the step may make.
	MakesRoom bool
}

// Node is what the steps depend on.
type Node interface {
	// Estimate returns the cost of a read. ok is false if that cannot be known without waiting.
	Estimate(c *command.Call) (cost pipelined.Cost, ok bool)
	// FeedsAdmit reports whether change feeds can take a call behind that many.
	FeedsAdmit(earlier int, c *command.Call) bool
	// MayLog reports whether a read may enter the log now.
	MayLog(read *Item) bool
}

// Limits depend on the node's settings, and on the numbered batch of a proxy.
type Limits struct {
	EntryBytesMax int
	// KeptBytesMax is what is left for the replies of numbered reads.
	KeptBytesMax int
	// MoreNumbered is set if numbered commands are still to come, which may be writes.
	MoreNumbered bool
	// Unmixed is for a backend that may not tell where each item begins (pipelined.Observer), and gives no estimates. A
	// proposal then has only single commands on data, or one transaction.
	Unmixed bool
	// MemoryFull is set if writes that need memory are probably refused. Input is as for NoteWaitForRoom.
	MemoryFull bool
	Input      int64
}

// NextStep returns the first step. The first item must be neither Answered nor Failed. ok is false if an estimate
// would have had to wait.
func (b *Batch) NextStep(node Node, limits Limits) (_ Step, ok bool) {
	items := b.Items()
	p := planner{Step: Step{Kind: Write}, node: node, limits: limits, retried: b.stopped, lastWrite: len(items)}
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
	// Numbered reads need the log only if a write behind them can still run.
	if p.writes > 0 || p.Units > 0 && items[0].Number != 0 && last != never {
		return p.Step, last != unknown
	}
	reads := max(p.Items, 1)
	for reads < len(items) && items[reads].Kind >= Read && items[reads].Sharing == Apart {
		reads++
	}
	return Step{Kind: Read, Items: reads}, last != unknown
}

func lastWrite(items []Item) int {
	i := len(items) - 1
	for i >= 0 && items[i].Kind >= Read {
		i--
	}
	return i
}

// fit says whether an item can join a proposal.
type fit uint8

const (
	fits    fit = iota
	later       // It can join the next one.
	never       // It can join none.
	unknown     // Its estimate would have had to wait.
)

// planner fills a step that is proposed.
type planner struct {
	Step
	node      Node
	limits    Limits
	lastWrite int // is the index of the last item that writes

	writes, reads, tentatives int // count calls
	readBytes, postponedSteps int
	// writtenBytes is the size of the largest value that the writes may have made, which no estimate sees. unseen is
	// set if that is only a guess.
	writtenBytes         int
	unseen               bool
	retried              bool // retriedUnitsMax applies
	loadsScripts, hasTxn bool
	// relief is the most that the items promise while memory is full. From leastRelief on, a write waits for it.
	relief, leastRelief relief
}

func (p *planner) add(it *Item) fit {
	switch {
	case p.limits.Unmixed && p.mixes(it):
		return never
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

// mixes reports whether an item would make the step one that Limits.Unmixed forbids.
func (p *planner) mixes(it *Item) bool {
	switch {
	case p.hasTxn, it.Kind == Answered:
		return true
	case it.Kind == Read:
		return it.Txn != nil || it.RunsScript() || it.Sharing == Beside && p.Units == 0
	}
	return it.Txn != nil && p.Items > 0
}

func (p *planner) addWrite(it *Item) fit {
	// The answers for a transaction's scripts follow from their sources, which the node must have by then.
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
	p.hasTxn = p.hasTxn || it.Txn != nil
	p.Asks = p.Asks || it.Asks
	p.writtenBytes = max(p.writtenBytes, p.Bytes-before)
	for c := range it.Calls {
		p.loadsScripts = p.loadsScripts || c.Spec.Group == "scripting" && !c.Spec.RunsScript()
		if enlarges(c.Spec) {
			p.unseen = true
			p.writtenBytes = max(p.writtenBytes, unseenBytes)
		}
	}
	return fits
}

// enlarges reports whether a small, quick write can give a key a value of any size.
func enlarges(spec *command.Spec) bool {
	switch spec.Name {
	case "copy", "rename", "renamenx", "move", "swapdb", "setrange":
		return true
	}
	return false
}

// addUnit counts an item that enters the log, if there is room. There always is for the first.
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
		cost, ok := p.estimate(c)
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
	case p.unseen && it.Has(mayBeLong), !p.addUnit(it): // A logged read cannot be postponed if it is longer than foreseen.
		return later
	default:
		p.KeptBytes += bytes
	}
	p.ReadSteps += steps
	p.readBytes = readBytes
	return fits
}

func (p *planner) estimate(c *command.Call) (_ pipelined.Cost, ok bool) {
	if p.limits.Unmixed {
		return pipelined.Cost{Bytes: unseenBytes}, true
	}
	return p.node.Estimate(c)
}

// addPostponed adds a long read between writes. The entry only copies its keys, and it runs afterwards (docs/adr/0044).
func (p *planner) addPostponed(it *Item, cost pipelined.Cost) fit {
	p.postponedSteps += cost.Steps
	if it.Sharing != Beside || p.writes == 0 || !it.Spec.NamesAllKeys() || p.postponedSteps > postponedStepsMax {
		return never
	}
	return fits
}

func mayBeLong(spec *command.Spec) bool { return !spec.Is(command.Fast) }

// addTentative adds a script that has only read so far. It needs no estimate, because the log limits it.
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

// mayKeep reports whether the nodes have room for the reply to a read, in case a proxy asks for it.
func (p *planner) mayKeep(it *Item, bytes int) bool {
	return it.Number == 0 || bytes < link.ReplyBytesMax && p.KeptBytes+bytes <= p.limits.KeptBytesMax
}
