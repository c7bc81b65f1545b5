package links

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Begin decides whether a numbered unit may run. If so, Begin returns the Reply to which the unit must write, and the
// caller must call End after the unit. Otherwise Begin writes an error to client and returns nil.
//
// The unit of an EntryPutBack may carry a step too, but that step only names the pop that the unit undoes. Begin always
// lets that unit run.
func Begin(tx *engine.Tx, u *command.Unit, client command.Reply) command.Reply {
	t := of(&tx.State.Data)
	step := &u.Step
	l := t.find(step.Link, step.User)
	if step.Flags&link.PutBack != 0 {
		if l != nil && l.endsWith(step.Batch, step.Position) {
			l.takeBack()
		}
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
// its position, and its reply is kept if there is room. In three cases the command has not been carried out, and takes
// no position here:
//
//   - The command is blocked, like a BLPOP that waits for an element.
//   - The command is a script that was stopped and rolled back, and that its node will run again.
//   - The command's keys belong to another shard.
func End(tx *engine.Tx) {
	t := of(&tx.State.Data)
	if t == nil || t.running == nil { // The unit was a put-back, which takes no position.
		return
	}
	tx.Proxy = link.Rules{}
	if tx.Elsewhere && tx.HasLevel(release.LevelRouting) {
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
	// A blocked command has not ended, so it does not take its position yet. The same holds for a stopped script. A
	// script is stopped, for example, if it calls INFO and the entry does not carry the answer that all nodes must use.
	// The script is then rolled back, and the node that has proposed it will run it again (docs/adr/0048).
	t.finish(tx, !tx.Blocked && !tx.Stopped)
}

// SendElsewhere refuses a unit that Begin has let run, because this shard does not serve the unit's slots. End then
// closes the batch.
func SendElsewhere(tx *engine.Tx, u *command.Unit, r command.Reply) {
	tx.Elsewhere = true
	reject(tx, u, r, link.ErrElsewhere)
}

// reject answers a unit that does not run, with the error text followed by the connection's seal.
//
// The proxy takes such an error as proof that the command has not run. But a script that has run could return an error
// with the same text. The seal tells the two apart: it is a random text that the node and the proxy know, and that no
// script can learn.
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

// MayBypass reports whether the link allows the leader to answer a batch without logging it. The leader wants to do
// that if the batch would change nothing, like an LPOP of an empty list (docs/adr/0094). step names the link and the
// batch. MayBypass returns true if all of these hold:
//
//   - The link exists.
//   - The batch has a higher number than the link's newest batch in the log.
//   - No command of the link is blocked.
//   - The log has seen a use of the link in the last 15 s.
//
// The last condition keeps a link from expiring while a proxy relies on it. The cluster drops a link 60 s after its
// last logged use, and a batch outside the log is no such use. But a proxy of release 0.5.0 relies on the link for 40 s
// after any batch, logged or not. If the batch comes less than 15 s after the last logged use, those 40 s end within
// 55 s of that use, while the link still exists.
func MayBypass(d *engine.Data, step *link.Step, now int64) bool {
	l := of(d).find(step.Link, step.User)
	return l != nil && step.Batch > l.batch && l.waiter == 0 && now-l.used < link.IdleMillis/4
}
