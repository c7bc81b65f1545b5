// Package pubsubcmd is the subscriptions and PUBSUB, which covers this node's clients, or at the standalone port those
// of all members. PUBLISH and SPUBLISH belong to the state machine. Shard channels are a separate namespace, and are
// routed like keys. PUBSUB only reads hubs, so it is safe under the state machine's lock.
package pubsubcmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Events  *events.Router
	Client  Client
	Members members.Others
	Backend interface{ Slots() *slots.State }
}

// Client is the caller's connection.
type Client interface {
	// TakePushes appends the messages that are queued for the client to its replies.
	TakePushes()
	// SendAll sends the earlier replies, and reports whether the connection is still open.
	SendAll() bool
	// CatchUp waits until this node has delivered the messages that were acknowledged before the command arrived.
	CatchUp()
	events.Listener
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{
	subscriptionEntry("subscribe channel...", -2, "2.0.0", Env.subscribe, "Subscribes to channels.",
		"O(N) for N channels").As(effect.Subscription),
	subscriptionEntry("unsubscribe [channel...]", -1, "2.0.0", Env.unsubscribe,
		"Ends subscriptions to channels, or all of them.", "O(N) for N channels").As(effect.Subscription),
	subscriptionEntry("psubscribe pattern(pattern)...", -2, "2.0.0", Env.psubscribe,
		"Subscribes to the channels that patterns match.", "O(N) for N patterns").As(effect.Subscription),
	subscriptionEntry("punsubscribe [pattern...]", -1, "2.0.0", Env.punsubscribe,
		"Ends subscriptions by patterns, or all of them.", "O(N) for N patterns").As(effect.Subscription),
	subscriptionEntry("ssubscribe shardchannel...", -2, "7.0.0", Env.ssubscribe, "Subscribes to shard channels.",
		"O(N) for N channels").WithKeys(shardChannels).As(effect.Subscription),
	subscriptionEntry("sunsubscribe [shardchannel...]", -1, "7.0.0", Env.sunsubscribe,
		"Ends subscriptions to shard channels, or all of them.", "O(N) for N channels").WithKeys(shardChannels).
		As(effect.Subscription),
	{
		Spec: commands.Container("pubsub", "pubsub", "2.8.0", "Inspects subscriptions."),
		Subs: []commands.Entry[Env]{
			sub("channels [pattern]", -2, "2.8.0", channels(pubsub.Channel),
				"Lists the channels that have subscribers.", "O(N) for N channels").As(effect.Query),
			commands.Help[Env]("pubsub", "pubsub", "6.2.0"),
			sub("numpat", 2, "2.8.0", Env.numPat, "Counts the patterns that have subscribers.", "O(1)").
				As(effect.Query),
			sub("numsub [channel...]", -2, "2.8.0", numSub(pubsub.Channel), "Counts the subscribers of channels.",
				"O(N) for N channels").As(effect.Query),
			sub("shardchannels [pattern]", -2, "7.0.0", channels(pubsub.ShardChannel),
				"Lists the shard channels that have subscribers.", "O(N) for N channels").As(effect.Query),
			sub("shardnumsub [shardchannel...]", -2, "7.0.0", numSub(pubsub.ShardChannel),
				"Counts the subscribers of shard channels.", "O(N) for N channels").As(effect.Query),
		},
	},
}

var shardChannels = command.KeySpec{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}

func subscriptionEntry(syntax string, arity int, since string, run commands.Handler[Env], summary,
	complexity string) commands.Entry[Env] {
	return commands.New("pubsub", syntax, arity, command.PubSub|commands.Unscripted, since, run, summary).
		WithComplexity(complexity)
}

func sub(syntax string, arity int, since string, run commands.Handler[Env], summary,
	complexity string) commands.Entry[Env] {
	return commands.New("pubsub", "pubsub|"+syntax, arity, command.PubSub|commands.AnyTime, since, run, summary).
		WithComplexity(complexity)
}

func (e Env) subscribe(w *wire.Writer, args [][]byte) {
	e.subscribeTo(w, "subscribe", pubsub.Channel, args[1:])
}

func (e Env) psubscribe(w *wire.Writer, args [][]byte) {
	e.subscribeTo(w, "psubscribe", pubsub.Pattern, args[1:])
}

func (e Env) unsubscribe(w *wire.Writer, args [][]byte) {
	e.unsubscribeFrom(w, "unsubscribe", pubsub.Channel, args[1:])
}

func (e Env) punsubscribe(w *wire.Writer, args [][]byte) {
	e.unsubscribeFrom(w, "punsubscribe", pubsub.Pattern, args[1:])
}

func (e Env) sunsubscribe(w *wire.Writer, args [][]byte) {
	e.unsubscribeFrom(w, "sunsubscribe", pubsub.ShardChannel, args[1:])
}

func (e Env) ssubscribe(w *wire.Writer, args [][]byte) {
	e.subscribeTo(w, "ssubscribe", pubsub.ShardChannel, args[1:])
	if !e.Backend.Slots().Owns(slots.Of(args[1])) { // The slot has left since the command was routed.
		e.Events.EndShardSubscriptions()
	}
}

// catchUp orders a change of subscriptions at the standalone port after every acknowledged PUBLISH. A follower would
// otherwise give a new subscriber an earlier message, and keep one from a subscriber that leaves.
func (e Env) catchUp() {
	if e.Session.Standalone() && !e.Session.Executing {
		e.Client.CatchUp()
	}
}

func (e Env) subscribeTo(w *wire.Writer, kind string, k pubsub.Kind, names [][]byte) {
	e.catchUp()
	switch {
	case e.Events.Admits(e.Session, k, names):
	case e.Session.Executing: // A transaction cannot wait, and needs a reply for each command.
		e.Client.Dismiss()
	case !e.Client.SendAll() || !e.Events.AwaitAdmission(e.Session):
		// Redis never refuses a subscription for its own state, so libraries try again only on a new connection.
		e.Session.Quit = true
		return
	}
	e.Events.ChangeSubscriptions(e.Session, e.Client.TakePushes, func() {
		for _, name := range names {
			if !e.Session.Subs.Add(k, string(name)) {
				w.Error(pubsub.ErrTooManyNames)
				return
			}
			e.Session.ConfirmSubscription(w, kind, name, k)
		}
	})
}

// unsubscribeFrom ends the named subscriptions, or all. No message of a subscription follows its confirmation.
func (e Env) unsubscribeFrom(w *wire.Writer, kind string, k pubsub.Kind, names [][]byte) {
	e.catchUp()
	e.Events.ChangeSubscriptions(e.Session, e.Client.TakePushes, func() { e.remove(w, kind, k, names) })
}

func (e Env) remove(w *wire.Writer, kind string, k pubsub.Kind, names [][]byte) {
	if len(names) == 0 {
		for _, name := range e.Session.Subs.Names(k) {
			names = append(names, []byte(name))
		}
	}
	for _, name := range names {
		e.Session.Subs.Remove(k, string(name))
		if !e.Session.Executing {
			e.Client.TakePushes()
		}
		e.Session.ConfirmSubscription(w, kind, name, k)
	}
	if len(names) == 0 {
		e.Session.ConfirmSubscription(w, kind, nil, k)
	}
}
