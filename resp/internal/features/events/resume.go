package events

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
)

// Resumption is the request of a proxy to go on with a subscriber that was at another node, or on another connection.
type Resumption struct {
	Position string
	// Received is the number of messages that the proxy has got since the Position, and Digest is their
	// link.DigestMessage.
	Received int
	Digest   uint64
	Names    [pubsub.Kinds][]string

	// CatchUp reports whether a leader has confirmed that this node has applied all that was committed.
	CatchUp func() bool
	// Refusal returns the error that the client would get for subscribing to the Names, or "".
	Refusal func() string
}

// The errors of Resume. After those with the code ERR, no other node can do better.
const (
	errCannotDeliver = "CLUSTERDOWN this node cannot deliver messages now"
	errNoResumption  = "ERR only a connection without subscriptions can resume, and only from a position"
	errSlotMoved     = "ERR the slot of a shard channel may have moved"
	errMailLost      = "ERR messages of another shard are lost"
)

// Resume gives the owner of s its subscriptions, and queues every message for them that follows what the proxy has
// received. It sends no confirmations. It returns an error reply if it cannot be sure of that, and may then have queued
// the first few of those messages.
func (r *Router) Resume(s *session.Session, q *Resumption) (errText string) {
	from, ok := parsePosition(q.Position)
	if !ok || r.history == nil || s.Subs.Any() || s.Txn.Open {
		return errNoResumption
	}
	if text := r.reach(from.index+uint64(min(q.Received, 1)), q.CatchUp); text != "" {
		return text
	}
	if text := r.checkConditions(from, q); text != "" {
		return text
	}
	if text := q.Refusal(); text != "" {
		return text
	}
	rp := &replay{router: r, to: s, from: from, reached: from.point, skip: q.Received, wantDigest: q.Digest}
	if !subscribeAll(&pubsub.Subscriptions{Hub: &rp.hub, Client: rp}, q.Names) {
		return pubsub.ErrTooManyNames
	}
	s.Shared.ProxyFor.Marks.Store(true)
	rp.mark = &output.Mark{Index: from.index} // It has no text, because the proxy goes on counting from its position.
	r.sendMark(s.Subs.Client, rp.mark)

	// The log must not wait for a long replay, so only what is applied during the first part is replayed under the lock.
	var runs [][]record
	r.backend.BetweenEntries(func(index uint64, logTime int64, _ bool) { runs = rp.next(point{index, logTime}) })
	rp.run(runs)
	r.backend.BetweenEntries(func(index uint64, logTime int64, failed bool) {
		rp.run(rp.next(point{index, logTime}))
		if failed {
			rp.fail(errCannotDeliver)
		}
		if errText = cmp.Or(rp.errText, r.checkConditions(from, q)); errText == "" {
			subscribeAll(&s.Subs, q.Names)
			r.marked.add(s)
			r.sendMark(s.Subs.Client, r.markBehind(rp.reached))
		}
	})
	if errText == "" {
		// A change of the user during the replay has found no subscriptions to end.
		if errText = q.Refusal(); errText != "" {
			s.Subs.Clear()
		}
	}
	return errText
}

func subscribeAll(subs *pubsub.Subscriptions, names [pubsub.Kinds][]string) (fit bool) {
	for k := range pubsub.Kinds {
		for _, name := range names[k] {
			if !subs.Add(k, name) {
				return false
			}
		}
	}
	return true
}

// reach makes sure that this node has applied an entry and can go on delivering. Otherwise it returns an error reply.
func (r *Router) reach(wanted uint64, catchUp func() bool) (errText string) {
	applied := func() (has bool) {
		r.backend.BetweenEntries(func(index uint64, _ int64, _ bool) { has = index >= wanted })
		return has
	}
	switch {
	case r.obstacle() != "", !applied() && !catchUp():
		return errCannotDeliver
	case !applied(): // The entry was committed in a history that is lost.
		return link.ErrGap
	}
	return ""
}

