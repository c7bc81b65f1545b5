package resp

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/internal/routing"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/internal/socket"
	"github.com/redoubtdb/redoubt/resp/internal/users"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/pause"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// action is what becomes of a command that has passed the checks.
type action uint8

const (
	actQueue      action = iota // it waits for EXEC
	actWrite                    // it is proposed with the batch
	actRelay                    // the batch takes it to the leader
	actRead                     // it runs on the applied state with the batch
	actBlockWrite               // it is proposed alone, and may wait in the log
	actBlockRead                // it may wait on this node
	actAllShards                // every shard carries it out
	actLocal                    // its handler runs
	actSkip                     // it is numbered, and must not run
)

// classifyUnnumbered is classify for a command that belongs to no batch of a proxy.
func (c *conn) classifyUnnumbered(spec *command.Spec, args [][]byte) action {
	switch {
	case c.Queues(spec):
		return actQueue
	case !spec.InFSM(), spec.Is(command.AllowBusy) && c.srv.scriptHoldsLock():
		return actLocal
	case spec.Is(command.Blocking) && mayBlock(spec, args):
		if spec.Is(command.Write) {
			return actBlockWrite
		}
		return actBlockRead
	case spec.AllShards && c.srv.backend.Sharded():
		return actAllShards
	case spec.Flags&(command.ReadOnly|command.Write) == command.ReadOnly: // This spares most reads the other cases.
		return actRead
	case c.goesToLog(spec, args):
		return actWrite
	case relayed(spec):
		return actRelay
	case changesScriptCache(spec):
		return actLocal
	}
	return actRead
}

// processCommand looks a command up, checks it, and then batches, queues or executes it. It returns false if the
// connection must be closed.
func (c *conn) processCommand(args [][]byte) bool {
	if c.Shared.Killed.Load() {
		return false // The command was read just as the client was killed.
	}
	now := c.srv.now()
	c.Shared.LastUsed.Store(now.UnixNano())
	spec := c.lookupCommand(args)
	if spec == nil && isHTTP(args[0]) {
		c.srv.log.Warn("closing a client that sent HTTP to the RESP port", "client", c.Addr)
		return false
	}
	if linkcmd.Is(spec) {
		c.flush()
		if digest, wrapped := linkcmd.CutOwning(&c.Session, args); digest != 0 {
			return c.processOwning(digest, wrapped)
		}
		c.processLink(spec, args)
		return !c.Quit
	}
	if c.Reply == session.ReplySkipNext {
		c.flush()
		c.Reply = session.ReplySkip
	}
	text := c.checkCommand(spec, args)
	if text != "" || c.route.Throttled {
		var open bool
		if text, open = c.awaitChecks(spec, args, text); !open {
			return false
		}
	}
	if text != "" {
		c.rejectCommand(spec, args, text)
		return c.afterCommand(spec)
	}
	c.Shared.LastCmd.Store(spec)
	switch c.classify(spec, args) {
	case actQueue:
		c.enqueue(spec, args)
	case actWrite:
		if c.relaying {
			c.flush()
		}
		c.batchWrite(spec, args)
	case actRelay:
		c.batchRelayed(spec, args)
	case actRead:
		c.batchRead(spec, args)
		if c.link.Active() && spec.RunsScript() {
			c.flush() // It takes the current number if it turns out to write.
		}
	case actSkip:
		c.skipCommand()
	case actBlockWrite:
		c.blockWrite(spec, args)
	case actBlockRead:
		c.blockRead(spec, args)
	case actAllShards:
		c.askAllShards(spec, args)
	case actLocal:
		c.flush()
		if spec.Name == "wait" || spec.Name == "waitaof" || spec.Name == "exec" && c.srv.pauses.Active() {
			c.flushBeforeBlocking()
		}
		if pausable(spec) && !c.awaitUnpause(spec, true) {
			c.Quit = true
			break
		}
		c.executeInTurn(spec, args)
	}
	return c.afterCommand(spec)
}

