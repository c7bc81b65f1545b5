package resp

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/migratecmd"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// action is what becomes of a command.
type action uint8

const (
	actRefuse     action = iota // It has failed a check.
	actSkip                     // It is numbered, and must not run.
	actQueue                    // It waits for EXEC.
	actAnswer                   // Its handler runs at once, because it neither waits nor depends on the batch.
	actWrite                    // It is proposed.
	actRelay                    // A follower takes it to the leader.
	actRead                     // It runs on the applied state.
	actWideRead                 // It does so apart from writes.
	actScript                   // It is tried as a read, with nothing behind it.
	actLoneTxn                  // It is a transaction that needs the connection to itself.
	actBlockWrite               // It is proposed alone, and may wait in the log.
	actBlockRead                // It may wait on this node.
	actAllShards                // Every shard carries it out.
	actLocal                    // Its handler runs.
)

// actions says which commands end a batch, and why. docs/reference/PERFORMANCE.md has the same list.
var actions = [...]struct {
	place linkcmd.Place
	// alone is set if the batch is answered before the command runs, and the command before the next one is admitted.
	alone bool
	// commands and why are set if the writes before and behind the command cannot share an entry.
	commands, why string
}{
	actQueue:  {place: linkcmd.InQueue},
	actAnswer: {place: linkcmd.OnNode},
	actWrite:  {place: linkcmd.InLog},
	actRelay:  {place: linkcmd.OnNode},
	actRead:   {place: linkcmd.OnState},
	actWideRead: {linkcmd.OnState, false,
		"KEYS, SORT, searches, and other reads that may not name their keys, except SCAN and DBSIZE",
		"They may walk over all keys."},
	actScript: {linkcmd.OnState, true,
		"A script that is new, declares that it only reads, asks the node, or has read much on its last run",
		"It runs on one node, so that it cannot hold up the others."},
	actLoneTxn: {linkcmd.InLog, true,
		"A transaction that is empty, has watches, has a command such as PING or SELECT, or only reads and has a script",
		"It may change the connection, or have to be tried again."},
	actBlockWrite: {linkcmd.InLog, true, "BLPOP and the other writes that block", "Later commands must wait for them."},
	actBlockRead:  {linkcmd.OnNode, true, "XREAD with BLOCK", "Later commands must wait for it."},
	actAllShards:  {linkcmd.OnNode, true, "A change of search indexes, with shards", "It waits for all shards."},
	actLocal: {linkcmd.OnNode, true,
		"WATCH, WAIT, logins, subscriptions, ACL, CONFIG, INFO and the other commands that a node answers itself",
		"They must see the earlier writes, or they change what later commands may do."},
}

// request is a command on its way into the batch.
type request struct {
	spec *command.Spec // is nil if the command is unknown
	args [][]byte
	act  action
	// refusal is the error of actRefuse.
	refusal string
	// txn is the transaction that an EXEC is about to run.
	txn *batch.Txn
	// asks is set if its script may have questions in the log.
	asks bool
}

// classify decides what becomes of a command, given the result of its checks. It may be repeated.
func (c *conn) classify(r *request, refusal string) {
	if refusal == "" {
		r.act = c.actionFor(r)
		refusal = c.checkAction(r)
	}
	if refusal != "" {
		r.act = actRefuse
		r.refusal = refusal
		return
	}
	c.classifyForProxy(r)
}

func (c *conn) actionFor(r *request) action {
	switch spec, args := r.spec, r.args; {
	case c.Queues(spec):
		return actQueue
	case !spec.InFSM():
		return c.actionForOwn(r)
	case spec.Is(command.AllowBusy) && c.srv.scriptHoldsLock():
		return actLocal
	case spec.Is(command.Blocking) && mayBlock(spec, args):
		if spec.Is(command.Write) {
			return actBlockWrite
		}
		return actBlockRead
	case spec.AllShards && c.srv.backend.Sharded():
		return actAllShards
	case spec.RunsScript():
		return c.actionForScript(r)
	case spec.Flags&(command.ReadOnly|command.Write) == command.ReadOnly: // This spares most reads the other cases.
	case c.goesToLog(spec, args):
		return actWrite
	case relayed(spec):
		return actRelay
	case changesScriptCache(spec):
		return actLocal
	}
	return actionForRead(isWide(r.spec))
}

