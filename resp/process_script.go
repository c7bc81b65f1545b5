package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/nodecall"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Scripts that only read run as reads: docs/adr/0022-scripts-that-read.md.

// viewScripts runs an item with scripts as a read, and relays what they have published. It returns the sources that are
// not in the script cache yet.
func (c *conn) viewScripts(it *batch.Item, view func() error) (load []string, err error) {
	read := c.srv.scripts.Begin(&c.Session)
	if it.Number == 0 { // A proxy may send a read twice, so its scripts get the refusal.
		read.AcceptMessages(c.srv.limits.CheckEntry)
	}
	c.scripts = read
	err = view()
	read.End()
	c.scripts = nil
	switch brief := read.Brief && len(read.Unloaded) == 0; {
	case err != nil:
		return read.Unloaded, err
	case it.Txn != nil:
		return read.Unloaded, c.relayTxnMessages(it.Txn, read.Messages())
	case it.Spec.MayLog() && (!brief || it.Sharing != batch.InLog): // Otherwise the node knows it already.
		c.srv.scripts.NoteRead(&it.Call, brief)
	}
	return read.Unloaded, c.relayScriptMessages(read.Messages())
}

// isBriefEval reports whether an item is an EVAL or EVALSHA whose last run on this node was a brief read. An event loop
// tries those itself, as it does other reads. A function is left out, because its library may have to be compiled.
func isBriefEval(it *batch.Item) bool {
	return it.Txn == nil && it.Sharing == batch.InLog && (it.Spec.Name == "evalsha" || it.Spec.Name == "eval")
}

// tryScript is tryView for such an item. If the script needs anything but a short look at the data, the attempt is
// abandoned and leaves no trace, and viewScripts runs the script again on a goroutine.
func (c *conn) tryScript(leaderClock, noWait bool, run []batch.Item) bool {
	read := c.srv.scripts.Begin(&c.Session)
	defer read.End()
	// Where writes are refused, a script's messages have to be relayed. Monitors must see a script before its calls.
	if read.Refusal != "" || c.srv.events.Monitors.Active() {
		return false
	}
	read.Hurried = true
	c.scripts = read
	valid := c.tryView(leaderClock, noWait, run)
	c.scripts = nil
	if valid && !read.Brief {
		c.srv.scripts.NoteRead(&run[0].Call, false)
	}
	return valid
}

// sendToLog makes a write of an item whose script was tried as a read.
func (c *conn) sendToLog(it *batch.Item) {
	it.Kind = batch.Write
	it.Asks = true // It may ask what its source does not show.
	if text := c.srv.checkSize(it.Spec, writes.CallBytes(it.Args)); text != "" {
		it.Fail(text)
	}
}

// loadScripts adds scripts that ran as reads to the replicated script cache, as EVAL must. If that fails, the next EVAL
// tries again.
func (c *conn) loadScripts(sources []string) {
	if len(sources) == 0 || !c.roles().Master() || c.roles().CheckWrite() != "" {
		return
	}
	p := command.NewProposal(command.Discard)
	for _, text := range sources {
		if args := c.srv.scripts.CacheCall(text); len(p.Body)+writes.CallBytes(args) <= c.srv.limits.EntryBytesMax {
			p.AddCall(0, args)
		}
	}
	if p.Units > 0 {
		c.propose(p)
		<-p.Done
	}
}

// scriptHandlers are handlers for commands of the state machine that must work while a script holds its lock, or that a
// follower forwards.
var scriptHandlers = map[string]commands.Handler[*conn]{
	"script|load":    func(c *conn, _ *wire.Writer, args [][]byte) { c.forwardNow(args) },
	"script|flush":   func(c *conn, _ *wire.Writer, args [][]byte) { c.forwardNow(args) },
	"script|kill":    func(c *conn, w *wire.Writer, _ [][]byte) { commands.ReplyOK(w, c.srv.scripts.Kill(false)) },
	"function|kill":  func(c *conn, w *wire.Writer, _ [][]byte) { commands.ReplyOK(w, c.srv.scripts.Kill(true)) },
	"function|stats": func(c *conn, w *wire.Writer, _ [][]byte) { c.srv.scripts.WriteStats(w) },
}

// scriptHoldsLock reports whether the commands that are allowed during a script must use their scriptHandlers now.
func (s *Server) scriptHoldsLock() bool { return s.scripts.Running() || s.backend.ScriptStats().Logged }

// nodeCommands implements scripts.Commands.
type nodeCommands struct{ srv *Server }

func (nodeCommands) Handles(spec *command.Spec) bool { return handles(spec) }

func handles(spec *command.Spec) bool { return handlers[spec] != nil }

// Run gives the script a client of its own, as Redis does, so that READONLY does not change the caller's connection.
// RESP3 keeps all types.
func (n nodeCommands) Run(client *session.Session, call command.Call) []byte {
	own := &conn{srv: n.srv, w: wire.NewWriter()}
	own.Ctx, own.SawLeader, own.Secure, own.Port = client.Ctx, client.SawLeader, client.Secure, client.Port
	own.Access, own.Consistency, own.DB = client.Access, client.Consistency, call.DB
	own.copies = n.srv.memory.LongReads.NewPass(longReader{own})
	if nodecall.IsWait([]byte(call.Spec.Name)) {
		// They answer at once, as in a transaction. The applied index covers the caller's writes at whichever node.
		own.Executing = true
		own.LastIndex = n.srv.backend.NodeInfo().AppliedIndex
	}
	own.w.SetProtocol(wire.RESP3)
	handlers[call.Spec](own, own.w, call.Args)
	n.srv.calls.Audit.RecordScripted(client, call, own.w)
	return own.w.Bytes()
}

// changesScriptCache reports whether a command is SCRIPT LOAD or SCRIPT FLUSH. Cluster clients send those to all nodes,
// since each Redis replica has a cache of its own, so a follower forwards them.
func changesScriptCache(spec *command.Spec) bool {
	return spec.Name == "script|load" || spec.Name == "script|flush"
}

// AnswerScript answers the questions of a script that a follower forwards. The follower checks the permissions.
func (s *Server) AnswerScript(questions []byte) ([]byte, error) {
	if len(s.reporter.Recent.Samples()) == 0 { // Other nodes may ask while the backend is still opening.
		return nil, command.ErrNotStarted
	}
	return s.scripts.Answer(s.ctx, questions)
}
