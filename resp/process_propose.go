package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/observe/stopwatch"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/checks"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// flight is the state of the step that the connection has proposed, from beginFlight to endFlight. A connection has at
// most one step in flight. This file uses these words, most of which package batch explains in full:
//
//   - An item is one command or one whole transaction. A step is a series of items that are proposed together.
//   - A unit is an item that goes into the log. The other items of the step stay on this node.
//   - A question is a call in a script that each node would answer differently, so the entry must carry the answer.
//   - A tentative script has only read in its earlier runs, and is logged only to keep its place in front of a write.
//   - The log stops a script if an answer is missing, or if a tentative script reads too much. Every node then rolls
//     the script back and skips the units behind it.
//   - The standalone port is the port at which the cluster looks like a single Redis. There, commands wait for the end
//     of an outage instead of failing at once.
//
// For example, the step "SET a 1, PING, GET a" goes through this file as follows:
//
//   - encode puts SET into the proposal as a unit. GET is attached as a read that only this node runs. PING needs
//     nothing, because its reply is known.
//   - awaitFlight submits the proposal. When the entry is committed, the goroutine that applies the log runs SET and
//     GET, and writes their replies into the connection's Writer.
//   - Before each of the two, that goroutine calls entryObserver.NextItem. The second call writes PONG, which thus
//     comes between the other two replies.
//   - endFlight removes the three items from the batch. Had the proposal failed, failItems would decide on their
//     replies.
type flight struct {
	// author signs each proposal of the connection, also one that is no step.
	author checks.Author
	items  []batch.Item
	// begun counts the items whose turn has come while the entry is applied. So items[begun-1] is the current item.
	begun int
	start time.Time
	mark  int // the offset in the Writer at which the step's replies begin
	// itemMark is the offset in the Writer at which the reply to the current item begins.
	itemMark int
	input    int64 // how many bytes the connection had received when the proposal was made
	// resume is the scope that the connection had before the step was proposed. A scope is the part of the connection's
	// state that can differ from item to item, such as the selected database. The connection switches to each item's
	// own scope while that item runs. Afterwards the connection returns to resume, for the commands that it reads next.
	resume scope
	// stopped is set if the log has stopped the current item, which is a script that must run again.
	stopped bool
	// lacking is the question whose missing answer has stopped the script. It is nil if the stopped script was
	// tentative.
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
	c.rescuePops()
}

func (c *conn) beginFlight(items int, start time.Time) {
	c.flight = flight{
		items: c.batch.Items()[:items], start: start, mark: c.w.Len(), input: c.sock.BytesIn.Load(), resume: c.scope(),
	}
	c.flight.itemMark = c.flight.mark
}

// encode fills the connection's proposal with the items in flight. If step.Asks is set, encode also collects the
// answers to the questions of the step's scripts. A follower must get those answers from the leader. If step.Asks is
// not set, encode neither waits nor fails.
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

// encodeUnit adds an item to the proposal as a unit. sheet collects the answers for scripts, and is nil if no script of
// the step needs any. following is the number of units behind this one, which the log must skip if it stops this unit's
// script.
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