func actionForRead(wide bool) action {
	if wide {
		return actWideRead
	}
	return actRead
}

// isWide reports whether a read may need all keys, or an index.
func isWide(spec *command.Spec) bool {
	return spec.AllShards || !spec.Is(command.Fast) && !spec.NamesAllKeys() && spec.Name != "scan"
}

// actionForOwn is for the commands that the server answers itself.
func (c *conn) actionForOwn(r *request) action {
	switch name := r.spec.Name; {
	case name == "exec":
		return c.actionForExec(r)
	case name == "multi", name == "discard", name == "unwatch", link.Passes(name):
		return actAnswer
	}
	return actLocal
}

func (c *conn) actionForExec(r *request) action {
	if !c.Txn.Open || c.Txn.Dirty {
		if slices.ContainsFunc(c.Txn.Calls, func(q transaction.Call) bool { return audit.Concerns(q.Spec) }) {
			return actLocal // Its lines in the audit trail must follow those of the batch.
		}
		return actAnswer
	}
	t := c.planTxn()
	r.txn = t
	switch {
	case len(t.Watches) > 0, len(t.Locals) > 0, len(t.Queue) == 0, t.Scripts && !t.Writes, c.srv.pauses.Active():
		return actLoneTxn
	case !t.Writes:
		return actionForRead(slices.ContainsFunc(t.Queue, func(q transaction.Call) bool {
			return isWide(q.Spec) || q.Spec.Is(command.Blocking)
		}))
	case !c.roles().AcceptsWrites():
		return actLoneTxn
	}
	return actWrite
}

func (c *conn) actionForScript(r *request) action {
	if !r.spec.MayLog() || !c.roles().AcceptsWrites() {
		return actScript
	}
	forecast := c.srv.scripts.Foresee(&c.Session, r.spec, r.args)
	r.asks = forecast.MayAsk
	switch {
	case !forecast.AsRead:
		return actWrite
	case forecast.Brief && !c.srv.events.Monitors.Active(): // Monitors would see the calls of both attempts.
		return actRead
	}
	return actScript
}

// goesToLog reports whether a command is proposed from this node. Writes are, except for a call such as SORT without
// STORE that can be served as a read. Commands that only may write are proposed if the node accepts writes, unless they
// are tried as a read first. Otherwise they run as reads, and their executor refuses to write.
func (c *conn) goesToLog(spec *command.Spec, args [][]byte) bool {
	switch {
	case spec.Is(command.Write) && spec.InFSM():
		return spec.Writes(args) || c.srv.pauses.Active() || c.roles().CheckStale() != ""
	case !spec.MayLog(), !c.roles().AcceptsWrites():
		return false
	}
	return !spec.RunsScript() || !c.srv.scripts.Foresee(&c.Session, spec, args).AsRead
}

// checkAction returns the error for a command that its transaction or the log cannot take, or "".
func (c *conn) checkAction(r *request) string {
	switch {
	case r.act == actWrite, r.act == actRelay:
		return c.srv.checkSize(r.spec, writes.CallBytes(r.args))
	case r.act == actBlockWrite:
		return c.srv.limits.CheckEntry(writes.CallBytes(r.args))
	case r.act != actQueue:
	case r.spec.Name == "migrate":
		return migratecmd.ErrInMulti
	case !c.Txn.Dirty:
		return c.srv.checkSize(r.spec, c.Txn.BytesWith(r.spec, r.args))
	}
	return ""
}

// checkSize returns the error for a write that is too large, or "". spec is its command, or the latest of a
// transaction.
func (s *Server) checkSize(spec *command.Spec, size int) string {
	if spec.Name == "publish" && s.backend.Slots() != nil {
		return s.limits.CheckEntry(size) // Other shards get a message in one entry.
	}
	return s.limits.Check(size)
}
