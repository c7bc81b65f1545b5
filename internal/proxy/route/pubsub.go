package route

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Channels and patterns are subscribed at the home shard, where PUBLISH goes too, so that it counts its receivers.
// Those that can match keyspace events are also subscribed at every other shard, which sends nothing but its events. A
// shard channel is subscribed at the owner of its slot.

// subscriber is what a Router knows of the application's channels and patterns.
type subscriber struct {
	upstream *Upstream // has them all, or is nil
	// events is set if one of them has been able to match keyspace events.
	events bool
	// ending is set once the application may have missed a message.
	ending bool
}

// onlySubscribes reports whether the application may send nothing but commands for subscriptions, as RESP2 demands.
func (r *Router) onlySubscribes() bool { return !r.main.RESP3() && r.Subscribes() }

func changesSubscriptions(c relay.Call) bool {
	return fanOutOf(c) != nil && c.Spec.Effect == effect.Subscription
}

// hasChannels reports whether an Upstream, which may be nil, has channels or patterns, or is about to.
func (u *Upstream) hasChannels() bool {
	if u == nil || u.closed {
		return false
	}
	global, _ := u.session().Subscriptions()
	return global > 0 || u.session().Subscribing()
}

// noteSubscription precedes SUBSCRIBE and PSUBSCRIBE.
func (r *Router) noteSubscription(c relay.Call) {
	s := &r.subscriber
	if s.upstream == nil || s.upstream.closed || !s.upstream.Subscribes() {
		s.upstream = r.upstreamAt(r.table.Home)
		s.events = false
	}
	s.events = s.events || len(eventChannels(c)) > 0
}

