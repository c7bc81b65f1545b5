package links

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Begin decides whether a numbered unit may run. If so, Begin returns the Reply to which the unit must write, and the
// caller must call End after the unit. Otherwise Begin writes an error to client and returns nil. A put-back always
// runs.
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

// End must be called after a unit that Begin has let run. If the unit's command has been carried out, the command takes
// its position, and its reply is kept if there is room. A command that is blocked, stopped or meant for another shard
// takes no position here.
func End(tx *engine.Tx) {
	t := of(&tx.State.Data)
	if t == nil || t.running == nil { // The unit was a put-back, which takes no position.
		return
	}
	tx.Proxy = link.Rules{}
	if tx.Elsewhere && tx.HasLevel(link.RoutingLevel) {
		// This shard does not serve the command's slots, so the proxy will send the command to another shard. The later
		// commands of the batch must not run before that command. So the batch is closed here.
		t.running.settled = true
		t.running.touch(tx.State.Now)
		t.finish(tx, false)
		return
	}
	if tx.Blocked {
		t.setWaiter(t.running, tx.State.Blocked.Last, tx.State.Now)
	}
	// A blocked command has not ended. Nor has a script that was stopped and rolled back, because its node will run the
	// script again (docs/adr/0048). Neither takes its position yet.
	t.finish(tx, !tx.Blocked && !tx.Stopped)
}

// SendElsewhere refuses a unit that Begin has let run, because this shard does not serve the unit's slots. End then
// closes the batch.
func SendElsewhere(tx *engine.Tx, u *command.Unit, r command.Reply) {
	tx.Elsewhere = true
	reject(tx, u, r, link.ErrElsewhere)
}

// reject answers a unit that does not run. The error ends with the connection's seal, a secret text by which the proxy
// tells this error from one that a script has made up.
func reject(tx *engine.Tx, u *command.Unit, client command.Reply, text string) {
	tx.Blocked = false
	text += engine.SealOf(client)
	if u.Txn {
		// RejectCall would count a call in the statistics, but a transaction that has not run has made no calls.
		client.Error(text)
		return
	}
	engine.RejectCall(client, text)
}

// beginBatch makes batch the link's newest batch, so that no command of an earlier batch can run any more. A command of
// the previous batch that is still blocked is unblocked, and the kept replies of that batch are dropped.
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

// takeBack is called for a put-back. pop is the step of the blocking pop whose element returns to its key. If the pop
// still counted as run, SETTLE would deliver the element, although the element is in the key again. So takeBack lowers
// the link's position by one, as if the pop had never run. It does nothing if the link is gone or has begun another
// batch.
//
// That is safe for two reasons. The pop is the last command of its batch that has run, because its connection has run
// nothing behind it. And no SETTLE has reported the pop. Every SETTLE, of any link, marks all pops so far as seen by a
// client (Pops.SeeAll), and a pop with that mark is never put back.
func (t *table) takeBack(l *openLink, pop *link.Step) {
	if l == nil || l.batch != pop.Batch || l.position != pop.Position+1 {
		return
	}
	l.position--
	// The pop's reply is still kept under the freed position. Closing the batch keeps any other command from taking
	// that position, so SETTLE never returns that reply.
	l.settled = true
}

// run starts an attempt at the link's current command. A command that blocks takes several attempts. run returns a
// Reply that records the reply and passes it to client.
func (t *table) run(l *openLink, client command.Reply) command.Reply {
	t.running = l
	t.recorder.begin(client, l.flags, t.kept.bytesMax)
	t.recorder.inTxn = t.unit != nil && t.unit.Txn
	return &t.recorder
}

// Resume implements engine.Links. It is called before a blocked call runs again, and returns the Reply to which the
// call must write. If the call belongs to a link, that Reply also records what is written.
func (t *table) Resume(waiter uint64, client command.Reply) command.Reply {
	if l := t.byWaiter[waiter]; l != nil {
		return t.run(l, client)
	}
	return client
}

// EndRun implements engine.Links. It is called after a blocked call has run again. If the call belongs to a link and is
// no longer blocked, the call takes its position, and its reply is kept if there is room.
func (t *table) EndRun(tx *engine.Tx) { t.finish(tx, !tx.Blocked) }

// finish ends the attempt that run has started. ended is false if the command has not been carried out, for example
// because it is blocked. Otherwise the command takes its position, even if its reply is an error, and the reply is kept
// if there is room.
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
	// Keep any other reply, with one exception: nothing is kept of a transaction that only reads, if one of its
	// elements was too large to record.
	case writes || !t.recorder.lostElement:
		t.kept.keep(&l.replies, position, reply, writes)
	}
}

// mayWrite reports whether a call may have changed data. Use mayWrite only after the call's unit has run, because the
// execution sets the call's Spec. A call without a Spec counts as no write.
func mayWrite(c command.Call) bool { return c.Spec != nil && !c.Spec.Is(command.ReadOnly) }

// Unblocked implements engine.Links. It records that a call is no longer blocked, if the call belongs to a link.
func (t *table) Unblocked(waiter uint64, now int64) {
	if l := t.byWaiter[waiter]; l != nil {
		t.setWaiter(l, 0, now)
	}
}

// PutBackStep implements engine.Links. It returns the step that a put-back of the running command would have to carry,
// so that the put-back can find the command's link and free the command's position (see takeBack). It returns the zero
// Step if the running command belongs to no link.
func (t *table) PutBackStep() link.Step {
	l := t.running
	if l == nil {
		return link.Step{}
	}
	return link.Step{Link: l.id, Batch: l.batch, Position: l.position, Flags: link.PutBack, User: []byte(l.owner.name)}
}

// MayBypass reports whether the leader may answer the batch of a step without the log, given that the batch would
// change nothing (docs/adr/0094). It returns true only if the link exists, the batch is newer than the link's, and no
// command of the link is blocked.
//
// MayBypass also returns false if the log has seen no use of the link in the last 15 s. The reason is that the cluster
// and an old proxy count uses differently. The cluster does not count a batch outside the log, and so drops the link 60
// s after the last logged use. A proxy of release 0.5.0 does count that batch, and relies on the link for another 40 s.
// With 15 s as the limit, those 40 s end before the link is dropped.
func MayBypass(d *engine.Data, step *link.Step, now int64) bool {
	l := of(d).find(step.Link, step.User)
	return l != nil && step.Batch > l.batch && l.waiter == 0 && now-l.used < idleMillis/4
}
