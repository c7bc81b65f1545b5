package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
)

// A no-op is a write that changes nothing, such as RPOP of an empty list, or SET NX of a lock that is held. A batch
// whose writes are all no-ops is served as a linearizable read, in three steps (docs/adr/0094):
//
//  1. The first look at the leader's state only saves time. If a write would succeed, the batch is proposed at once.
//  2. A read-index round confirms the state. A write never trusts a lease, so neither does a no-op.
//  3. The second look decides, and executes the whole batch under the same hold of the lock.
//
// If the round fails, or the second look finds that a write would succeed, no command has had an effect or a reply. The
// batch is then proposed unchanged, with the numbers that a proxy has given to its commands.

// noOpReadStepsMax bounds the reads that share a batch with no-ops, because the batch must be a brief read.
const noOpReadStepsMax = 20_000

// looksLikeNoOps takes the first look at a step that would be proposed. If it returns true, the batch must get its
// round and its second look. A batch has one attempt at most.
func (c *conn) looksLikeNoOps(step batch.Step, noWait bool) bool {
	viewer := c.srv.backend
	whole := step.Items == c.batch.Len() && !c.link.Active() // More numbered commands may need the log.
	brief := step.ReadSteps <= noOpReadStepsMax && step.Bytes <= c.srv.limits.EntryBytesMax
	if !whole || !brief || !c.batch.MayBeNoOps(viewer) {
		return false
	}
	o := command.ReadOptions{Corrections: viewer.KnownCorrections(), Clock: viewer.Time().UnixMilli(), NoWait: noWait}
	if !c.mayServeNoOps() || !viewer.AreNoOps(c.batchCalls(), c.proxyBatch(), o) {
		return false
	}
	c.batch.NoteLook(time.Now())
	return true
}

// mayServeNoOps is false if the batch might be refused or held. Such a batch takes the way of every write, and so gets
// the same refusal.
func (c *conn) mayServeNoOps() bool {
	s, items := c.srv, c.batch.Items()
	switch {
	case c.outage.Refusing(), c.Shared.Killed.Load():
		return false
	case !s.backend.Leading(), s.pauses.Active(), s.backend.WriteError() != nil, c.roles().CheckWrite() != "":
		return false
	case c.Tracking != nil && slices.ContainsFunc(items, isRead): // Each read has its own state of CLIENT CACHING.
		return false
	}
	return !s.memoryIsFull() || !slices.ContainsFunc(items, needsMemory)
}

func isRead(it batch.Item) bool      { return it.Kind == batch.Read }
func needsMemory(it batch.Item) bool { return it.Spec.Is(command.DenyOOM) }

// batchCalls returns the calls of a batch that has no transaction. The slice is valid until the next read.
func (c *conn) batchCalls() []command.Call {
	c.run.calls = c.run.calls[:0]
	for _, it := range c.batch.Items() {
		c.run.calls = append(c.run.calls, it.Call)
	}
	return c.run.calls
}

func (c *conn) proxyBatch() link.Step { return c.link.StepOf(c.batch.Head().Number) }

// serveNoOps makes all three steps for a connection that may wait. It reports whether it has answered the batch.
func (c *conn) serveNoOps(step batch.Step) bool {
	return c.looksLikeNoOps(step, false) && c.srv.backend.ConfirmRead() == nil && c.answerNoOps(false)
}

// answerNoOps takes the second look, after a round that has succeeded. It reports whether it has answered the batch.
func (c *conn) answerNoOps(noWait bool) bool {
	if !c.mayServeNoOps() {
		return false
	}
	items, mark, o := c.batch.Items(), c.w.Len(), c.readOptions(true)
	o.NoWait = noWait
	o.Copies = longread.Never{}
	c.groupQuickCalls(items)
	if !c.srv.backend.ViewNoOps(c.batchCalls(), c.proxyBatch(), o, c.w) {
		c.dropReplies(mark)
		return false
	}
	// As after any write, WAIT covers all that the client may have seen.
	c.LastIndex = c.srv.backend.AppliedIndex()
	c.SawLeader = true
	c.complete(items, c.batch.LookedAt(), mark)
	return true
}

// endNoOpRound answers or proposes a batch whose round an event loop has begun. err is the result of that round. If
// noWait is set, the caller must not wait for the state machine's lock.
func (l *eventLoop) endNoOpRound(c *conn, err error, noWait bool) {
	if err == nil && c.answerNoOps(noWait) {
		l.deliver(c)
		return
	}
	l.offload(c, func() bool {
		if err == nil && noWait { // The state machine may only have been locked.
			c.answerNoOps(false)
		}
		return c.flushAndSend()
	})
}
