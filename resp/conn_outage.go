package resp

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// What a client of the standalone port meets while the cluster is in trouble is decided by package outage.

// outageConn implements outage.Conn.
type outageConn struct{ c *conn }

func (o outageConn) Submit(p *command.Proposal) {
	if !o.c.holdForLogin(p) {
		o.c.srv.hangups.Propose(p)
	}
}

func (o outageConn) HungUp() bool  { return o.c.sock.Presence() != caller.Present }
func (o outageConn) Closing() bool { return o.c.Shared.Closing.Load() }
func (o outageConn) Removed() bool { return o.c.srv.backend.Removed() }
func (o outageConn) Buffered() bool {
	return !o.c.batch.Empty() || o.c.rd.Pending() > 0 || o.c.rd.Buffered()
}
func (o outageConn) HasInput() bool  { return o.c.sock.HasInput() }
func (o outageConn) ReplyBytes() int { return o.c.w.Len() }

// confirmThroughOutage is confirm at the standalone port.
func (c *conn) confirmThroughOutage() (leaderClock bool, err error) {
	err = c.outage.Await(false, func(deadline time.Time) (err error) {
		if digest := c.link.ReadQuorum(); digest != 0 && c.srv.reads.AwaitForProxy(digest) == nil {
			leaderClock = true
			return nil
		}
		leaderClock, err = c.srv.reads.ConfirmOnce(&c.Session, &c.proof, deadline)
		return err
	})
	return leaderClock, c.srv.roles.WrapCause(err)
}

// askLeader runs a step of a script's preparation that needs the leader's answers.
func (c *conn) askLeader(ask func() error) (err error) {
	if c.outage == nil {
		return ask()
	}
	if failure := c.outage.Await(true, func(time.Time) error {
		if err = ask(); errors.Is(err, command.ErrLeaderUnknown) {
			return err
		}
		return nil
	}); failure != nil {
		return failure
	}
	return err
}

// awaitData waits while a node loads its data, and returns the result of checkCommand for the standalone port.
func (c *conn) awaitData(spec *command.Spec, args [][]byte, text string) string {
	c.flush()
	if role.IsLoading(text) {
		if err := c.outage.Await(true, func(time.Time) error {
			if text = c.checkCommand(spec, args); role.IsLoading(text) {
				return command.ErrNotStarted
			}
			return nil
		}); err != nil {
			text = c.srv.roles.WithCause(role.ErrLoading)
		}
	}
	switch {
	case !role.IsLoading(text) && wire.ErrorCode(text) == "LOADING":
		c.outage.CloseAfterReply()
		return text
	case spec != nil && spec.Is(command.Blocking) && !c.Txn.Open:
		return c.outage.WordBlocking(text)
	}
	return c.outage.Word(text)
}

// proposalOver must be called when the connection's proposal has finished.
func (c *conn) proposalOver() {
	c.inflow.End(c.prop.Outcome == command.Applied)
	switch c.prop.Outcome {
	case command.Applied:
		c.outage.Wrote(c.prop)
	case command.Unknown:
		c.batch.NoteDoubt()
	}
	c.renewReplyDeadline()
}
