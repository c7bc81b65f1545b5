package resp

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func (c *conn) newRequest(args [][]byte) request {
	return request{spec: c.lookupCommand(args), args: args}
}

// admit checks a command, and adds it to the batch. It never waits, so event loops and goroutines both use it. If it
// returns false, nothing has become of the command, and it needs processCommand.
func (c *conn) admit(r *request) (admitted bool) {
	if linkcmd.Is(r.spec) {
		return c.tryLink(r.spec, r.args)
	}
	if c.batch.Empty() { // One clock reading is enough for a batch.
		c.Shared.LastUsed.Store(c.srv.now().UnixNano())
	}
	c.classify(r, c.checkCommand(r.spec, r.args))
	switch {
	case r.act == actRefuse, c.mustWait(r):
		return false
	case !actions[r.act].alone:
		c.carryOut(r)
	case r.spec.Name != "auth" || !c.tryLogin(r):
		return false
	}
	c.link.Advance(r.spec)
	c.afterCommand(r.spec)
	return true
}

// mustWait reports whether the state of the connection or the node keeps a command from joining the batch at once.
func (c *conn) mustWait(r *request) bool {
	return c.batch.Full() || c.w.Len() >= replyBytesTarget || c.Reply != session.ReplyOn || c.route.Throttled ||
		c.srv.pauses.Active() || c.auditsAtOnce(r)
}

// auditsAtOnce reports whether a command may get its line in the audit trail when it is admitted, because it is
// refused. That line must follow those of the batch.
func (c *conn) auditsAtOnce(r *request) bool {
	switch {
	case r.act != actRefuse && (r.act != actQueue || !c.Txn.Dirty):
		return false
	case r.spec == nil:
		return c.srv.renames != nil
	}
	return audit.Concerns(r.spec) || r.spec.Name == "exec"
}

// processCommand admits a command, and waits for whatever that takes. It returns false if the connection must be
// closed.
func (c *conn) processCommand(args [][]byte) bool {
	if c.Shared.Killed.Load() {
		return false // The command was read just as the client was killed.
	}
	switch r := c.newRequest(args); {
	case r.spec == nil && isHTTP(args[0]):
		c.srv.log.Warn("closing a client that sent HTTP to the RESP port", "client", c.Addr)
		return false
	case c.admit(&r):
	case linkcmd.Is(r.spec):
		c.awaitLink(&r)
	case !c.clearWay(&r):
		return false
	default:
		c.carryOutInTurn(&r)
	}
	return c.open()
}

func (c *conn) open() bool { return !c.Quit && !c.Shared.Killed.Load() }

// clearWay waits for what has kept admit from taking a command, and classifies it anew. It returns false if the
// connection must be closed without a reply.
func (c *conn) clearWay(r *request) (open bool) {
	if c.Reply == session.ReplySkipNext {
		c.Reply = session.ReplySkip
	}
	refusal := ""
	if r.act == actRefuse {
		refusal = r.refusal
	}
	if refusal != "" && !isLasting(refusal) && !c.refusesAtOnce(refusal) || c.route.Throttled && refusal == "" {
		if refusal, open = c.awaitChecks(r.spec, r.args, refusal); !open {
			return false
		}
		c.classify(r, refusal)
	}
	if !c.batch.Empty() && (actions[r.act].alone || c.batch.Full() || c.auditsAtOnce(r)) {
		c.flush()
		if c.Quit {
			return false
		}
		c.classify(r, refusal)
	}
	return c.awaitPauseOf(r)
}

// isLasting reports whether a refusal is about the command, and not about the state of the cluster.
func isLasting(refusal string) bool {
	code := wire.ErrorCode(refusal)
	return code == "ERR" || code == "NOPERM"
}

// awaitPauseOf waits while CLIENT PAUSE applies to a command. The actions that it leaves out do that themselves.
func (c *conn) awaitPauseOf(r *request) (open bool) {
	switch r.act {
	case actWrite, actRelay:
		return pauseExempt[r.spec.Name] || c.awaitUnpause(r.spec, false)
	case actRead, actWideRead, actScript:
		return c.awaitUnpause(r.spec, true)
	case actAnswer, actLocal:
		return !pausable(r.spec) || c.awaitUnpause(r.spec, true)
	}
	return true
}

