package resp

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/ability"
	"github.com/redoubtdb/redoubt/resp/internal/audit"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/internal/stopwatch"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// batchWrite adds a write to the current batch.
func (c *conn) batchWrite(spec *command.Spec, args [][]byte) {
	if len(c.reads) > 0 {
		c.flushReads()
	}
	if !pauseExempt[spec.Name] && !c.awaitUnpause(spec, false) {
		c.Quit = true // The client was killed, so nothing more is executed.
		return
	}
	size := writes.CallBytes(args)
	if text := c.srv.checkSize(spec, size); text != "" {
		c.rejectCommand(spec, args, text)
		return
	}
	if !c.fitsInBatch(spec, args, size) {
		c.flushWrites()
	}
	c.addWrite(spec, args)
}

// fitsInBatch reports whether a call of that size still fits into the current batch.
func (c *conn) fitsInBatch(spec *command.Spec, args [][]byte, size int) bool {
	if c.prop.Units == 0 {
		return true
	}
	if len(c.prop.Body)+size > min(batchBytesTarget, c.srv.limits.EntryBytesMax) || len(c.pending) >= batchCallsMax {
		return false
	}
	feeds, paces := c.srv.backend.(ability.FeedPacer)
	return !paces || feeds.FeedsAdmitToBatch(c.prop.Units, command.Call{Spec: spec, Args: args, DB: c.DB})
}

func (c *conn) addWrite(spec *command.Spec, args [][]byte) {
	number := c.link.Take()
	c.addUnit(number, c.argsForLog(spec, args))
	c.pending = append(c.pending, pendingCall{spec: spec, args: args, units: 1, number: number})
	if c.asking.next && spec.RunsScript() {
		c.prop.Asks = true
	}
}

// checkSize returns the error for a write that is too large, or "". spec is its command, or the latest of a
// transaction.
func (s *Server) checkSize(spec *command.Spec, size int) string {
	if spec.Name == "publish" && s.backend.Slots() != nil {
		return s.limits.CheckEntry(size) // Other shards get a message in one entry.
	}
	return s.limits.Check(size)
}

// batchRead adds a read to the current batch.
func (c *conn) batchRead(spec *command.Spec, args [][]byte) {
	if c.prop.Units > 0 {
		if c.canPipelineRead(spec) {
			c.addPipelinedRead(spec, args)
			return
		}
		c.flushWrites()
	}
	if !c.awaitUnpause(spec, true) {
		c.Quit = true
		return
	}
	if len(c.reads) >= batchCallsMax {
		c.flushReads()
	}
	c.addRead(spec, args)
}

// canPipelineRead reports whether a read may join the batched writes and run when their entry is applied. Otherwise a
// pipeline that alternates reads and writes would wait for one commit per write. All replies of a batch are in memory
// at once, so few reads may join until their replies have proved to be small. A long read is postponed with a copy
// of its keys, so reads that would need a copy of everything do not join.
func (c *conn) canPipelineRead(spec *command.Spec) bool {
	return len(c.prop.Reads.Calls) < c.run.pipelinedMax && len(c.pending) < batchCallsMax &&
		c.Tracking == nil && !c.relaying && (spec.Is(command.Fast) || spec.NamesAllKeys()) &&
		!spec.Is(command.Blocking) && !c.srv.pauses.Active()
}

// pipelinedReadsLimit is roughly how many pipelined commands Redis executes before it sends replies.
const pipelinedReadsLimit = 512

func (c *conn) addPipelinedRead(spec *command.Spec, args [][]byte) {
	if len(c.prop.Reads.Calls) == 0 {
		c.prop.Reads.Options = c.readOptions(false)
		c.prop.Reads.Options.Clock = 0 // log time
	}
	c.prop.AddRead(command.Call{Spec: spec, Args: args, DB: c.DB})
	c.pending = append(c.pending, pendingCall{spec: spec, args: args, read: true})
}

// tunePipelinedReads adjusts run.pipelinedMax to the size of the last batch's replies.
func (c *conn) tunePipelinedReads(bytes int) {
	switch reads := len(c.prop.Reads.Calls); {
	case reads == 0:
	case bytes/reads > batchBytesTarget/readRunMax:
		c.run.pipelinedMax = 1
	default:
		c.run.pipelinedMax = min(2*c.run.pipelinedMax, pipelinedReadsLimit)
	}
}

func (c *conn) addRead(spec *command.Spec, args [][]byte) {
	c.reads = append(c.reads, command.Call{Spec: spec, Args: args, DB: c.DB})
}

// flush executes the current batch and writes its replies.
func (c *conn) flush() {
	if c.prop.Units > 0 {
		c.flushWrites()
	}
	if len(c.reads) > 0 {
		c.flushReads()
	}
}

// flushWrites proposes the batched writes and waits for the outcome.
func (c *conn) flushWrites() {
	if c.prop.Asks {
		c.flushAsking()
		return
	}
	start, mark := time.Now(), c.w.Len()
	switch {
	case !c.awaitWindow():
		<-c.prop.Done
	case c.relaying:
		c.relay()
	default:
		c.monitorScripts()
		c.propose(c.prop)
		<-c.prop.Done
	}
	c.endWrites(start, mark)
}

