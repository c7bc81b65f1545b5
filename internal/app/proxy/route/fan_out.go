package route

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// fanOut carries out the head command, or several commands in the case of a scatter, by means of subrequests.
//
// It works in steps, each of which is a function. A step calls f.send to add subrequests, and f.then to name the next
// step. The next step runs once all subrequests have ended. The fan-out ends after a step that names no next step. For
// example, the first step for DBSIZE sends a subrequest to each shard, and the second step adds up the replies and
// answers the application.
type fanOut struct {
	router *Router
	now    time.Time
	next   func()
	// open counts the subrequests that have not ended.
	//
	// bytes is roughly the memory of the commands and replies that the fan-out keeps.
	open, bytes int
	// began is when the fan-out started. Misrouted subrequests are tried again until the proxy's timeout has passed
	// since then (see retry).
	//
	// restsUntil is the end of the pause before the next attempt, or zero if the fan-out is not pausing.
	began, restsUntil time.Time
	// detours counts how often retry has scheduled another attempt.
	detours int

	// emit gives the application the replies that are ready. It is set by a scatter, and nil otherwise. proceed calls
	// it each time that something has happened, such as the arrival of a reply.
	emit func()
	// awaited is the shard from which a scatter awaits the reply that the application must get next, or nil. emit sets
	// this field.
	awaited Shard
	// hold is set while subscriptions change, and nil otherwise. It collects the confirmations and messages that the
	// shards send, so that the fan-out can pass them on in the right order. Errors and invalidations are not passed to
	// hold.
	hold func(from *Upstream, b []byte)
}

// subrequest is one command for one shard.
type subrequest struct {
	shard Shard
	id    string // is the shard's id for use in error texts, or empty where none is needed
	ended bool
	// call is the call of a scatter to which the subrequest belongs, or nil.
	call *splitCall
	// reply is nil until the subrequest has ended. It stays nil if the subrequest was misrouted, which means that the
	// command has not run. Either the shard has answered this subrequest with ELSEWHERE, or it has answered an earlier
	// one so. In the second case, the helper treats all the subrequests that it still has as misrouted too.
	reply relay.Reply
	pop   *relay.HeldPop // is nil unless the reply has popped elements
}

func (e *subrequest) misrouted() bool { return e.reply == nil }
func (e *subrequest) failed() bool    { return e.misrouted() || e.reply.IsError() }

// failure returns the error of a subrequest that has failed. For a misrouted subrequest, that is relay.ErrNoOwner.
func (e *subrequest) failure() relay.Reply {
	if e.misrouted() {
		return relay.ErrorReply(relay.ErrNoOwner)
	}
	return e.reply
}

// startFanOut begins a fan-out whose first step is start, and hands the Session's Upstream over to its helper.
// startFanOut is called from within the Session, so the first step does not run yet. Router.proceed runs it after the
// Session's method has returned.
func (r *Router) startFanOut(now time.Time, start func(*fanOut)) {
	r.releaseUpstream()
	f := &fanOut{router: r, began: now}
	f.then(func() { start(f) })
	r.fanOut = f
}

// proceed runs the next step, or ends the fan-out. It returns false if the fan-out has to wait.
func (f *fanOut) proceed(now time.Time) bool {
	r := f.router
	f.now = now
	if f.emit != nil {
		f.emit()
	}
	if r.closed || f.open > 0 || now.Before(f.restsUntil) {
		return false
	}
	step := f.next
	if step == nil {
		r.endFanOut()
		r.main.Resume(now)
		return true
	}
	f.next = nil
	f.restsUntil = time.Time{}
	step()
	for _, u := range r.upstreams {
		if u.outbox.Len() > 0 {
			u.setMode()
			u.helper.Run(now, u.outbox.Bytes())
			u.outbox.Reset()
		}
	}
	return true
}

func (f *fanOut) then(step func()) { f.next = step }

func (f *fanOut) table() *Table { return f.router.table }

// head returns the command that the fan-out carries out, which is the Session's head command. The command's bytes are
// valid only during the present step.
func (f *fanOut) head() relay.Call { return f.router.main.Head() }

// answer gives the application the reply to the head command.
func (f *fanOut) answer(reply relay.Reply) {
	f.checkLogin(reply)
	f.router.main.Answer(f.now, reply)
}

// checkLogin has the application's connection closed if reply shows that a shard no longer accepts its password. The
// application must then connect and log in again.
func (f *fanOut) checkLogin(reply relay.Reply) {
	f.router.mustLeave = f.router.mustLeave || reply.HasCode("WRONGPASS")
}