// eventChannels returns those arguments of a command for channels or patterns that can match keyspace events.
func eventChannels(c relay.Call) [][]byte {
	hasPatterns := c.Spec.Name[0] == 'p'
	return slices.DeleteFunc(c.Args()[1:], func(name []byte) bool {
		wildcard := bytes.IndexAny(name, `*?[\`)
		return !slices.ContainsFunc([]string{"__keyspace@", "__keyevent@"}, func(prefix string) bool {
			mayMatch := hasPatterns && wildcard >= 0 && strings.HasPrefix(prefix, string(name[:wildcard]))
			return mayMatch || bytes.HasPrefix(name, []byte(prefix))
		})
	})
}

// missesMessages reports whether the change from an earlier Table leaves subscriptions in the wrong place.
func (r *Router) missesMessages(before *Table) bool {
	s := &r.subscriber
	added := slices.ContainsFunc(r.table.Owners, func(o *Owner) bool { return !before.Has(o.Shard) })
	if s.upstream.hasChannels() && (s.upstream.shard != r.table.Home || (s.events && added)) {
		return true
	}
	return slices.ContainsFunc(r.upstreams, func(u *Upstream) bool { return u.Subscribes() && !r.table.Has(u.shard) })
}

func (r *Router) endSubscriber() {
	if !r.subscriber.ending {
		r.subscriber.ending = true
		r.ports.EndSubscriber()
	}
}

// push takes a message or a confirmation from a helper.
func (r *Router) push(from *Upstream, b []byte) {
	switch f := r.fanOut; {
	case relay.Reply(b).IsInvalidation():
		r.invalidate(from, b)
	case f != nil && f.hold != nil:
		f.bytes += len(b)
		f.hold(from, b)
	default:
		r.main.Push(b)
	}
}

// confirms reports whether a node has sent the confirmation of a command with that name.
func confirms(b relay.Reply, name string) bool {
	parts := b.Elements()
	return len(parts) == 3 && relay.Reply(parts[0]).Text() == name
}

// change collects what the shards send while subscriptions change. No event may come before its subscription is
// confirmed or after its end, and a confirmation must mean that all shards have the subscription.
type change struct {
	*fanOut
	subrequests []*subrequest
	// own has the confirmations and the messages between them, and events the messages of the other shards.
	own, events []byte
}

// changeChannels sends the application's command to the Upstream of its channels, and what concerns events to others.
func changeChannels(f *fanOut, home *Upstream, others []*Owner) *change {
	head := f.head()
	ch := &change{fanOut: f, subrequests: []*subrequest{f.send(home.shard, head.Raw)}}
	if events := eventChannels(head); len(events) > 0 || len(head.Args()) == 1 {
		command := respclient.AppendCommand(nil, slices.Concat(head.Args()[:1], events)...)
		ch.subrequests = append(ch.subrequests, f.sendEach(others, verbatim(command))...)
	}
	f.hold = func(from *Upstream, b []byte) {
		if from == home {
			ch.own = append(ch.own, b...)
		} else if !confirms(b, head.Spec.Name) {
			ch.events = append(ch.events, b...)
		}
	}
	return ch
}

// finish passes on what has been collected. If only some shards have made the change, it closes the application.
func (ch *change) finish(start func(*fanOut), collected []byte) {
	r := ch.router
	ch.hold = nil
	failed := slices.DeleteFunc(slices.Clone(ch.subrequests), func(e *subrequest) bool { return !e.failed() })
	switch {
	case len(failed) == 0:
		ch.answer(collected)
	case len(failed) < len(ch.subrequests), failed[0].reply.HasCode("CLUSTERDOWN"), failed[0].reply.HasCode("UNKNOWN"):
		ch.abandon(firstError(failed))
	case failed[0].misrouted():
		r.main.Push(collected)
		ch.restart(start)
	default:
		r.main.Push(collected)
		ch.answer(failed[0].reply)
	}
}

// abandon closes the application. Workers survive that, but no error, so they get only one that would come again.
func (ch *change) abandon(err relay.Reply) {
	if err != nil && relay.Lasting(err.Text()) {
		ch.answer(err)
	}
	ch.router.mustLeave = true
}

func subscribe(f *fanOut) {
	r := f.router
	r.noteSubscription(f.head())
	home := r.subscriber.upstream
	ch := changeChannels(f, home, f.table().where(func(o *Owner) bool { return o.Shard != home.shard }))
	f.then(func() { ch.finish(subscribe, append(ch.own, ch.events...)) })
}

func unsubscribe(f *fanOut) {
	r := f.router
	home := r.subscriber.upstream
	if !home.hasChannels() {
		home = r.upstreamAt(r.anyShard())
	}
	ch := changeChannels(f, home, f.table().where(func(o *Owner) bool {
		return o.Shard != home.shard && r.subscriber.events && r.upstreamAt(o.Shard).hasChannels()
	}))
	f.then(func() { ch.finish(unsubscribe, append(ch.events, ch.own...)) })
}

// changeShardChannels makes each confirmation count the shard channels of all shards.
func changeShardChannels(f *fanOut, start func(*fanOut), subrequests ...*subrequest) {
	ch := &change{fanOut: f, subrequests: subrequests}
	name := f.head().Spec.Name
	f.hold = func(_ *Upstream, b []byte) {
		if confirms(b, name) {
			var total int64
			for _, u := range f.router.upstreams {
				total += int64(u.shardChannels())
			}
			b = slices.Concat(b[:bytes.LastIndexByte(b, ':')], integer(total))
		}
		ch.own = append(ch.own, b...)
	}
	f.then(func() { ch.finish(start, ch.own) })
}

func (u *Upstream) shardChannels() int {
	_, count := u.session().Subscriptions()
	return count
}

func subscribeToShard(f *fanOut) {
	shard := f.table().shardOf(slots.Of(f.head().Args()[1]))
	changeShardChannels(f, subscribeToShard, f.send(shard, f.head().Raw))
}

func unsubscribeFromShards(f *fanOut) {
	var subrequests []*subrequest
	channels := f.head().Args()[1:]
	for _, channel := range channels {
		subrequests = append(subrequests, f.send(f.table().shardOf(slots.Of(channel)), encode("SUNSUBSCRIBE", string(channel))))
	}
	for _, u := range f.router.upstreams {
		if len(channels) == 0 && u.shardChannels() > 0 {
			subrequests = append(subrequests, f.send(u.shard, f.head().Raw))
		}
	}
	if len(subrequests) == 0 {
		subrequests = append(subrequests, f.send(f.router.anyShard(), f.head().Raw))
	}
	changeShardChannels(f, unsubscribeFromShards, subrequests...)
}