// endWrites completes the batch once its proposal has finished. mark is the offset of its first reply.
func (c *conn) endWrites(start time.Time, mark int) {
	c.proposalOver()
	if c.prop.Outcome == command.Applied {
		c.runPostponedReads()
		c.LastIndex, c.SawLeader = c.prop.Index, c.SawLeader || !c.relaying && !c.prop.Forwarded
		c.tunePipelinedReads(c.w.Len() - mark)
	} else {
		c.dropReplies(mark)
		text := writes.OutcomeText(c.prop.Outcome, c.prop.Err)
		for i := range c.pending {
			if c.pending[i].read {
				c.w.Error(c.outage.Word(reads.ErrorText(c.prop.Err)))
			}
			if c.pending[i].units > 0 {
				refusal := c.srv.router.RedirectRefused(&c.Session, text, c.pending[i].spec, c.pending[i].args)
				c.w.Error(c.outage.Word(refusal))
			}
			c.w.EndCall()
		}
	}
	c.recordCalls(time.Since(start))
	c.dropMuted(mark)
	c.clearPending()
	c.prop.Reset()
	c.relaying = false
}

// dropReplies discards the replies from mark on, and their statistics, after an attempt that does not count.
func (c *conn) dropReplies(mark int) {
	c.w.Truncate(mark)
	c.results = c.w.TakeCalls(c.results[:0])
	c.w.DropScriptCalls()
}

const (
	batchBytesTarget = 256 << 10 // size at which a batch is proposed, or replies are sent
	batchCallsMax    = 4096      // most calls in one batch
)

// A follower accepts PUBLISH, as a Redis replica does. The message must reach the clients of all nodes, so it is
// relayed to the leader and goes through the log.

// forwardNow has the leader log one call, and writes its reply. It leaves the current batch alone.
func (c *conn) forwardNow(args [][]byte) {
	w := wire.NewWriter()
	w.SetProtocol(c.w.Protocol())
	p := command.NewProposal(w)
	p.AddCall(c.DB, args)
	p.Forward = true
	c.srv.backend.Propose(p)
	<-p.Done
	if p.Outcome != command.Applied {
		c.w.Error(c.roles().ExplainRefusal(role.Refusal(&c.Session, writes.OutcomeText(p.Outcome, p.Err))))
		return
	}
	c.LastIndex = p.Index
	c.w.Notes().Logged(audit.PositionOf(p, 1))
	wire.Replay(w.Bytes(), c.w)
}

// batchRelayed adds a message to a batch for the leader.
func (c *conn) batchRelayed(spec *command.Spec, args [][]byte) {
	if !c.relaying {
		c.flush()
	}
	c.batchWrite(spec, args)
	c.relaying = c.prop.Units > 0
}

// relay sends the batched messages to the leader, and writes their replies if they were applied.
func (c *conn) relay() {
	c.relayProposal(c.prop)
	if c.prop.Outcome != command.Applied {
		return
	}
	if c.Reply == session.ReplyOn {
		c.takePushes(noLimit) // The client's own messages precede the replies.
	}
	for i := range c.pending {
		c.replyRelayed(c.pending[i].spec, c.pending[i].args)
		c.w.EndCall()
	}
}

// relayProposal relays a proposal and waits for its outcome.
func (c *conn) relayProposal(p *command.Proposal) {
	ctx, cancel := context.WithTimeout(c.Ctx, c.srv.cfg.Duration("write-timeout-ms"))
	defer cancel()
	p.Reply = command.Discard
	c.srv.backend.Relay(ctx, p)
	<-p.Done
	p.Reply = c.w
}

// publishInExec relays a PUBLISH of a transaction that this node has executed as a read.
func (c *conn) publishInExec(spec *command.Spec, args [][]byte) {
	p := command.NewProposal(command.Discard)
	p.AddCall(c.DB, args)
	c.relayProposal(p)
	if p.Outcome != command.Applied {
		c.w.Error(c.roles().ExplainRefusal(role.Refusal(&c.Session, writes.OutcomeText(p.Outcome, p.Err))))
		return
	}
	c.replyRelayed(spec, args)
}

// replyRelayed replies to a relayed message whose entry was applied. The state machine's own reply is not available.
func (c *conn) replyRelayed(spec *command.Spec, args [][]byte) {
	if c.slotHasLeft(spec, args) {
		c.w.Error(errSlotLeft)
		return
	}
	c.w.Int(int64(c.srv.events.Hub.Count(spec, string(args[1]))))
}

// propose submits writes of this client.
func (c *conn) propose(p *command.Proposal) {
	if c.prepare(p) {
		c.srv.hangups.Propose(p)
	}
}

// prepare says when a proposal may go to another leader: it always may just after a leadership transfer. It returns
// false if it has refused the proposal.
func (c *conn) prepare(p *command.Proposal) bool {
	p.Forward, p.ForwardAfterTransfer = c.roles().Forwards(), true
	if p == c.prop {
		c.groupQuickWrites()
	}
	return c.outage.Prepare(p)
}

// groupQuickWrites has the batch timed as a whole if all its calls are quick.
func (c *conn) groupQuickWrites() {
	for i := range c.pending {
		if !stopwatch.Quick(c.pending[i].spec, c.pending[i].args) {
			return
		}
	}
	c.w.Stopwatch.Group(len(c.pending))
}

// argsForLog returns the arguments that the log gets for a call of this client.
func (c *conn) argsForLog(spec *command.Spec, args [][]byte) [][]byte {
	return c.srv.users.ArgsForLog(&c.Session, spec, args)
}

// pauseExempt are logged commands that CLIENT PAUSE WRITE lets through, because Redis does not replicate them.
var pauseExempt = map[string]bool{"script|load": true, "script|flush": true}

// relayed reports whether a node that accepts no writes relays this command to the leader.
func relayed(spec *command.Spec) bool { return spec.MayLog() && spec.Is(command.PubSub) }