// checkConditions returns an error reply if the subscriber may have missed messages that this node's history lacks.
func (r *Router) checkConditions(from position, q *Resumption) (errText string) {
	now, st := r.positionAt(from.point), r.backend.Slots()
	for _, name := range q.Names[pubsub.ShardChannel] {
		// A slot that has left and come back has raised the epoch.
		if now.epoch != from.epoch || !st.Owns(slots.Of([]byte(name))) {
			return errSlotMoved
		}
	}
	// Messages may bypass the log again once the subscriber's old node has not seen it for link.LoggingTime.
	tooOld := max(now.told-from.told, from.told-now.told) > link.ResumeTime.Milliseconds()
	if tooOld || now.keyspace != from.keyspace && q.mayGetKeyspaceEvents() {
		return link.ErrGap
	}
	return ""
}

func (q *Resumption) mayGetKeyspaceEvents() bool {
	const prefix = "__key"
	begins := func(name string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc(q.Names[pubsub.Channel], begins) ||
		slices.ContainsFunc(q.Names[pubsub.Pattern], func(pattern string) bool {
			wildcard := strings.IndexAny(pattern, `*?[\`)
			return begins(pattern) || wildcard >= 0 && strings.HasPrefix(prefix, pattern[:wildcard])
		})
}

// replay publishes records once more, in a Hub whose only subscriber is the replay itself. It passes the messages on to
// the real subscriber, except for the first ones, which the proxy has received already.
type replay struct {
	router *Router
	to     *session.Session
	from   position
	hub    pubsub.Hub
	// reached is the last entry whose records have been fetched.
	reached point
	// entry is that of the record which is being published. mark is the last one that the subscriber has been given.
	entry point
	mark  *output.Mark
	// skip counts the messages that are still to be left out. They all belong to the entry behind the proxy's position.
	// If their digest differs from wantDigest, this node makes other messages of that entry than the last node did.
	skip               int
	digest, wantDigest uint64
	errText            string
}

func (rp *replay) fail(text string) { rp.errText = cmp.Or(rp.errText, text) }

// next returns the records that have not been fetched yet. It must be called between entries, of which last is the
// latest.
func (rp *replay) next(last point) [][]record {
	runs, complete := rp.router.history.after(rp.reached)
	if !complete {
		rp.fail(link.ErrGap)
	}
	rp.reached = last
	return runs
}

func (rp *replay) run(runs [][]record) {
	d := rp.router.Delivery()
	batch := rp.hub.Begin(&d)
	defer batch.End()
	for _, run := range runs {
		for i := 0; i < len(run) && rp.errText == ""; i++ {
			rp.publish(batch, &run[i])
		}
	}
	if rp.skip > 0 {
		rp.fail(link.ErrGap)
	}
}

func (rp *replay) publish(batch pubsub.Batch, rec *record) {
	rp.entry = rec.point
	switch {
	case rec.selected != nil:
		if batch.HasSubscribers() {
			rec.selected.publish(batch, &command.Event{
				Class: rec.class, Name: rec.text, DB: int(rec.db), Key: rec.key, Message: rec.fields,
			})
		}
	case rec.class == command.EventShardMessage:
		batch.PublishShard(rec.key, rec.text)
	case rec.class == command.EventMessage && !rp.to.WantsOnlyEvents():
		batch.Publish(rec.key, rec.text, nil)
	case rec.class == command.EventGap && batch.HasSubscribers():
		rp.fail(errMailLost)
	}
}

// Receive implements output.Receiver.
func (rp *replay) Receive(p output.Push, limit config.OutputLimit, now time.Time) {
	switch {
	case rp.errText != "":
	case rp.skip > 0:
		rp.skip--
		rp.digest = p.Digest(rp.digest)
		if rp.entry.index != rp.mark.Index+1 || rp.skip == 0 && rp.digest != rp.wantDigest {
			rp.fail(link.ErrGap)
		}
	default:
		if rp.entry.index != rp.mark.Index+1 {
			// The node answers for the subscriber only once the replay is over, so these positions are as old as the first.
			at := rp.from
			at.point = point{rp.entry.index - 1, rp.entry.logTime}
			rp.mark = output.NewMark(at.index, at.String())
		}
		p.After = rp.mark
		rp.to.Subs.Client.Receive(p, limit, now)
	}
}
