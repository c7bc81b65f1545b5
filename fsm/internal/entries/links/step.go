package links

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Begin decides whether a numbered unit runs. If so, it returns the receiver of the unit's reply, and End must follow
// the unit. Otherwise it answers the client and returns nil.
func Begin(tx *engine.Tx, u *command.Unit, client command.Reply) command.Reply {
	t := of(&tx.State.Data)
	step := &u.Step
	l := t.find(step.Link, step.User)
	if step.Flags&link.PutBack != 0 {
		t.takeBack(l, step)
		return client
	}
	if l == nil {
		reject(tx, u, client, link.ErrNoLink)
		return nil
	}
	if step.Batch > l.batch && step.Position == 0 {
		t.beginBatch(tx, l, step.Batch)
	}
	isNext := step.Batch == l.batch && step.Position == l.position
	if !isNext || l.settled || l.waiter != 0 {
		t.counts.skipped++
		reject(tx, u, client, link.ErrSkipped)
		return nil
	}
	l.flags = step.Flags
	tx.Proxy = step.Rules
	tx.Elsewhere = false
	t.unit = u
	return t.run(l, client)
}

// End completes the unit that Begin has let run.
func End(tx *engine.Tx) {
	t := of(&tx.State.Data)
	if t == nil || t.running == nil { // It was a put-back.
		return
	}
	tx.Proxy = link.Rules{}
	if tx.Elsewhere && tx.HasLevel(link.RoutingLevel) {
		// The proxy takes the command to another shard, and the later ones must not overtake it.
		t.running.settled = true
		t.running.touch(tx.State.Now)
		t.finish(tx, false)
		return
	}
	if tx.Blocked {
		t.setWaiter(t.running, tx.State.Blocked.Last, tx.State.Now)
	}
	// A script that lacks an answer has not ended either, because it will be proposed again (docs/adr/0048).
	t.finish(tx, !tx.Blocked && !tx.Stopped)
}

// SendElsewhere refuses a unit that Begin has let run.
func SendElsewhere(tx *engine.Tx, u *command.Unit, r command.Reply) {
	tx.Elsewhere = true
	reject(tx, u, r, link.ErrElsewhere)
}

func reject(tx *engine.Tx, u *command.Unit, client command.Reply, text string) {
	tx.Blocked = false
	text += engine.SealOf(client)
	if u.Txn {
		client.Error(text) // A transaction that has not run has no calls to count.
		return
	}
	engine.RejectCall(client, text)
}

// beginBatch fences the earlier batches of a link, and ends their wait.
func (t *table) beginBatch(tx *engine.Tx, l *openLink, batch uint64) {
	endWait(tx, l)
	l.batch = batch
	l.position = 0
	l.settled = false
	t.kept.clear(&l.replies, reusedBytesMax)
}

func endWait(tx *engine.Tx, l *openLink) {
	if l.waiter != 0 {
		tx.State.Unblock(tx, l.waiter, command.UnblockGone)
	}
}

// takeBack makes a pop that is being put back count as not run, or SETTLE would deliver its element a second time.
// The pop is still the last command of its batch, because its connection has run nothing behind it. And no SETTLE has
// reported it, because that would have prevented the put-back.
func (t *table) takeBack(l *openLink, pop *link.Step) {
	if l == nil || l.batch != pop.Batch || l.position != pop.Position+1 {
		return
	}
	l.position--
	l.settled = true // So no other command takes the position, and the pop's record is never replayed.
}

func (t *table) run(l *openLink, client command.Reply) command.Reply {
	t.running = l
	t.recorder.begin(client, l.flags, t.kept.bytesMax)
	t.recorder.inTxn = t.unit != nil && t.unit.Txn
	return &t.recorder
}

// Resume implements engine.Links.
func (t *table) Resume(waiter uint64, client command.Reply) command.Reply {
	if l := t.byWaiter[waiter]; l != nil {
		return t.run(l, client)
	}
	return client
}

// EndRun implements engine.Links.
func (t *table) EndRun(tx *engine.Tx) { t.finish(tx, !tx.Blocked) }

// finish ends an attempt. A command that has ended takes its position, whatever its reply is.
func (t *table) finish(tx *engine.Tx, ended bool) {
	l := t.running
	if l == nil {
		return
	}
	writes := t.unit == nil || slices.ContainsFunc(t.unit.Calls, mayWrite)
	t.running, t.unit = nil, nil
	reply := t.recorder.end()
	if !ended {
		return
	}
	position := int64(l.position)
	l.position++
	l.touch(tx.State.Now)
	switch elements := t.recorder.elements; {
	case writes && len(reply) > 0 && len(elements) > 0:
		t.kept.keepTxn(&l.replies, position, reply, elements)
	case writes || !t.recorder.lostElement: // The reply to a transaction that only reads is whole or lost.
		t.kept.keep(&l.replies, position, reply, writes)
	}
}

// mayWrite is for a call that has been executed, which has set its Spec.
func mayWrite(c command.Call) bool { return c.Spec != nil && !c.Spec.Is(command.ReadOnly) }

// Unblocked implements engine.Links.
func (t *table) Unblocked(waiter uint64, now int64) {
	if l := t.byWaiter[waiter]; l != nil {
		t.setWaiter(l, 0, now)
	}
}

// PutBackStep implements engine.Links.
func (t *table) PutBackStep() link.Step {
	l := t.running
	if l == nil {
		return link.Step{}
	}
	return link.Step{Link: l.id, Batch: l.batch, Position: l.position, Flags: link.PutBack, User: []byte(l.owner.name)}
}

// MayBypass reports whether the batch of a step may be answered without the log. The batch must be one that would run.
// And a batch outside the log does not keep its link alive, although a proxy of 0.5.0 counts that batch as a use. So
// the link must have been used so recently that it outlasts the 40 s for which such a proxy keeps an idle link.
func MayBypass(d *engine.Data, step *link.Step, now int64) bool {
	l := of(d).find(step.Link, step.User)
	return l != nil && step.Batch > l.batch && l.waiter == 0 && now-l.used < idleMillis/4
}
