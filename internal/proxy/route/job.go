package route

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// job carries out the first commands of an application in steps. A step sends errands, and names the next step with
// then. That runs once all errands have ended. The job ends with a step that names none.
type job struct {
	router *Router
	now    time.Time
	next   func()
	// open counts the errands that have not ended, and bytes is the size of what the job keeps.
	open, bytes int
	// After a shard has sent an errand elsewhere, the job rests.
	began, restsUntil time.Time
	detours           int

	// emit, unless it is nil, passes on the replies that are ready. It may set awaited to the shard that holds up the
	// rest.
	emit    func()
	awaited Shard
	// hold, unless it is nil, takes all that the shards send but errors, in place of the application.
	hold func(from *Leg, b []byte)
}

// errand is one command for one shard.
type errand struct {
	shard Shard
	id    string // is that of the shard, if the errand is one for each
	ended bool
	// reply is nil if the command has not run, because the shard has sent it elsewhere.
	reply relay.Reply
}

func (e *errand) misrouted() bool { return e.reply == nil }
func (e *errand) failed() bool    { return e.misrouted() || e.reply.IsError() }

// failure returns the error of an errand that has failed.
func (e *errand) failure() relay.Reply {
	if e.misrouted() {
		return relay.ErrorReply(relay.ErrNoOwner)
	}
	return e.reply
}

// startJob takes the Session's line. The first step runs when the Session has returned.
func (r *Router) startJob(now time.Time, start func(*job)) {
	r.putLineBack()
	j := &job{router: r, began: now}
	j.then(func() { start(j) })
	r.job = j
}

// proceed runs the next step, or ends the job. It returns false if the job has to wait.
func (j *job) proceed(now time.Time) bool {
	r := j.router
	j.now = now
	if j.emit != nil {
		j.emit()
	}
	if j.open > 0 || now.Before(j.restsUntil) {
		return false
	}
	step := j.next
	if step == nil {
		r.job = nil
		r.moveTo(r.anyShard())
		r.main.Resume(now)
		return true
	}
	j.next = nil
	j.restsUntil = time.Time{}
	step()
	for _, l := range r.legs {
		if l.outbox.Len() > 0 {
			l.setMode()
			l.helper.Run(now, l.outbox.Bytes())
			l.outbox.Reset()
		}
	}
	return true
}

func (j *job) then(step func()) { j.next = step }

func (j *job) table() *Table { return j.router.table }

// head returns the application's command. Its bytes last only for the present step.
func (j *job) head() relay.Call { return j.router.main.Head() }

// answer answers the application's command. If a shard no longer takes its login, it must connect and log in again.
func (j *job) answer(reply relay.Reply) {
	j.router.mustLeave = j.router.mustLeave || reply.HasCode("WRONGPASS")
	j.router.main.Answer(j.now, reply)
}

// send sends an errand when the present step ends.
func (j *job) send(shard Shard, command []byte) *errand {
	e := &errand{shard: shard}
	l := j.router.legAt(shard)
	l.errands = append(l.errands, e)
	l.outbox.Append(command)
	j.open++
	return e
}

// sendEach sends an errand to each of some shards.
func (j *job) sendEach(owners []*Owner, commandFor func(*Owner) []byte) (errands []*errand) {
	for _, o := range owners {
		e := j.send(o.Shard, commandFor(o))
		e.id = o.ID
		errands = append(errands, e)
	}
	return errands
}

// done takes the reply to the Leg's oldest errand.
func (l *Leg) done(reply relay.Reply) {
	j := l.router.job
	e := l.errands[0]
	l.errands = l.errands[1:]
	if len(l.errands) == 0 {
		l.errands = nil
	}
	e.ended = true
	e.reply = bytes.Clone(reply)
	j.open--
	j.bytes += len(reply)
	if j.hold != nil && !e.failed() {
		j.hold(l, reply)
	}
}

// retry makes step the next one, after a rest in which the Table may change. It returns false if the time for that is
// up.
func (j *job) retry(step func()) bool {
	if j.now.Sub(j.began) > j.router.cluster.Shared.Timeout {
		return false
	}
	j.router.cluster.Refresh()
	j.restsUntil = j.now.Add(relay.DetourPause(j.detours))
	j.detours++
	j.then(step)
	return true
}

// restart is retry for a job that has changed nothing yet. It refuses the command in the end.
func (j *job) restart(start func(*job)) {
	j.bytes = 0
	again := func() {
		if j.table().Routed { // Otherwise the Session sends the command itself.
			start(j)
		}
	}
	if !j.retry(again) {
		j.router.main.RefuseRest(j.now)
		j.answer(relay.ErrorReply(relay.ErrNoOwner))
	}
}

// firstError returns the first error that a shard has given, or nil.
func firstError(errands []*errand) relay.Reply {
	for _, e := range errands {
		if e.reply.IsError() {
			return e.reply
		}
	}
	return nil
}

func anyMisrouted(errands []*errand) bool { return slices.ContainsFunc(errands, (*errand).misrouted) }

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