// carryOutInTurn completes a command whose way has been cleared.
func (c *conn) carryOutInTurn(r *request) {
	c.carryOut(r)
	c.link.Advance(r.spec)
	if actions[r.act].alone || c.Reply != session.ReplyOn { // Muted replies must be dropped before the mode changes.
		c.flush()
	}
	c.afterCommand(r.spec)
	if c.rd.Buffered() && c.batch.Empty() {
		c.takeInvalidations() // A write such as BLPOP is no item of a batch.
		c.sendEarly()
	}
}

// carryOut takes a command's action. Only those that are alone may wait.
func (c *conn) carryOut(r *request) {
	if r.act == actRefuse {
		c.rejectCommand(r.spec, r.args, r.refusal)
		return
	}
	c.Shared.LastCmd.Store(r.spec)
	switch r.act {
	case actSkip:
		c.skipCommand()
	case actQueue:
		c.enqueue(r.spec, r.args)
	case actAnswer:
		c.answer(r)
	case actWrite:
		c.addRequest(batch.Write, r)
	case actRelay:
		c.addRequest(batch.Relay, r)
	case actRead:
		it := c.addRequest(batch.Read, r)
		it.Sharing = c.sharingOf(it)
	case actWideRead, actScript:
		c.addRequest(batch.Read, r)
	case actLoneTxn:
		c.addLoneTxn(r)
	default:
		c.runAlone(r)
	}
}

// runAlone executes a command that takes no step of a batch.
func (c *conn) runAlone(r *request) {
	switch r.act {
	case actBlockWrite:
		c.blockWrite(r)
	case actBlockRead:
		c.blockRead(r.spec, r.args)
	case actAllShards:
		c.askAllShards(r.spec, r.args)
	default:
		c.executeInTurn(r.spec, r.args)
	}
	c.proof = reads.Proof{} // It may have caused or awaited a change that this node has yet to apply.
}

// addRequest appends a command on data, or a transaction, to the batch.
func (c *conn) addRequest(kind batch.Kind, r *request) *batch.Item {
	it := c.add(kind, r.spec, r.args)
	it.Number = c.link.Take()
	it.Routed = c.route.Slots
	it.Asks = r.asks && kind == batch.Write
	if r.txn != nil {
		c.takeTxn(it, r.txn)
	}
	return it
}

// sharingOf says how a read that is not wide can share an entry with writes.
func (c *conn) sharingOf(it *batch.Item) batch.Sharing {
	switch {
	case it.RunsScript():
		return batch.InLog
	case it.Number == 0:
		return batch.Beside
	}
	for call := range it.Calls {
		if !c.isLoggable(call) {
			return batch.Apart
		}
	}
	return batch.InLog
}

// awaitChecks waits for transient obstacles to pass. Given the first result of checkCommand, it returns the final one.
// open is false if the connection must be closed without a reply.
func (c *conn) awaitChecks(spec *command.Spec, args [][]byte, text string) (final string, open bool) {
	if text == command.ErrOOM && !c.batch.Empty() {
		c.batch.NoteWaitForRoom(c.sock.BytesIn.Load())
		c.flush() // The batched writes may free memory.
		text = c.checkCommand(spec, args)
	}
	if text == "" && c.route.Throttled {
		text = c.throttle(spec, args)
	}
	if text != "" && c.Standalone() {
		text = c.awaitData(spec, args, text)
	}
	if text == role.ErrNoLeader {
		text = c.awaitLeader(spec, args)
	}
	if text == routing.ErrSlotInDoubt {
		text = c.hold(spec, args)
	}
	if text != "" {
		c.flush() // An outage decides about each reply just before it is written.
	}
	// A client whose user was deleted is told so before it is closed.
	return text, text == users.ErrNoAuth || !c.Quit && !c.Shared.Killed.Load()
}

// lookupCommand finds the command that args name among those that are served at the client's port.
func (c *conn) lookupCommand(args [][]byte) *command.Spec {
	if r := c.srv.renames; r != nil && !r.Apply(args) {
		return nil
	}
	spec := c.srv.table.Lookup(args)
	if spec == nil || !c.Port.Serves(spec) {
		return nil
	}
	c.Usage.Note(spec)
	return spec
}

