package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// slotHoldTimeout is how long a command waits for its slot to get an owner. Many client libraries pass TRYAGAIN on to
// the application, so it outlasts a failover. It stays below the read timeout of go-redis, which would resend a write.
const slotHoldTimeout = 2500 * time.Millisecond

// hold waits while the owner of a command's slot is in doubt, and returns the result of checkCommand.
func (c *conn) hold(spec *command.Spec, args [][]byte) string {
	text, limit := errSlotInDoubt, c.srv.timeouts.slotHold
	if time.Since(c.heldInVain) > limit {
		c.awaitShards(limit, func() bool {
			text = c.checkCommand(spec, args)
			return text != errSlotInDoubt
		})
	}
	if text == noLeaderText {
		text = c.awaitLeader(spec, args)
	}
	if text != errSlotInDoubt {
		return text
	}
	// The rest of a pipeline has waited just as long, but a client that tries again gets the full time.
	c.heldInVain = time.Time{}
	if c.rd.Pending() > 0 || netpoll.Unread(c.sock) > 0 {
		c.heldInVain = time.Now()
	}
	return c.srv.holdFailure(c.slotOf(spec, args))
}

// holdFailure returns the reply to a command that cannot be held any longer.
func (s *Server) holdFailure(slot int) string {
	st, routes := s.backend.Slots(), s.backend.RoutingTable()
	switch owner := s.otherOwner(slot); {
	case owner != nil:
		return movedTo(slot, owner)
	case st != nil && st.Fenced:
		return errFenced
	case routes == nil || routes.Owner(slot) == nil:
		return errSlotUnowned
	}
	return errSlotInDoubt
}

// throttle delays a write to a slot whose migration has to catch up, and returns the result of checkCommand.
func (c *conn) throttle(spec *command.Spec, args [][]byte) string {
	b, slot := c.srv.backend, c.slotOf(spec, args)
	delay := b.WriteDelay(slot, transaction.CallBytes(spec, args)+int(c.Txn.CallsBytes))
	if delay <= 0 {
		return ""
	}
	c.awaitShards(delay, func() bool { return !b.Throttled(slot) || !b.Slots().Owns(slot) })
	return c.checkCommand(spec, args)
}

// awaitShards answers the earlier commands, and then blocks the client until a change of the shards makes done true.
// It also returns after limit, and if the client hangs up, because it may then send the command again elsewhere.
func (c *conn) awaitShards(limit time.Duration, done func() bool) {
	over := time.After(limit)
	c.flushBeforeBlocking()
	c.beginBlocked(0, nil)
	defer c.endBlocked()
	for c.unblockReason() == 0 {
		changed := c.srv.backend.ShardsChanged()
		if done() || c.Shared.Closing.Load() {
			return
		}
		select {
		case <-changed:
		case <-c.outOfBand:
		case <-over:
			return
		case <-c.Ctx.Done():
			c.Quit = true
		}
	}
}
