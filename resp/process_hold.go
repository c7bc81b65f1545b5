package resp

import (
	"context"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
)

// slotHoldTimeout is how long a command waits for its slot to get an owner. Many client libraries pass TRYAGAIN on to
// the application, so it outlasts a failover. It stays below the read timeout of go-redis, which would resend a write.
const slotHoldTimeout = 2500 * time.Millisecond

// hold waits while the owner of a command's slot is in doubt, and returns the result of checkCommand.
func (c *conn) hold(spec *command.Spec, args [][]byte) string {
	text, limit := routing.ErrSlotInDoubt, c.srv.timeouts.slotHold
	if time.Since(c.heldInVain) > limit {
		c.awaitShards(limit, func() bool {
			text = c.checkCommand(spec, args)
			return text != routing.ErrSlotInDoubt
		})
	}
	if text == role.ErrNoLeader {
		text = c.awaitLeader(spec, args)
	}
	if text != routing.ErrSlotInDoubt {
		return text
	}
	// The rest of a pipeline has waited just as long, but a client that tries again gets the full time.
	c.heldInVain = time.Time{}
	if c.sock.HasInput() {
		c.heldInVain = time.Now()
	}
	return c.srv.router.HoldFailure(c.srv.router.SlotOf(&c.Session, spec, args))
}

// throttle delays a write to a slot whose migration has to catch up, and returns the result of checkCommand.
func (c *conn) throttle(spec *command.Spec, args [][]byte) string {
	b, slot := c.srv.backend, c.srv.router.SlotOf(&c.Session, spec, args)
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

// writesNow reports whether a command is about to change keys, and is not just being queued.
func (c *conn) writesNow(spec *command.Spec, args [][]byte) bool {
	writes := func(q transaction.Call) bool { return !q.Spec.Is(command.PubSub) && c.goesToLog(q.Spec, q.Args) }
	if c.Txn.Open {
		return spec.Name == "exec" && slices.ContainsFunc(c.Txn.Calls, writes)
	}
	return writes(transaction.Call{Spec: spec, Args: args})
}

// awaitLeader waits briefly for an election to end, and returns the result of checkCommand.
func (c *conn) awaitLeader(spec *command.Spec, args [][]byte) string {
	c.flush()
	ctx, cancel := context.WithTimeout(c.Ctx, role.LeaderWaitTimeout)
	defer cancel()
	held := c.roles().HoldsWrites()
	for tick.Sleep(ctx, role.LeaderRetry) {
		// Most libraries resend a command that got no reply, with its whole pipeline. So a leader ends one that has begun.
		endsPipeline := (c.w.Len() > 0 || c.pace.sent) && c.srv.backend.Leading()
		// A library that hears of a new leader may drop its connections, and send their commands there.
		movedOn := held && !c.srv.backend.Leading() && c.sock.Presence() != caller.Present
		if c.Shared.Closing.Load() && !endsPipeline || movedOn {
			c.Quit = true
			break
		}
		if text := c.checkCommand(spec, args); text != role.ErrNoLeader {
			return text
		}
	}
	return c.roles().WithCause(role.ErrNoLeader)
}