// afterCommand ends what applies to one command.
func (c *conn) afterCommand(spec *command.Spec) {
	c.CrossSlotCounted = false
	if c.Reply == session.ReplySkip {
		c.Reply = session.ReplyOn
	}
	if c.Caching && !c.Txn.Open && (spec == nil || spec.Parent == nil || spec.Parent.Name != "client") {
		c.Caching = false
	}
}

// checkCommand returns the error text of the first check that fails, "" if all pass. It sets c.route.
func (c *conn) checkCommand(spec *command.Spec, args [][]byte) string {
	route, text := c.srv.checks.Check(&c.Session, c.w.Protocol(), spec, args)
	route.Throttled = route.Throttled && c.writesNow(spec, args)
	c.route = route
	if c.srv.roles.LeavesLate(&c.Session, spec) {
		c.closeWhenAnswered()
	}
	return text
}

// errExecRefused prefixes the reason why EXEC itself was rejected, which discards the transaction.
const errExecRefused = "EXECABORT Transaction discarded because of: "

// rejectCommand replies to a command that failed a check. Inside MULTI it makes EXEC fail.
func (c *conn) rejectCommand(spec *command.Spec, args [][]byte, text string) {
	c.srv.calls.Audit.Reject(&c.Session, spec, args, text)
	c.logPendingDenial()
	c.renewReplyDeadline()
	lacksMemory := text == command.ErrOOM
	if spec != nil && spec.Name == "exec" {
		c.endMulti()
		if !c.srv.router.IsRoutingError(text) { // Cluster clients act on those by their code.
			text = errExecRefused + strings.TrimPrefix(text, "ERR ")
		}
	} else if c.Txn.Open {
		c.Txn.Dirty = true
		c.Txn.LacksMemory = c.Txn.LacksMemory || lacksMemory
	}
	if !c.outage.Silenced() {
		c.recordRejected(spec, wire.ErrorCode(text))
	}
	mark := c.w.Len()
	c.w.Error(text)
	c.w.TakeCalls(nil) // counted above
	if lacksMemory && c.link.HoldsUpOthers(spec) {
		c.addStandIn(mark)
	} else {
		c.holdReply(mark)
	}
	c.publishSession()
}

// awaitUnpause waits while a pause applies to the command, after sending the earlier replies. It returns false if the
// command must no longer run.
func (c *conn) awaitUnpause(spec *command.Spec, read bool) bool {
	p := &c.srv.pauses
	if !p.Active() {
		return true
	}
	// A script may turn out to write.
	if left, _ := p.Remaining(read && !pause.HeldAsWrite[spec.Name]); left > 0 || spec.RunsScript() {
		c.flushBeforeBlocking()
	}
	c.inflow.Received()
	if read {
		return !c.Quit && p.WaitFor(c.Ctx, spec)
	}
	return !c.Quit && p.WaitWrites(c.Ctx)
}

// isHTTP recognizes what a browser sends: Redis's guard against cross-protocol scripting.
func isHTTP(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

// pausable reports whether a pause applies to a command that does not touch keys. Redis pauses all of them, even CLIENT
// UNPAUSE. Here operators and nodes can still log in, inspect the server and end the pause.
func pausable(spec *command.Spec) bool {
	return (spec.Group == "connection" || spec.Group == "pubsub") && !spec.Is(command.Admin) && !spec.Is(command.NoAuth)
}

// actsThroughLeader has the commands with which a follower changes the cluster or hands out its current data, apart
// from reads and writes.
var actsThroughLeader = map[string]bool{
	"redoubt|admin": true, "redoubt|shards": true, "redoubt|backup": true, "redoubt|restore": true, "redoubt|import": true,
	"failover": true, "replicaof": true, "slaveof": true, "cluster|failover": true, "sync": true, "psync": true,
}

// executeInTurn is execute outside of an event loop. The wait for the turn is no part of the command's duration.
func (c *conn) executeInTurn(spec *command.Spec, args [][]byte) {
	if spec.Name == "wait" || spec.Name == "waitaof" {
		c.flushBeforeBlocking()
	}
	if actsThroughLeader[spec.Name] {
		if text := c.srv.users.ConfirmCommand(&c.Session, spec, args); text != "" {
			c.w.Error(text)
			return
		}
	}
	endTurn := c.srv.life.pacer.Command(c.Ctx, spec)
	if endTurn == nil {
		c.Quit = true
		return
	}
	defer endTurn()
	c.execute(spec, args, handlers[spec], c.srv.now())
}
