package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/commands/servercmd"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
)

// A batch is answered in steps, each of which is one proposal or one confirmed read (docs/adr/0086).

// add appends a command to the batch.
func (c *conn) add(kind batch.Kind, spec *command.Spec, args [][]byte) *batch.Item {
	it := c.batch.Add(kind, command.Call{Spec: spec, Args: args, DB: c.DB})
	it.Caching = c.Caching
	return it
}

// holdReply takes back the reply from mark on, which must wait for those of the batch. It returns its item, or nil if
// the batch is empty.
func (c *conn) holdReply(mark int) *batch.Item {
	if c.batch.Empty() {
		c.dropMuted(mark)
		return nil
	}
	it := c.add(batch.Answered, nil, nil)
	switch reply := c.w.Bytes()[mark:]; string(reply) { // The usual ones need no copy.
	case okReply:
		it.Text = okReply
	case queuedReply:
		it.Text = queuedReply
	default:
		it.Text = string(reply)
	}
	c.dropReplies(mark)
	return it
}

const okReply, queuedReply = "+OK\r\n", "+QUEUED\r\n"

// writeAnswer writes a reply that was held. TIME must lie between the times of the commands around it, so it gets that
// of their entry, or the present one if micros is 0.
func (c *conn) writeAnswer(it *batch.Item, micros int64) {
	switch {
	case it.Spec == nil || it.Spec.Name != "time":
		c.w.Raw([]byte(it.Text))
	case micros == 0:
		servercmd.WriteTime(c.w, c.srv.backend.Time())
	default:
		servercmd.WriteTime(c.w, time.UnixMicro(micros))
	}
}

// scope is the part of the session that can differ between the items of a batch.
type scope struct {
	db                 int
	caching, cachesAll bool
}

func scopeOf(it *batch.Item) scope { return scope{it.DB, it.Caching, it.Txn != nil && it.Txn.Tracks} }

func (c *conn) scope() scope  { return scope{c.DB, c.Caching, c.CachesAll} }
func (c *conn) enter(s scope) { c.DB, c.Caching, c.CachesAll = s.db, s.caching, s.cachesAll }

// flush executes the batch and writes its replies. It drops what is left of it if the connection is to end.
func (c *conn) flush() {
	for !c.batch.Empty() {
		c.sendEarly()
		switch step, _ := c.nextStep(stepNode{c}); {
		case step.Kind == batch.Read:
			c.runReads(step.Items)
		case c.serveNoOps(step):
		case c.mayPropose(step):
			c.runProposal(step)
		default:
			c.Quit = true
		}
		if c.Quit {
			c.batch.Drop(c.batch.Len())
		}
	}
}

// mayPropose waits for the end of a pause that has begun since a step was admitted. It returns false if the client was
// killed meanwhile.
func (c *conn) mayPropose(step batch.Step) bool {
	if c.batch.Begun() && (c.Quit || c.Shared.Killed.Load()) {
		return false
	}
	held := func(it batch.Item) bool { return it.IsUnit() && !pauseExempt[it.Spec.Name] }
	if !c.srv.pauses.Active() || !slices.ContainsFunc(c.batch.Items()[:step.Items], held) {
		return true
	}
	return c.send() && c.srv.pauses.WaitWrites(c.Ctx)
}

// pauseExempt are logged commands that CLIENT PAUSE WRITE lets through, because Redis does not replicate them.
var pauseExempt = map[string]bool{"script|load": true, "script|flush": true}

func (c *conn) nextStep(node batch.Node) (_ batch.Step, ok bool) {
	return c.batch.NextStep(node, batch.Limits{
		EntryBytesMax: c.srv.limits.EntryBytesMax, KeptBytesMax: int(c.srv.memory.KeptReadBytesMax.Load()) - c.link.Kept(),
		MoreNumbered: c.link.Active(), MemoryFull: c.batch.Len() > 1 && c.srv.memoryIsFull(), Input: c.sock.BytesIn.Load(),
	})
}

// stepNode implements batch.Node. loopStepNode does so for an event loop, which must not wait for the state machine.
type (
	stepNode     struct{ *conn }
	loopStepNode struct{ stepNode }
)

func (c stepNode) Estimate(call *command.Call) (pipelined.Cost, bool) {
	return c.srv.backend.EstimateRead(call, false)
}
func (c loopStepNode) Estimate(call *command.Call) (pipelined.Cost, bool) {
	return c.srv.backend.EstimateRead(call, true)
}

func (c stepNode) FeedsAdmit(earlier int, call *command.Call) bool {
	return c.srv.backend.FeedsAdmitToBatch(earlier, *call)
}

func (c stepNode) MayLog(read *batch.Item) bool {
	return !c.link.BehindGap(read.Number) && !c.srv.pauses.Active() && c.roles().CheckWrite() == ""
}

// complete removes the first items, whose replies have been written from mark on.
func (c *conn) complete(items []batch.Item, start time.Time, mark int) {
	for i := range items {
		if !items[i].Logged {
			c.link.NoteGap(items[i].Number)
		}
	}
	c.renewReplyDeadline()
	c.record(items, time.Since(start))
	c.noteLeaderMemory(items)
	c.dropMuted(mark)
	c.batch.Drop(len(items))
	clear(c.run.calls) // They would keep the read buffer alive.
	c.run.calls = c.run.calls[:0]
}

// answerReady answers the first items for as long as they need no step. It must follow each step, and never waits.
func (c *conn) answerReady(start time.Time) {
	for !c.batch.Empty() {
		it, mark := c.batch.Head(), c.w.Len()
		switch {
		case it.Kind == batch.Answered:
			c.writeAnswer(it, 0)
		case it.Kind == batch.Failed:
			c.writeFailure(it, it.Text)
		case c.link.SkipsAtLast(it.Number, it.Kind != batch.Read):
			c.writeSkipped(it.Number)
			c.batch.Drop(1)
			continue
		default:
			return
		}
		c.complete(c.batch.Items()[:1], start, mark)
	}
}

// writeFailure writes the error of an item that the cluster has failed.
func (c *conn) writeFailure(it *batch.Item, text string) {
	if it.Txn != nil {
		it.Txn.Results = batch.Span{}
	}
	c.w.Error(c.outage.Word(text))
	c.w.EndCall()
}

// dropReplies discards the replies from mark on, and their statistics, after an attempt that does not count.
func (c *conn) dropReplies(mark int) {
	c.w.Truncate(mark)
	c.results = c.w.TakeCalls(c.results[:0])
	c.w.DropScriptCalls()
}
