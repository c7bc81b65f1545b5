package route

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// fanOut carries out the first commands of an application in steps. A step sends subrequests, and names the next step
// with then. That runs once all subrequests have ended. The fan-out ends with a step that names none.
type fanOut struct {
	router *Router
	now    time.Time
	next   func()
	// open counts the subrequests that have not ended, and bytes is the size of what the fan-out keeps.
	open, bytes int
	// After a shard has sent a subrequest elsewhere, the fan-out rests.
	began, restsUntil time.Time
	detours           int

	// emit, unless it is nil, passes on the replies that are ready. It may set awaited to the shard that holds up the
	// rest.
	emit    func()
	awaited Shard
	// hold, unless it is nil, takes all that the shards send but errors, in place of the application.
	hold func(from *Upstream, b []byte)
}

// subrequest is one command for one shard.
type subrequest struct {
	shard Shard
	id    string // is that of the shard, if the subrequest is one for each
	ended bool
	// call is the call of a scatter to which the subrequest belongs, or nil.
	call *splitCall
	// reply is nil if the command has not run, because the shard has sent it elsewhere.
	reply relay.Reply
}

func (e *subrequest) misrouted() bool { return e.reply == nil }
func (e *subrequest) failed() bool    { return e.misrouted() || e.reply.IsError() }

// failure returns the error of a subrequest that has failed.
func (e *subrequest) failure() relay.Reply {
	if e.misrouted() {
		return relay.ErrorReply(relay.ErrNoOwner)
	}
	return e.reply
}

// startFanOut takes the Session's upstream. The first step runs when the Session has returned.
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

// head returns the application's command. Its bytes last only for the present step.
func (f *fanOut) head() relay.Call { return f.router.main.Head() }

// answer answers the application's command.
func (f *fanOut) answer(reply relay.Reply) {
	f.checkLogin(reply)
	f.router.main.Answer(f.now, reply)
}

// checkLogin makes the application connect and log in again, if a shard no longer takes its login.
func (f *fanOut) checkLogin(reply relay.Reply) {
	f.router.mustLeave = f.router.mustLeave || reply.HasCode("WRONGPASS")
}

// send sends a subrequest when the present step ends.
func (f *fanOut) send(shard Shard, command []byte) *subrequest {
	e := &subrequest{shard: shard}
	u := f.router.upstreamAt(shard)
	u.subrequests = append(u.subrequests, e)
	u.outbox.Append(command)
	f.open++
	return e
}

// sendEach sends a subrequest to each of some shards.
func (f *fanOut) sendEach(owners []*Owner, commandFor func(*Owner) []byte) (subrequests []*subrequest) {
	for _, o := range owners {
		e := f.send(o.Shard, commandFor(o))
		e.id = o.ID
		subrequests = append(subrequests, e)
	}
	return subrequests
}

// done takes the reply to the Upstream's oldest subrequest.
func (u *Upstream) done(reply relay.Reply) {
	f := u.router.fanOut
	e := u.subrequests[0]
	u.subrequests[0] = nil // The array would keep the reply after it has been passed on.
	u.subrequests = u.subrequests[1:]
	if len(u.subrequests) == 0 {
		u.subrequests = nil
	}
	e.ended = true
	e.reply = bytes.Clone(reply)
	if e.call != nil && !e.misrouted() {
		u.lastReplied = e.call
	}
	f.open--
	f.bytes += len(reply)
	if f.hold != nil && !e.failed() {
		f.hold(u, reply)
	}
}

// retry makes step the next one, after a rest in which the Table may change. It returns false if the time for that is
// up.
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

// restart is retry for a fan-out that has changed nothing yet. It refuses the command in the end.
func (f *fanOut) restart(start func(*fanOut)) {
	f.bytes = 0
	again := func() {
		if f.table().Routed { // Otherwise the Session sends the command itself.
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

// verbatim gives every shard the same command.
func verbatim(command []byte) func(*Owner) []byte { return func(*Owner) []byte { return command } }

// owning gives each shard a command that it runs only if it owns exactly the slots that the Table says.
func owning(args ...[]byte) func(*Owner) []byte {
	return func(o *Owner) []byte {
		prefix := [][]byte{[]byte("REDOUBT"), []byte("LINK"), []byte("OWNING"), []byte(o.digest)}
		return respclient.AppendCommand(nil, append(prefix, args...)...)
	}
}
