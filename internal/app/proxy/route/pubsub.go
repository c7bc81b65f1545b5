package route

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Subscriptions to channels and patterns are made at the home shard. PUBLISH goes there too. Its reply is the number of
// subscribers that got the message, and a node counts only its own subscribers. So that number is right only if the
// publisher and the subscribers use the same node.
//
// Keyspace events, however, arise at the shard that owns the key. So a channel or pattern that can match keyspace
// events is also subscribed at every other shard. Those connections have the mode relay.Events, in which a node sends
// only its keyspace events.
//
// A shard channel, which is subscribed with SSUBSCRIBE, belongs to a slot like a key, and is subscribed at the owner of
// that slot.

// subscriber is what a Router knows of the application's channels and patterns.
type subscriber struct {
	// upstream is the Upstream that has every channel and pattern of the application, or nil before the first
	// subscription. Other Upstreams have only the channels and patterns that can match keyspace events.
	upstream *Upstream
	// events is set if the application has subscribed to a channel or pattern that can match keyspace events. It stays
	// set when that particular subscription ends.
	events bool
	// ending is set once the Router has asked the proxy to close the application's connection, because the application may
	// have missed a message.
	ending bool
}

// onlySubscribes reports whether the application is a subscriber in RESP2. It may then send only the commands that
// change subscriptions, and PING, QUIT and RESET.
func (r *Router) onlySubscribes() bool { return !r.main.RESP3() && r.Subscribes() }

func changesSubscriptions(c relay.Call) bool {
	return fanOutOf(c) != nil && c.Spec.Effect == effect.Subscription
}

// hasChannels reports whether the Upstream has subscriptions to channels or patterns, or has a command under way that
// changes subscriptions. u may be nil.
func (u *Upstream) hasChannels() bool {
	if u == nil || u.closed {
		return false
	}
	global, _ := u.session().Subscriptions()
	return global > 0 || u.session().Subscribing()
}

// noteSubscription updates r.subscriber before a SUBSCRIBE or PSUBSCRIBE is sent. The first subscription chooses the
// Upstream to the home shard, and later ones stay with that Upstream for as long as it has subscriptions.
func (r *Router) noteSubscription(c relay.Call) {
	s := &r.subscriber
	if s.upstream == nil || s.upstream.closed || !s.upstream.Subscribes() {
		s.upstream = r.upstreamAt(r.table.Home)
		s.events = false
	}
	s.events = s.events || len(eventChannels(c)) > 0
}

var eventPrefixes = []string{
	"__keyspace@", "__keyevent@", "__subkeyspace@", "__subkeyevent@", "__subkeyspaceitem@", "__subkeyspaceevent@",
}

// eventChannels returns those channels or patterns of a command such as SUBSCRIBE that can match keyspace events. A
// pattern is judged by its text before the first wildcard, so "*" and "__key*" can match, but "news.*" cannot.
func eventChannels(c relay.Call) [][]byte {
	hasPatterns := c.Spec.Name[0] == 'p'
	return slices.DeleteFunc(c.Args()[1:], func(name []byte) bool {
		wildcard := bytes.IndexAny(name, `*?[\`)
		return !slices.ContainsFunc(eventPrefixes, func(prefix string) bool {
			mayMatch := hasPatterns && wildcard >= 0 && strings.HasPrefix(prefix, string(name[:wildcard]))
			return mayMatch || bytes.HasPrefix(name, []byte(prefix))
		})
	})
}

// missesMessages compares r.table with the previous Table, and reports whether the change could make the application
// miss messages. That is so in three cases:
//
//   - The application's channels are subscribed at a shard that is not the home shard any more. PUBLISH goes to the new
//     home shard.
//   - The application wants keyspace events, and a shard has been added. The application has no subscription there.
//   - The application has subscriptions at a shard that has been removed.
func (r *Router) missesMessages(before *Table) bool {
	s := &r.subscriber
	added := slices.ContainsFunc(r.table.Owners, func(o *Owner) bool { return !before.Has(o.Shard) })
	if s.upstream.hasChannels() && (s.upstream.shard != r.table.Home || (s.events && added)) {
		return true
	}
	return slices.ContainsFunc(r.upstreams, func(u *Upstream) bool { return u.Subscribes() && !r.table.Has(u.shard) })
}

// endBrokenSubscriber has the application's connection closed if no node of some shard could resume its subscriptions.
func (r *Router) endBrokenSubscriber() {
	for _, u := range r.upstreams {
		if u.session().MissesMessages() {
			r.endSubscriber()
		}
	}
}

func (r *Router) endSubscriber() {
	if !r.subscriber.ending {
		r.subscriber.ending = true
		r.ports.EndSubscriber()
	}
}

// push handles what a helper has received besides the replies to subrequests: a message, an invalidation, or the
// confirmation of a subscription.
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

// confirms reports whether b is a confirmation for the command with the given name, such as "subscribe".
func confirms(b relay.Reply, name string) bool {
	parts := b.Elements()
	return len(parts) == 3 && relay.Reply(parts[0]).Text() == name
}

// change is a fan-out that changes subscriptions, possibly at several shards. It holds back the confirmations and
// messages that arrive, until every shard that it has asked has answered. So the application gets a confirmation only
// when all those shards have made the change. And it gets no keyspace event before the confirmation of SUBSCRIBE, or
// after the confirmation of UNSUBSCRIBE.
type change struct {
	*fanOut
	subrequests []*subrequest
	// own collects the confirmations and messages from the shards whose confirmations the application will get. For
	// SUBSCRIBE, that is the home shard alone.
	//
	// events collects the keyspace events from the other shards. Those shards send confirmations too, but these are
	// dropped, because the application expects only one for each channel.
	own, events []byte
}

// changeChannels sends the head command, such as SUBSCRIBE or PUNSUBSCRIBE, to home, which is the Upstream for the
// application's channels. If some of the command's channels can match keyspace events, the shards in others get the
// command too, with only those channels. A command without arguments ends the subscriptions to all channels, or to all
// patterns, and so goes to those shards as it is.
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

// finish is the last step of a change. collected has the confirmations and messages that the change has collected and
// not yet passed on, and start is the first step of the fan-out. There are four outcomes:
//
//   - All shards that were asked have made the change. The application gets what was collected.
//   - Only some shards have made it, or a shard is down. The application's connection is closed.
//   - No shard has made it, because the command was misrouted. The fan-out starts over.
//   - No shard has made it, for another reason. The application gets the error.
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

// abandon has the application's connection closed after a change of subscriptions has failed. err is the error that a
// shard has given, or nil.
//
// Applications such as the workers of a job queue reconnect when their connection closes, but exit when they get an
// error. So abandon usually keeps err from the application. It passes err on only if trying again would bring the same
// error, as with NOPERM.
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

// changeShardChannels completes an SSUBSCRIBE or SUNSUBSCRIBE whose subrequests have been made. A confirmation ends
// with the number of subscribed shard channels, but each shard counts only its own. So that number is replaced by the
// total over all shards.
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