// awaitChecks waits for transient obstacles to pass. Given the first result of checkCommand, it returns the final one.
// open is false if the connection must be closed without a reply.
func (c *conn) awaitChecks(spec *command.Spec, args [][]byte, text string) (final string, open bool) {
	if text == command.ErrOOM && c.prop.Units > 0 {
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
	// A client whose user was deleted is told so before it is closed.
	return text, text == users.ErrNoAuth || !c.Quit && !c.Shared.Killed.Load()
}

// processCommandInLoop is processCommand for an event loop, which must not wait. It adds a plain read or write to the
// connection's batch, or answers a simple connection command. Unless done is set it has done nothing: then blocking is
// the command if the loop may propose it as a blocking write, and otherwise the command needs a goroutine.
func (c *conn) processCommandInLoop(args [][]byte) (done bool, blocking *command.Spec) {
	spec := c.lookupCommand(args)
	if linkcmd.Is(spec) {
		return c.tryLink(spec, args), nil
	}
	if spec == nil || c.Caching || c.Reply != session.ReplyOn || c.srv.pauses.Active() ||
		c.checkCommand(spec, args) != "" || c.route.Throttled {
		return false, nil
	}
	switch act := c.classify(spec, args); {
	case act == actQueue, act == actLocal && loopCommands[spec.Name]:
		return c.tryLocal(act, spec, args, handlers[spec]), nil
	case act == actLocal && spec.Name == "auth":
		return c.tryLogin(spec, args), nil
	case spec.Is(command.Blocking):
		alone := len(c.reads)+len(c.pending)+c.w.Len() == 0
		if act == actBlockWrite && alone && writes.CallBytes(args) <= c.srv.limits.EntryBytesMax {
			return false, spec
		}
		return false, nil
	case act == actWrite:
		size := writes.CallBytes(args)
		if len(c.reads) > 0 || size > c.srv.limits.EntryBytesMax || !c.fitsInBatch(spec, args, size) {
			return false, nil
		}
		c.addWrite(spec, args)
	case act != actRead, !readsInLoop(spec):
		return false, nil
	case c.prop.Units == 0:
		c.addRead(spec, args)
		c.reads[len(c.reads)-1].Routed = c.route.Slots
	case c.canPipelineRead(spec):
		c.addPipelinedRead(spec, args)
	default:
		return false, nil
	}
	if len(c.reads)+len(c.pending) == 1 { // One clock reading is enough for a batch.
		c.Shared.LastUsed.Store(c.srv.now().UnixNano())
	}
	c.Shared.LastCmd.Store(spec)
	c.CrossSlotCounted = false
	c.link.Advance(spec)
	return true, nil
}

// tryLocal runs a handler that never waits, or queues a command for EXEC, unless a batch must be answered first.
func (c *conn) tryLocal(act action, spec *command.Spec, args [][]byte, handle handler) bool {
	if len(c.reads)+len(c.pending) > 0 || c.w.Len() >= socket.SendBytesMax {
		return false
	}
	now := c.srv.now()
	c.Shared.LastUsed.Store(now.UnixNano())
	c.Shared.LastCmd.Store(spec)
	c.CrossSlotCounted = false
	if act == actQueue {
		c.enqueue(spec, args)
	} else {
		c.execute(spec, args, handle, now)
	}
	c.link.Advance(spec)
	c.ev.mark = c.w.Len() // If a later write fails, this reply must stay.
	return true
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

// goesToLog reports whether a command is proposed from this node. Writes are, except for a call such as SORT without
// STORE that can be served as a read. Commands that only may write are proposed if the node accepts writes, unless they
// are tried as a read first. Otherwise they run as reads, and their executor refuses to write.
func (c *conn) goesToLog(spec *command.Spec, args [][]byte) bool {
	if spec.Is(command.Write) && spec.InFSM() {
		return spec.Writes(args) || c.srv.pauses.Active() || c.roles().CheckStale() != ""
	}
	return spec.MayLog() && c.roles().AcceptsWrites() && !c.tryAsRead(spec, args)
}

func (c *conn) afterCommand(spec *command.Spec) bool {
	c.link.Advance(spec)
	c.endCaching(spec)
	c.CrossSlotCounted = false
	if c.Reply != session.ReplyOn {
		c.flush() // The replies must be dropped before the mode changes.
		if c.Reply == session.ReplySkip {
			c.Reply = session.ReplyOn
		}
	}
	return !c.Quit && !c.Shared.Killed.Load()
}

// checkCommand returns the error text of the first check that fails, "" if all pass. It sets c.route.
func (c *conn) checkCommand(spec *command.Spec, args [][]byte) string {
	route, text := c.srv.checks.Check(&c.Session, c.w.Protocol(), spec, args)
	route.Throttled = route.Throttled && c.writesNow(spec, args)
	c.route = route
	return text
}

// errExecRefused prefixes the reason why EXEC itself was rejected, which discards the transaction.
const errExecRefused = "EXECABORT Transaction discarded because of: "

// rejectCommand replies to a command that failed a check. Inside MULTI it makes EXEC fail.
func (c *conn) rejectCommand(spec *command.Spec, args [][]byte, text string) {
	c.flush()
	c.srv.calls.Audit.Reject(&c.Session, spec, args, text)
	c.logPendingDenial()
	if spec != nil && spec.Name == "exec" {
		c.endMulti()
		if !c.srv.router.IsRoutingError(text) { // Cluster clients act on those by their code.
			text = errExecRefused + strings.TrimPrefix(text, "ERR ")
		}
	} else if c.Txn.Open {
		c.Txn.Dirty = true
	}
	if !c.outage.Silenced() {
		c.srv.stats.RecordRejected(spec, wire.ErrorCode(text))
	}
	mark := c.w.Len()
	c.w.Error(text)
	c.w.TakeCalls(nil) // counted above
	c.dropMuted(mark)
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

// endCaching resets CLIENT CACHING after the command or transaction that it applied to.
func (c *conn) endCaching(spec *command.Spec) {
	if !c.Caching || c.Txn.Open || spec != nil && spec.Parent != nil && spec.Parent.Name == "client" {
		return
	}
	c.flush()
	c.Caching = false
}

// readsInLoop reports whether an event loop tries a read itself. One that turns out to be long is void there, and runs
// again on a goroutine (ADR 44). Scripts, and commands that may walk over all keys, begin on one.
func readsInLoop(spec *command.Spec) bool {
	return spec.Is(command.Fast) ||
		spec.Is(command.ReadOnly) && (spec.NamesAllKeys() || spec.Module == command.SearchModule)
}

// loopCommands are frequent connection commands that never wait. WATCH is left out because it takes the state machine's
// lock.
var loopCommands = map[string]bool{"ping": true, "multi": true, "unwatch": true}

// isHTTP recognizes what a browser sends: Redis's guard against cross-protocol scripting.
func isHTTP(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

// pausable reports whether a pause applies to a command that does not touch keys. Redis pauses all of them, even CLIENT
// UNPAUSE. Here operators and nodes can still log in, inspect the server and end the pause.
func pausable(spec *command.Spec) bool {
	return (spec.Group == "connection" || spec.Group == "pubsub") && !spec.Is(command.Admin) && !spec.Is(command.NoAuth)
}

// executeInTurn is execute outside of an event loop. The wait for the turn is no part of the command's duration.
func (c *conn) executeInTurn(spec *command.Spec, args [][]byte) {
	endTurn := c.srv.life.pacer.Command(c.Ctx, spec)
	if endTurn == nil {
		c.Quit = true
		return
	}
	defer endTurn()
	c.execute(spec, args, handlers[spec], c.srv.now())
}
