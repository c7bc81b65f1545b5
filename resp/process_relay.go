package resp

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// A follower accepts PUBLISH, as a Redis replica does. The message must reach the clients of all nodes, so it is
// relayed to the leader and goes through the log.

// relayed reports whether a node that accepts no writes relays this command to the leader.
func relayed(spec *command.Spec) bool { return spec.MayLog() && spec.Is(command.PubSub) }

// relay sends the messages in flight to the leader, and writes their replies if they were applied.
func (c *conn) relay() {
	c.relayProposal(c.prop)
	if c.prop.Outcome != command.Applied {
		return
	}
	if c.Reply == session.ReplyOn {
		c.takePushes(noLimit) // The client's own messages precede the replies.
	}
	for _, it := range c.flight.items {
		c.replyRelayed(it.Spec, it.Args)
		c.w.EndCall()
	}
}

// relayProposal relays a proposal and waits for its outcome, and for the end of a pause at the leader.
func (c *conn) relayProposal(p *command.Proposal) {
	c.relayOnce(p)
	for c.adoptPause(p) && c.srv.pauses.WaitWrites(c.Ctx) {
		c.relayOnce(p)
	}
}

func (c *conn) relayOnce(p *command.Proposal) {
	ctx, cancel := context.WithTimeout(c.Ctx, c.srv.cfg.Duration("write-timeout-ms"))
	defer cancel()
	p.Reply = command.Discard
	items := c.flight.items
	if items == nil { // A transaction that runs as a read is not in flight.
		items = c.batch.Items()
	}
	c.flight.author.Sign(p, c.srv.users, &c.Session, items)
	if c.confirmSender(p) {
		c.srv.backend.Relay(ctx, p)
	}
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

// forwardNow has the leader log one call, and writes its reply. It leaves the current batch alone.
func (c *conn) forwardNow(args [][]byte) {
	w := wire.NewWriter()
	w.SetProtocol(c.w.Protocol())
	p := command.NewProposal(w)
	p.AddCall(c.DB, args)
	p.Forward = true
	call := command.Call{Spec: c.srv.table.Lookup(args), DB: c.DB, Args: args}
	c.flight.author.Sign(p, c.srv.users, &c.Session, []batch.Item{{Call: call, Kind: batch.Write}})
	if c.confirmSender(p) {
		c.srv.backend.Propose(p)
	}
	<-p.Done
	if p.Outcome != command.Applied {
		c.w.Error(c.roles().ExplainRefusal(role.Refusal(&c.Session, writes.OutcomeText(p.Outcome, p.Err))))
		return
	}
	c.LastIndex = p.Index
	c.w.Notes().Logged(audit.PositionOf(p, 1))
	wire.Replay(w.Bytes(), c.w)
}
