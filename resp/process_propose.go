package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/observe/stopwatch"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// flight is the step whose proposal is under way.
type flight struct {
	items []batch.Item
	// begun counts the items that have had their turn in the entry.
	begun int
	start time.Time
	mark  int // offset of the first reply in the Writer
	// itemMark is the offset of the reply to the last item that has begun.
	itemMark int
	input    int64 // how much of it had arrived when the proposal was made
	// resume is the scope of the next command to be admitted.
	resume scope
	// stopped is set if the last item that has begun is a script that must run again. lacking is its question, if any.
	stopped bool
	lacking [][]byte
}

// runProposal proposes a step, and waits for the outcome.
func (c *conn) runProposal(step batch.Step) {
	c.beginFlight(step.Items, time.Now())
	if !step.Asks {
		_ = c.encode(step)
	} else if err := c.askLeader(func() error { return c.encode(step) }); err != nil {
		c.prop.Outcome, c.prop.Err = command.Refused, err
		c.endFlight()
		return
	}
	c.awaitFlight(step)
}

// awaitFlight submits a step that has been encoded, and waits for the outcome.
func (c *conn) awaitFlight(step batch.Step) {
	switch {
	case !c.awaitWindow():
		<-c.prop.Done
	case step.Kind == batch.Relay:
		c.relay()
	default:
		c.followEntry(step)
		c.propose(c.prop)
		<-c.prop.Done
	}
	c.endFlight()
}

func (c *conn) beginFlight(items int, start time.Time) {
	c.flight = flight{
		items: c.batch.Items()[:items], start: start, mark: c.w.Len(), input: c.sock.BytesIn.Load(), resume: c.scope(),
	}
	c.flight.itemMark = c.flight.mark
}

// encode fills the connection's proposal with the items in flight. It waits or fails only if the step asks.
func (c *conn) encode(step batch.Step) error {
	defer c.enter(c.flight.resume)
	c.prop.Reset()
	var sheet *scripts.Sheet
	if step.Asks {
		sheet = c.srv.scripts.NewSheet(&c.Session)
	}
	for i := range c.flight.items {
		switch it := &c.flight.items[i]; {
		case it.IsUnit():
			c.enter(scopeOf(it))
			if err := c.encodeUnit(it, sheet, step.Units-c.prop.Units-1); err != nil {
				return err
			}
		case it.Kind == batch.Read:
			c.addPipelinedRead(it)
		}
	}
	c.prop.Reads.Steps = step.ReadSteps
	return nil
}

// encodeUnit adds an item to the proposal. sheet is nil if no script gets answers, and following is the number of units
// behind this one.
func (c *conn) encodeUnit(it *batch.Item, sheet *scripts.Sheet, following int) (err error) {
	it.Logged = true
	if it.Number != 0 {
		c.link.Stamp(c.prop, it.Number, c.srv.router.ProxyRules(&c.Session))
	}
	if t := it.Txn; t != nil {
		calls := c.srv.users.TxnForLog(&c.Session, t.Calls)
		if it.Asks {
			calls, err = sheet.Txn(t.Calls)
		}
		c.prop.AddTxn(t.Watches, calls)
		return err
	}
	args := c.argsForLog(it.Spec, it.Args)
	switch {
	case !it.RunsScript():
	case it.Kind == batch.Read:
		answers := command.Answers{Tentative: true, Retry: true, Following: following}
		args = command.WithAnswers(answers.Encode(), args)
	case sheet != nil:
		args, err = sheet.Call(it.Spec, it.Args, c.batch.Lacked(it), following)
	}
	c.prop.AddCall(it.DB, args)
	return err
}

func (c *conn) addPipelinedRead(it *batch.Item) {
	r := &c.prop.Reads
	if len(r.Calls) == 0 {
		r.Options = c.readOptions(false)
		r.Options.Clock = 0 // They use log time.
		r.Options.EstimatedLogTime = 0
		if c.Tracking != nil {
			r.Options.OnRead = c.trackRead
		}
	}
	c.prop.AddRead(it.Call)
	if it.Txn != nil {
		r.Calls[len(r.Calls)-1].Txn = it.Txn.Calls
	}
}