// addPipelinedRead attaches a read to the proposal, behind the units that have been added so far. The read is not
// logged. This node runs it at that place while it applies the entry.
func (c *conn) addPipelinedRead(it *batch.Item) {
	r := &c.prop.Reads
	if len(r.Calls) == 0 {
		r.Options = c.readOptions(false)
		r.Options.Clock = 0 // These reads go by the time of their entry, not by this node's clock.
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

// trackRead reports a read to client tracking, if the read is to be tracked. CLIENT CACHING can decide that for each
// item separately, so the check is made at the item's turn.
func (c *conn) trackRead(call *command.Call) {
	if c.TracksReads() {
		c.Tracking.OnRead(call)
	}
}

// followEntry prepares the connection for the application of a step's entry. It must be called just before the step is
// submitted, and does four things:
//
//   - It adds up the size of the replies to a proxy's reads. Every node keeps those replies in case the proxy asks for
//     them again, so their size is limited.
//   - It counts a wait if memory is full and the write behind this step waits for the step to free some. Each such wait
//     costs a commit, so the waits are limited too.
//   - It lets quick calls share one measurement of their execution time.
//   - It installs the entryObserver, which is called before each item runs.
func (c *conn) followEntry(step batch.Step) {
	c.link.Keep(step.KeptBytes)
	if step.MakesRoom {
		c.batch.NoteWaitForRoom(c.flight.input)
	}
	c.groupQuickCalls(c.flight.items)
	c.w.Observer = entryObserver{c}
}

// groupQuickCalls lets the calls of the items share one measurement of their execution time, if all the calls are
// quick. For such calls, reading the clock for each would be a noticeable cost.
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

// entryObserver lets the connection act between the items of its proposal, while the entry is applied. It implements
// pipelined.Observer. Its method runs on the goroutine that applies the log, which owns the connection during that
// time.
type entryObserver struct{ *conn }

// NextItem is called before each unit and each attached read of the proposal. It ends the previous item, writes the
// replies of the next items if those replies are already known (batch.Answered), and prepares the connection for the
// item that is about to run.
func (c entryObserver) NextItem(entry pipelined.Entry) {
	// Client tracking remembers which keys a client has read, in order to tell the client when those keys change. For a
	// read that is a unit, the state machine reports the keys in an event, which it queues and delivers later. Whether
	// the keys are tracked depends on the connection's scope at the time of delivery, because CLIENT CACHING applies to
	// a single item. So the events of the previous item must be delivered now, before the connection switches to the
	// scope of the next item.
	if c.Tracking != nil {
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

// takeInvalidations writes the waiting pushes of a client that tracks keys, at the current place between two replies.
// It writes nothing while CLIENT REPLY suppresses the client's replies.
//
// An invalidation is the push that tells such a client to drop a key from its cache. As in Redis, the invalidation for
// a client's own write must follow the write's reply at once. Suppose that a caller sends SET k and PING, waits for
// both replies, and then reads k from its cache. If the invalidation came after PONG, the caller could find the old
// value. The PING may also be in the next batch, so takeInvalidations is called after the last item too.
func (c *conn) takeInvalidations() {
	if c.Tracking != nil && c.Reply == session.ReplyOn {
		c.takePushes(noLimit)
	}
}

// endItemInFlight completes the reply to the current item, after the state machine has run that item.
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

// noteUnanswered is the Writer's callback OnUnanswered. It is called while the entry is applied, in two cases:
//
//   - A script has asked a question, such as INFO, for which the entry has no answer (docs/adr/0048). The node then
//     remembers the question, so that future entries with this script carry the answer.
//   - The log has stopped a tentative script.
//
// stopped says that the script was rolled back and must run again, which noteUnanswered records in c.flight.
func (c *conn) noteUnanswered(script *command.Call, question [][]byte, stopped bool, _ int) {
	if stopped && c.flight.items[c.flight.begun-1].Kind == batch.Read {
		// The script is tentative, and runs as a read next. A read needs no answers in an entry, so the node need not
		// remember the script's question.
		c.flight.stopped = true
		return
	}
	c.srv.scripts.Learn(script, question)
	if stopped {
		c.flight.stopped = true
		// question can be kept without a copy, because a script makes new arguments for each command that it calls.
		c.flight.lacking = question
	}
}

// endFlight acts on the outcome of the connection's proposal, and writes the replies that are now known. Items that
// must still run stay in the batch for the next step, such as a stopped script or the reads of a refused proposal.
func (c *conn) endFlight() {
	f := &c.flight
	c.proposalOver()
	c.w.Observer = nil
	// endItemInFlight completes the reply of items[begun-1], which a transaction needs. But begun is still 0 if no
	// item has run, so count the first item as begun.
	f.begun = max(f.begun, 1)
	c.endItemInFlight()
	c.enter(f.resume)
	if c.prop.Outcome == command.Applied {
		c.completeApplied()
	} else {
		c.proof = reads.Proof{}
		c.dropReplies(f.mark)
		if c.adoptPause(c.prop) {
			for i := range f.items {
				f.items[i].Logged = false
			}
		} else {
			c.failItems(f.items)
		}
	}
	c.prop.Reset()
	f.items = nil
	c.answerReady(f.start)
}

// completeApplied finishes the items of a proposal that was applied, and removes them from the batch. If the log has
// stopped a script, the script and the items behind it stay.
func (c *conn) completeApplied() {
	f, p := &c.flight, c.prop
	c.LastIndex = p.Index
	c.SawLeader = c.SawLeader || f.items[0].Kind != batch.Relay && !p.Forwarded
	if hasLoggedForSure(f.items) {
		c.proof = reads.Proof{Input: f.input, Leading: !p.Forwarded, Holds: true}
		c.batch.EndDoubt()
	}
	// A single item may be a transaction with HELLO or CLIENT REPLY in it. Those commands do not run until the call of
	// c.complete below, and change how pushes are encoded or whether they are sent. So the pushes of a single item are
	// taken after that call.
	if len(f.items) > 1 {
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

// hasLoggedForSure reports whether the applied items have certainly gone through the log. That is not certain if all
// units are messages, such as PUBLISH, because messages may be delivered without an entry.
//
// The caller needs to know, because an applied entry can serve as a confirmation of reads. Once the node has applied
// the entry, its state has every write that was committed before the proposal. So the reads that had arrived before the
// proposal need no confirmation of their own. A message without an entry proves nothing of the kind.
func hasLoggedForSure(items []batch.Item) bool {
	for i := range items {
		if items[i].Logged && !items[i].Spec.Is(command.PubSub) {
			return true
		}
	}
	return false
}

// retryStopped prepares items for another attempt. The first item is a script that the log has stopped, and the others
// were skipped because of that. A tentative script will run as a read. Any other script is proposed again, with the
// answer that was missing.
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

// errReadInDoubt is the reply to a read that was in front of all writes of a proposal whose outcome is unknown. An
// example is GET a in "GET a, INCR a". The node cannot run the GET afterwards: the INCR may have been applied, and the
// GET must not see a write that was sent after it.
//
// The error has the code UNKNOWN, and not a code such as CLUSTERDOWN that a failed read usually gets. Some libraries
// send a whole pipeline again if its first reply is CLUSTERDOWN, and the INCR could then be applied twice.
const errReadInDoubt = "UNKNOWN the read was not served, and the writes that were sent with it may or may not have been applied"

// failItems decides what becomes of the items of a proposal that was refused, or whose outcome is unknown.
//
//   - An item whose reply was known beforehand (batch.Answered) keeps that reply.
//   - A write fails with the proposal's error. But if a full disk has refused the proposal, only the writes that may
//     need room on the disk fail (diskCulprit picks them), and the other writes are proposed again. If diskCulprit
//     finds no command that may need room, all writes of the proposal fail.
//   - After a refusal, a read is usually served outside the log, because none of the writes has happened.
//   - After an unknown outcome, a read fails, because it might see a write that was sent after it.
func (c *conn) failItems(items []batch.Item) {
	p := c.prop
	text, unknown := writes.OutcomeText(p.Outcome, p.Err), p.Outcome == command.Unknown
	diskFull := isDiskRefusal(p)
	// On the standalone port, a refusal because of the cluster's state comes only after a long wait for the cluster.
	// The reads would wait as long again, so they fail too.
	servesReads := !unknown && (diskFull || !c.Standalone() || !outage.Passing(p))
	culprit := anyCommand
	if diskFull {
		culprit = diskCulprit(items)
		// On the standalone port, package outage usually retries a proposal for a while if the disk is full. This
		// proposal has been refused for good, and the writes that are proposed again should not start another wait.
		// c.outage.Word is called only for its side effect: once it has seen the error for a full disk, each further
		// proposal of this pipeline gets a single attempt.
		c.outage.Word(text)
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

// redirectFailed returns the error reply for a write that has failed with text. If the client should try another node,
// the reply is a redirection instead.
func (c *conn) redirectFailed(it *batch.Item, text string) string {
	if it.Txn != nil {
		return c.srv.router.RedirectExec(&c.Session, text, it.Txn.FSM)
	}
	return c.srv.router.RedirectRefused(&c.Session, text, it.Spec, it.Args)
}

// propose submits a proposal of this client. The caller can always wait for p.Done afterwards. If prepare returns
// false, another part has taken the proposal over, and signals p.Done when it has refused or completed the proposal.
func (c *conn) propose(p *command.Proposal) {
	if c.prepare(p) {
		c.srv.hangups.Propose(p)
	}
}

// prepare sets whether the proposal may be forwarded to the leader if this node does not lead. Forwarding is allowed
// for a client of the standalone port. For other clients it is allowed if followers are configured to forward writes
// and the node is not in cluster mode. Just after this node has handed its leadership over, forwarding is allowed for
// every client.
//
// prepare returns false if the caller must not submit the proposal. On the standalone port, package outage may refuse
// the proposal or submit it itself. On any port, holdForLogin may do so.
func (c *conn) prepare(p *command.Proposal) bool {
	p.Forward, p.ForwardAfterTransfer = c.roles().Forwards(), true
	c.flight.author.Sign(p, c.srv.users, &c.Session, c.flight.items)
	return c.outage.Prepare(p, c.batch.LookedAt()) && !c.holdForLogin(p)
}

// argsForLog returns the arguments with which a call of this client is logged. They include the client's user if the
// state machine has to check permissions, as it does for a script.
func (c *conn) argsForLog(spec *command.Spec, args [][]byte) [][]byte {
	return c.srv.users.ArgsForLog(&c.Session, spec, args)
}