// send adds a subrequest for a shard. The command is sent when the present step has returned.
func (f *fanOut) send(shard Shard, command []byte) *subrequest {
	e := &subrequest{shard: shard}
	u := f.router.upstreamAt(shard)
	u.subrequests = append(u.subrequests, e)
	u.outbox.Append(command)
	f.open++
	return e
}

// sendEach adds one subrequest for each of the owners. commandFor returns the command for an owner.
func (f *fanOut) sendEach(owners []*Owner, commandFor func(*Owner) []byte) (subrequests []*subrequest) {
	for _, o := range owners {
		e := f.send(o.Shard, commandFor(o))
		e.id = o.ID
		subrequests = append(subrequests, e)
	}
	return subrequests
}

// sendChange is sendEach for a head command that changes something at each shard, such as its data or its
// configuration. If the command is a write, sendChange also marks the shards, so that a later WAIT asks them. FLUSHALL
// is such a write, whereas CONFIG SET is not.
func (f *fanOut) sendChange(owners []*Owner, commandFor func(*Owner) []byte) []*subrequest {
	if f.head().Spec.Is(command.Write) {
		for _, o := range owners {
			f.router.upstreamAt(o.Shard).wrote = true
		}
	}
	return f.sendEach(owners, commandFor)
}

// done is called by the Upstream's helper with the reply to the oldest open subrequest. The reply is nil if that
// subrequest was misrouted.
func (u *Upstream) done(reply relay.Reply) {
	f := u.router.fanOut
	e := u.subrequests[0]
	u.subrequests[0] = nil // Otherwise the slice's array would keep the reply from being freed.
	u.subrequests = u.subrequests[1:]
	if len(u.subrequests) == 0 {
		u.subrequests = nil
	}
	e.ended = true
	e.reply = bytes.Clone(reply)
	if e.call != nil && e.call.writes {
		e.pop = u.helper.TakeHeldPop()
	}
	if e.call != nil && !e.misrouted() {
		u.lastReplied = e.call
	}
	f.open--
	f.bytes += len(reply)
	if f.hold != nil && !e.failed() {
		f.hold(u, reply)
	}
}

// retry asks for a newer Table, and schedules the given step to run after a pause. If the fan-out has already taken
// longer than the proxy's timeout, retry does nothing and returns false.
func (f *fanOut) retry(step func()) bool {
	if f.now.Sub(f.began) > f.router.cluster.Shared.Timeout {
		return false
	}
	f.router.cluster.Refresh()
	f.restsUntil = f.now.Add(relay.DetourPause(f.detours))
	f.detours++
	f.then(step)
	return true
}

// restart runs the fan-out again from its first step, start, after a pause. It may be used only if the attempt so far
// is safe to repeat. Once the proxy's timeout has passed, restart refuses the command and the rest of the pipeline
// instead.
func (f *fanOut) restart(start func(*fanOut)) {
	f.bytes = 0
	again := func() {
		// A new Table may have arrived during the pause. If that Table is not Routed, one node can answer every
		// command. The fan-out then just ends, and the Session sends the command itself.
		if f.table().Routed {
			start(f)
		}
	}
	if !f.retry(again) {
		f.router.main.RefuseRest(f.now)
		f.answer(relay.ErrorReply(relay.ErrNoOwner))
	}
}

// firstError returns the first error that a shard has given, or nil.
func firstError(subrequests []*subrequest) relay.Reply {
	for _, e := range subrequests {
		if e.reply.IsError() {
			return e.reply
		}
	}
	return nil
}

func anyMisrouted(subrequests []*subrequest) bool {
	return slices.ContainsFunc(subrequests, (*subrequest).misrouted)
}

func encode(args ...string) []byte { return respclient.AppendCommand(nil, args...) }

// verbatim returns an argument for sendEach that gives every shard the same command.
func verbatim(command []byte) func(*Owner) []byte { return func(*Owner) []byte { return command } }

// owning returns an argument for sendEach that wraps a command in REDOUBT LINK OWNING. A shard runs the wrapped command
// only if it owns exactly the slots that the Table lists for it, and answers ELSEWHERE otherwise.
func owning(args ...[]byte) func(*Owner) []byte {
	return func(o *Owner) []byte {
		prefix := [][]byte{[]byte("REDOUBT"), []byte("LINK"), []byte("OWNING"), []byte(o.digest)}
		return respclient.AppendCommand(nil, append(prefix, args...)...)
	}
}