// trackRead reports a read to client tracking if its own item asks for that.
func (c *conn) trackRead(call *command.Call) {
	if c.TracksReads() {
		c.Tracking.OnRead(call)
	}
}

// followEntry is called just before a step is submitted.
func (c *conn) followEntry(step batch.Step) {
	c.link.Keep(step.KeptBytes)
	if step.MakesRoom {
		c.batch.NoteWaitForRoom(c.flight.input)
	}
	c.groupQuickCalls(c.flight.items)
	c.w.Observer = entryObserver{c}
}

// groupQuickCalls has items timed as a whole if all of them are quick.
func (c *conn) groupQuickCalls(items []batch.Item) {
	calls := 0
	for i := range items {
		if it := &items[i]; it.Kind != batch.Answered {
			if !stopwatch.Quick(it.Spec, it.Args) {
				return
			}
			calls++
		}
	}
	c.w.Stopwatch.Group(calls)
}

// entryObserver gives the items in flight their turns, on the goroutine that applies the log.
type entryObserver struct{ *conn }

func (c entryObserver) NextItem(entry pipelined.Entry) {
	if c.Tracking != nil { // Whether a logged read is tracked depends on the item that has made it.
		entry.DeliverEvents()
	}
	f := &c.flight
	c.endItemInFlight()
	if len(f.items) > 1 {
		c.takeInvalidations()
	}
	for ; f.items[f.begun].Kind == batch.Answered; f.begun++ {
		c.writeAnswer(&f.items[f.begun], entry.Micros())
	}
	it := &f.items[f.begun]
	f.begun++
	f.itemMark = c.w.Len()
	c.monitorUpToScript(f.items[:f.begun])
	c.enter(scopeOf(it))
	if it.Txn != nil {
		c.Executing = true
		c.beginTxnReply(it.Txn)
	}
}

// takeInvalidations puts the waiting pushes between two replies. As in Redis, the invalidation for a client's own write
// follows the write's reply at once. Behind a later reply, the invalidation could reach the library after the caller
// has read its cache. That later reply may belong to the next batch.
func (c *conn) takeInvalidations() {
	if c.Tracking != nil && c.Reply == session.ReplyOn {
		c.takePushes(noLimit)
	}
}

func (c *conn) endItemInFlight() {
	f := &c.flight
	if f.begun == 0 {
		return
	}
	switch it := &f.items[f.begun-1]; {
	case it.Txn != nil:
		c.Executing = false
		c.endTxnReply(it.Txn)
	case it.StandsIn:
		c.restoreRefusal(it, f.itemMark)
	}
}

// noteUnanswered is wire.Writer.OnUnanswered (docs/adr/0048).
func (c *conn) noteUnanswered(script *command.Call, question [][]byte, stopped bool, ended int) {
	if stopped && c.flight.begun == 0 { // The backend announces no items, so each is one call (batch.Limits.Unmixed).
		c.flight.begun = ended + 1
	}
	if stopped && c.flight.items[c.flight.begun-1].Kind == batch.Read {
		c.flight.stopped = true // It is tentative, and its run as a read will show what it needs.
		return
	}
	c.srv.scripts.Learn(script, question)
	if stopped {
		c.flight.stopped = true
		c.flight.lacking = question // A script's arguments for a command are copies that nothing reuses.
	}
}

// endFlight acts on the outcome of the connection's proposal. Some of its items may stay in the batch.
func (c *conn) endFlight() {
	f := &c.flight
	c.proposalOver()
	c.w.Observer = nil
	f.begun = max(f.begun, 1) // See batch.Limits.Unmixed.
	c.endItemInFlight()
	c.enter(f.resume)
	if c.prop.Outcome == command.Applied {
		c.completeApplied()
	} else {
		c.proof = reads.Proof{}
		c.dropReplies(f.mark)
		c.failItems(f.items)
	}
	c.prop.Reset()
	f.items = nil
	c.answerReady(f.start)
}

