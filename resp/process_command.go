package resp

import (
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/pause"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// processCommand looks a command up, checks it in Redis's order (existence, arity, authentication, MULTI, ACL, role,
// pause), and then batches, queues or executes it. It returns false if the connection must be closed.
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
	if c.Reply == session.ReplySkipNext {
		c.flush()
		c.Reply = session.ReplySkip
	}
	text := c.checkCommand(spec, args)
	if text != "" || c.throttled {
		var open bool
		if text, open = c.awaitChecks(spec, args, text); !open {
			return false
		}
	}
	if text != "" {
		c.rejectCommand(spec, text)
		return c.afterCommand(spec)
	}
	c.Shared.LastCmd.Store(spec)
	switch {
	case c.Queues(spec):
		c.enqueue(spec, args)
	case spec.Is(command.Write) && c.blocks(spec, args):
		c.blockWrite(spec, args)
	case c.srv.bypassesFSM(spec):
		c.flush()
		c.execute(spec, args, now)
	case c.goesToLog(spec, args):
		if c.relaying {
			c.flush()
		}
		c.batchWrite(spec, args)
	case changesScriptCache(spec):
		c.flush()
		c.execute(spec, args, now)
	case relayed(spec):
		c.batchRelayed(spec, args)
	case spec.InFSM() && c.blocks(spec, args):
		c.blockRead(spec, args)
	case spec.InFSM():
		c.batchRead(spec, args)
	default:
		c.flush()
		if spec.Name == "wait" || spec.Name == "waitaof" || spec.Name == "exec" && c.srv.pauses.Active() {
			c.flushBeforeBlocking()
		}
		if pausable(spec) && !c.awaitUnpause(spec, true) {
			c.Quit = true
			break
		}
		c.execute(spec, args, now)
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
	if text == "" && c.throttled {
		text = c.throttle(spec, args)
	}
	if text == noLeaderText {
		text = c.awaitLeader(spec, args)
	}
	if text == errSlotInDoubt {
		text = c.hold(spec, args)
	}
	// A client whose user was deleted is told so before it is closed.
	return text, text == errNoAuth || !c.Quit && !c.Shared.Killed.Load()
}

// processCommandInLoop is processCommand's fast path for an event loop, which must not wait. It makes the same checks
// and adds a plain read or write to the connection's batch, or answers a simple connection command. For anything else
// it returns false and has done nothing.
func (c *conn) processCommandInLoop(args [][]byte) bool {
	spec := c.lookupCommand(args)
	if spec == nil || c.Caching || c.Reply != session.ReplyOn || c.srv.pauses.Active() || c.checkCommand(spec, args) != "" {
		return false
	}
	switch {
	case c.throttled:
		return false
	case c.Txn.Open || !spec.InFSM():
		return c.tryLocal(spec, args)
	case spec.Is(command.Blocking):
		return false
	case c.goesToLog(spec, args):
		if size := writes.CallBytes(args); len(c.reads) > 0 || size > c.srv.limits.EntryBytesMax || !c.fitsInBatch(size) {
			return false
		}
		c.addWrite(spec, args)
	case !readsInLoop(spec) || relayed(spec):
		return false
	case c.prop.Units == 0:
		c.addRead(spec, args)
		c.reads[len(c.reads)-1].Routed = c.routed
	case c.canPipelineRead(spec):
		c.addPipelinedRead(spec, args)
	default:
		return false
	}
	if len(c.reads)+len(c.pending) == 1 { // One clock reading is enough for a batch.
		c.Shared.LastUsed.Store(c.srv.now().UnixNano())
	}
	c.Shared.LastCmd.Store(spec)
	c.CrossSlotCounted = false
	return true
}

// readsInLoop reports whether an event loop tries a read itself. One that turns out to be long is void there, and runs
// again on a goroutine (ADR 44). Scripts, and commands that may touch any key, begin on one.
func readsInLoop(spec *command.Spec) bool {
	return spec.Is(command.Fast) || spec.Is(command.ReadOnly) && spec.NamesAllKeys()
}

// loopCommands are frequent connection commands that never wait. WATCH is left out because it takes the state machine's
// lock.
var loopCommands = map[string]bool{"ping": true, "multi": true, "unwatch": true}

// tryLocal executes one of loopCommands, or queues a command for EXEC, unless a batch has to be answered first.
func (c *conn) tryLocal(spec *command.Spec, args [][]byte) bool {
	queued := c.Queues(spec)
	if !queued && !loopCommands[spec.Name] || len(c.reads)+len(c.pending) > 0 || c.w.Len() >= sendBytesMax {
		return false
	}
	now := c.srv.now()
	c.Shared.LastUsed.Store(now.UnixNano())
	c.Shared.LastCmd.Store(spec)
	c.CrossSlotCounted = false
	if queued {
		c.enqueue(spec, args)
	} else {
		c.execute(spec, args, now)
	}
	c.ev.mark = c.w.Len() // If a later write fails, this reply must stay.
	return true
}

// lookupCommand finds the command that args name among those that are served at the client's port.
func (c *conn) lookupCommand(args [][]byte) *command.Spec {
	if r := c.srv.renames; r != nil && !r.Apply(args) {
		return nil
	}
	spec := c.srv.table.Lookup(args)
	if spec == nil {
		return nil
	}
	if c.Usage.Note(spec); c.Sentinel && !session.OnSentinelPort(spec) {
		return nil
	}
	return spec
}

// goesToLog reports whether a command is proposed from this node. Writes are, except for a call such as SORT without
// STORE that can be served as a read. Commands that only may write are proposed if the node accepts writes, unless they
// are tried as a read first. Otherwise they run as reads, and their executor refuses to write.
func (c *conn) goesToLog(spec *command.Spec, args [][]byte) bool {
	if spec.Is(command.Write) && spec.InFSM() {
		return spec.Writes(args) || c.srv.pauses.Active() || c.checkStale() != ""
	}
	return spec.MayLog() && c.srv.acceptsWrites() && !c.tryAsRead(spec, args)
}

func (c *conn) afterCommand(spec *command.Spec) bool {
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

// isHTTP recognizes what a browser sends: Redis's guard against cross-protocol scripting.
func isHTTP(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

// checkCommand returns the error text of the first check that fails, "" if all pass.
func (c *conn) checkCommand(spec *command.Spec, args [][]byte) string {
	switch {
	case spec == nil:
		return command.ErrUnknownCommand(args)
	case len(spec.Subcommands) > 0 && len(args) >= 2:
		return command.ErrUnknownSubcommand(spec, args[1])
	case !spec.ArityOK(len(args)):
		return command.ErrWrongArgs(spec)
	case len(spec.Subcommands) > 0 && handlers[spec] == nil:
		return command.ErrWrongArgs(spec)
	case spec.Level > 0 && spec.Level > c.srv.backend.Level():
		return errLevel(spec)
	case spec.Is(command.Admin) && spec.Name == "debug" && !c.debugAllowed():
		return errDebugOff
	}
	if text := c.checkAuthenticated(spec); text != "" {
		return text
	}
	if c.Txn.Open && spec.Is(command.NoMulti) {
		return "ERR Command not allowed inside a transaction"
	}
	if text := c.checkACL(spec, args); text != "" {
		return text
	}
	if c.srv.witness && c.refusedByWitness(spec) {
		return errWitness
	}
	if text := c.checkRouting(spec, args); text != "" {
		return text
	}
	if c.srv.holdWrites.Load() && c.mayWrite(spec) && !c.srv.backend.Leading() {
		return noLeaderText
	}
	if c.needsMemory(spec) && c.srv.backend.OutOfMemory() {
		return command.ErrOOM
	}
	if spec.Is(command.Write) {
		if text := c.checkWrite(); text != "" {
			return text
		}
	}
	if text := c.checkSubscriber(spec); text != "" {
		return text
	}
	if text := c.checkRead(spec); text != "" {
		return text
	}
	if text := c.checkMonitor(spec); text != "" {
		return text
	}
	return c.checkBusy(spec, args)
}

// checkRead returns the reason why this node's data cannot be read now, or "".
func (c *conn) checkRead(spec *command.Spec) string {
	switch {
	case !spec.InFSM() || spec.Is(command.Write):
		return ""
	case !spec.Is(command.Stale):
		return c.checkStale()
	case !spec.Is(command.Loading) && !c.srv.backend.Leading():
		return c.checkLoading()
	}
	return ""
}

// errLevel refuses a command during a rolling upgrade, while some nodes cannot execute it yet.
func errLevel(spec *command.Spec) string {
	return "ERR " + strings.ToUpper(spec.Name) + " works once every node of the cluster is upgraded"
}

const errNoAuth = "NOAUTH Authentication required."

// checkAuthenticated refuses clients that have not logged in or whose user was deleted. If the default user's password
// has been removed meanwhile, the client is logged in implicitly.
func (c *conn) checkAuthenticated(spec *command.Spec) string {
	if c.Accounts != c.srv.users.current.Load() && !c.Refresh(c.srv.users.current.Load()) {
		c.Quit = true
		return errNoAuth
	}
	if c.Authenticated || spec.Is(command.NoAuth) {
		return ""
	}
	if c.srv.authRequired() {
		return errNoAuth
	}
	c.SetAuthenticated(true)
	return ""
}

func (c *conn) checkACL(spec *command.Spec, args [][]byte) string {
	if c.Rights == nil || c.isDiscovery(spec) || c.isNodeCall(spec, args) {
		return ""
	}
	c.Denial = c.Rights.Check(spec, args)
	switch c.Denial.Reason {
	case acl.ByCommand:
		return "NOPERM this user has no permissions to run the '" + spec.Name + "' command"
	case acl.ByKey:
		return "NOPERM this user has no permissions to access one of the keys used as arguments"
	case acl.ByChannel:
		return "NOPERM this user has no permissions to access one of the channels used as arguments"
	}
	return ""
}

const errWitness = "CLUSTERDOWN this node is a witness: it votes and serves no clients"

// refusedByWitness reports whether a command concerns data or messages, or could make a client take a witness for a
// replica.
func (c *conn) refusedByWitness(spec *command.Spec) bool {
	return spec.InFSM() || (spec.Is(command.PubSub) || spec.Name == "role") && !c.Sentinel || spec.Name == "cluster" || spec.Parent != nil && spec.Parent.Name == "cluster"
}

// checkRouting returns a redirection, or an error for a command that cluster mode forbids.
func (c *conn) checkRouting(spec *command.Spec, args [][]byte) string {
	if c.srv.backend.Sharded() {
		return c.route(spec, args)
	}
	// A node that has begun to lead in the meantime must not redirect the client to itself.
	if text := c.redirect(spec, args); text != "" && !c.srv.backend.Leading() {
		return text
	}
	if text := c.checkUnsharded(spec, args); text != "" || !c.srv.cluster {
		return text
	}
	return checkClusterDB(spec, args)
}

// allowedWhileSubscribed are the commands that a subscriber may send in RESP2, where replies and pushes cannot be told
// apart.
var allowedWhileSubscribed = map[string]bool{
	"subscribe": true, "unsubscribe": true, "psubscribe": true, "punsubscribe": true, "ssubscribe": true, "sunsubscribe": true,
	"ping": true, "quit": true, "reset": true,
}

// subscribedInRESP2 reports whether the client is restricted to pub/sub commands. Only the owner may call it.
func (c *conn) subscribedInRESP2() bool { return c.SubscribedInRESP2(c.w.Protocol()) }

func (c *conn) checkSubscriber(spec *command.Spec) string {
	if !c.subscribedInRESP2() || allowedWhileSubscribed[spec.Name] {
		return ""
	}
	return "ERR Can't execute '" + spec.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
}

// checkMonitor denies monitors access to keys. Redis does so because it treats them as replicas.
func (c *conn) checkMonitor(spec *command.Spec) string {
	if c.Shared.Monitoring.Load() && spec.Is(command.Write|command.ReadOnly|command.MayReplicate) {
		return "ERR Replica can't interact with the keyspace"
	}
	return ""
}

// checkBusy returns the BUSY error while a script has exceeded busy-reply-threshold.
func (c *conn) checkBusy(spec *command.Spec, args [][]byte) string {
	s := &c.srv.scripts
	if !s.busy.Load() || spec.Is(command.AllowBusy) && !(spec.Name == "shutdown" && !command.HasWord(args[1:], "nosave")) {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.slowest(); r != nil {
		return r.busyText()
	}
	return ""
}

// needsMemory reports whether a command is refused above maxmemory. That applies to commands that may grow the dataset,
// to an EXEC that contains one, and to everything that MULTI would queue.
func (c *conn) needsMemory(spec *command.Spec) bool {
	switch {
	case spec.Is(command.DenyOOM):
		return true
	case !c.Txn.Open, spec.Name == "discard", spec.Name == "quit", spec.Name == "reset":
		return false
	case spec.Name == "exec":
		return c.Txn.Has(command.DenyOOM)
	}
	return true
}

// mayWrite reports whether a command may end in a proposal.
func (c *conn) mayWrite(spec *command.Spec) bool {
	return spec.Is(command.Write) || spec.MayLog() || spec.Name == "exec"
}

// checkWrite returns the reason why this node cannot propose a write now, or "".
func (c *conn) checkWrite() string {
	switch b := c.srv.backend; {
	case b.Importing():
		return command.ErrReadOnly
	case !c.srv.acceptsWrites() && c.srv.elected():
		return noLeaderText // This is transient; see awaitLeader.
	case !c.srv.acceptsWrites():
		return command.ErrReadOnly
	}
	if !c.srv.backend.Leading() {
		return "" // Only the leader can count replicas.
	}
	if c.srv.backend.Loading() { // A restore is replacing the data, and the write could only time out behind it.
		return errLoading
	}
	if want := c.srv.live.minReplicas.Int(); want > 0 && c.goodReplicas() < want {
		return "NOREPLICAS Not enough good replicas to write."
	}
	return ""
}

func (c *conn) goodReplicas() int64 {
	good, lagMax := int64(0), time.Duration(c.srv.live.minReplicasLag.Int())*time.Second
	for _, r := range c.srv.replicas() {
		if r.Online && r.Lag.Truncate(time.Second) <= lagMax { // Redis compares whole seconds too.
			good++
		}
	}
	return good
}

// checkStale implements replica-serve-stale-data. A node that is still loading refuses reads regardless.
func (c *conn) checkStale() string {
	if c.srv.live.serveStale.Bool() || c.srv.backend.Leading() {
		return c.checkLoading()
	}
	if up, _ := c.srv.backend.LinkUp(); !up {
		return "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	}
	return c.checkLoading()
}

const errLoading = "LOADING Redis is loading the dataset in memory"

func (c *conn) checkLoading() string {
	switch b := c.srv.backend; {
	case b.Removed():
		return "CLUSTERDOWN this node was removed from its cluster"
	case b.Loading():
		return c.srv.unlessJoining(errLoading)
	}
	return ""
}

// unlessJoining returns text, except on a node without a cluster, where it keeps the code and gives that as the reason.
func (s *Server) unlessJoining(text string) string {
	if s.backend.NodeInfo().State != info.StateJoining {
		return text
	}
	return wire.ErrorCode(text) + " this node is not in a cluster yet: its log says why"
}

// errExecRefused prefixes the reason why EXEC itself was rejected, which discards the transaction.
const errExecRefused = "EXECABORT Transaction discarded because of: "

// rejectCommand replies to a command that failed a check. Inside MULTI it makes EXEC fail.
func (c *conn) rejectCommand(spec *command.Spec, text string) {
	c.flush()
	c.logPendingDenial()
	if spec != nil && spec.Name == "exec" {
		c.endMulti()
		if !c.srv.isRoutingError(text) { // Cluster clients act on those by their code.
			text = errExecRefused + strings.TrimPrefix(text, "ERR ")
		}
	} else if c.Txn.Open {
		c.Txn.Dirty = true
	}
	c.srv.stats.RecordRejected(spec, wire.ErrorCode(text))
	mark := c.w.Len()
	c.w.Error(text)
	c.w.TakeCalls(nil) // counted above
	c.dropMuted(mark)
	c.publishSession()
}

// pauseExempt are logged commands that CLIENT PAUSE WRITE lets through, because Redis does not replicate them.
var pauseExempt = map[string]bool{"script|load": true, "script|flush": true}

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

// pausable reports whether a pause applies to a command that does not touch keys. Redis pauses all of them, even CLIENT
// UNPAUSE. Here operators and nodes can still log in, inspect the server and end the pause.
func pausable(spec *command.Spec) bool {
	return (spec.Group == "connection" || spec.Group == "pubsub") && !spec.Is(command.Admin) && !spec.Is(command.NoAuth)
}