func (c *conn) completeApplied() {
	f, p := &c.flight, c.prop
	c.LastIndex = p.Index
	c.SawLeader = c.SawLeader || f.items[0].Kind != batch.Relay && !p.Forwarded
	if hasLoggedForSure(f.items) {
		c.proof = reads.Proof{Input: f.input, Leading: !p.Forwarded, Holds: true}
		c.batch.EndDoubt()
	}
	if len(f.items) > 1 { // A single item may be a transaction that has yet to change the protocol, or to mute its reply.
		c.takeInvalidations()
	}
	done := f.items
	if f.stopped {
		done = f.items[:f.begun-1]
	}
	for i := f.begun; i < len(done); i++ {
		if done[i].Kind == batch.Answered {
			c.writeAnswer(&done[i], 0)
		}
	}
	c.runPostponedReads()
	c.noteRoomOnDisk(done)
	c.complete(done, f.start, f.mark)
	c.takeInvalidations()
	if f.stopped {
		c.retryStopped(f.items[len(done):])
	}
}

// hasLoggedForSure is false for a proposal of nothing but messages, which may have bypassed the log.
func hasLoggedForSure(items []batch.Item) bool {
	for i := range items {
		if items[i].Logged && !items[i].Spec.Is(command.PubSub) {
			return true
		}
	}
	return false
}

// retryStopped prepares the next step for a script that the log has stopped, and for the items that it has skipped.
func (c *conn) retryStopped(items []batch.Item) {
	for i := range items {
		items[i].Logged = false
	}
	if script := &items[0]; script.Kind == batch.Read {
		script.Sharing = batch.Apart
	} else {
		script.Asks = true
	}
	c.batch.NoteStop(c.flight.lacking)
}

// errReadInDoubt answers a read in front of a write of unknown outcome. It cannot run any more, because it might see
// that write. With any other code, libraries would send the whole pipeline again.
const errReadInDoubt = "UNKNOWN the read was not served, and the writes that were sent with it may or may not have been applied"

// failItems decides about the items of a proposal that was not applied.
func (c *conn) failItems(items []batch.Item) {
	p := c.prop
	text, unknown := writes.OutcomeText(p.Outcome, p.Err), p.Outcome == command.Unknown
	diskFull := isDiskRefusal(p)
	// The standalone port has waited for the cluster already, and the reads would wait as long again.
	servesReads := !unknown && (diskFull || !c.Standalone() || !outage.Passing(p))
	culprit := anyCommand
	if diskFull {
		culprit = diskCulprit(items)
		c.outage.Word(text) // The others get a single attempt.
		items = c.keepPositions(items, culprit, text)
	}
	behindWrite := false
	for i := range items {
		it := &items[i]
		it.Logged = it.Logged && unknown
		switch {
		case it.Kind == batch.Answered:
		case it.Kind != batch.Read, it.Logged:
			behindWrite = true
			if it.Has(culprit) {
				it.Fail(c.redirectFailed(it, text))
			}
		case servesReads:
			it.Sharing = batch.Apart
		case unknown && !behindWrite:
			it.Fail(errReadInDoubt)
		default:
			it.Fail(reads.ErrorText(p.Err))
		}
	}
}

// redirectFailed returns the error for a write, which may send its client to another node.
func (c *conn) redirectFailed(it *batch.Item, text string) string {
	if it.Txn != nil {
		return c.srv.router.RedirectExec(&c.Session, text, it.Txn.FSM)
	}
	return c.srv.router.RedirectRefused(&c.Session, text, it.Spec, it.Args)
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
	return c.outage.Prepare(p, c.batch.LookedAt())
}

// argsForLog returns the arguments that the log gets for a call of this client.
func (c *conn) argsForLog(spec *command.Spec, args [][]byte) [][]byte {
	return c.srv.users.ArgsForLog(&c.Session, spec, args)
}
