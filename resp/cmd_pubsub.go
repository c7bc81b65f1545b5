package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/pubsub"
)

// PUBLISH and SPUBLISH belong to the state machine. Shard channels are a separate namespace, and are routed like keys.
var pubsubCommands = []entry{
	subscriptionEntry("subscribe channel...", -2, "2.0.0", subscribe, "Subscribes to channels.", "O(N) for N channels"),
	subscriptionEntry("unsubscribe [channel...]",
		-1, "2.0.0", unsubscribe, "Ends subscriptions to channels, or all of them.", "O(N) for N channels"),
	subscriptionEntry("psubscribe pattern(pattern)...",
		-2, "2.0.0", psubscribe, "Subscribes to the channels that patterns match.", "O(N) for N patterns"),
	subscriptionEntry("punsubscribe [pattern...]",
		-1, "2.0.0", punsubscribe, "Ends subscriptions by patterns, or all of them.", "O(N) for N patterns"),
	subscriptionEntry("ssubscribe shardchannel...",
		-2, "7.0.0", ssubscribe, "Subscribes to shard channels.", "O(N) for N channels").onShards(),
	subscriptionEntry("sunsubscribe [shardchannel...]",
		-1, "7.0.0", sunsubscribe, "Ends subscriptions to shard channels, or all of them.", "O(N) for N channels").onShards(),
	{
		Spec: containerSpec("pubsub", "pubsub", "2.8.0", "Inspects this node's subscriptions."),
		subs: []entry{
			pubsubEntry("channels [pattern]",
				-2, "2.8.0", pubsubChannels(pubsub.Channel), "Lists the channels that have subscribers.", "O(N) for N channels"),
			newEntry("pubsub", "pubsub|help", 2, anyTime, "6.2.0", help("pubsub"),
				"Lists the subcommands."),
			pubsubEntry("numpat", 2, "2.8.0", pubsubNumPat, "Counts the patterns that have subscribers.", "O(1)"),
			pubsubEntry("numsub [channel...]",
				-2, "2.8.0", pubsubNumSub(pubsub.Channel), "Counts the subscribers of channels.", "O(N) for N channels"),
			pubsubEntry("shardchannels [pattern]",
				-2, "7.0.0", pubsubChannels(pubsub.ShardChannel), "Lists the shard channels that have subscribers.", "O(N) for N channels"),
			pubsubEntry("shardnumsub [shardchannel...]",
				-2, "7.0.0", pubsubNumSub(pubsub.ShardChannel), "Counts the subscribers of shard channels.", "O(N) for N channels"),
		},
	},
}

func subscriptionEntry(syntax string, arity int, since string, run handler, summary, complexity string) entry {
	return newEntry("pubsub", syntax, arity, command.PubSub|unscripted, since, run, summary).withComplexity(complexity)
}

func (e entry) onShards() entry {
	e.Keys = []command.KeySpec{{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}}
	return e
}

func pubsubEntry(syntax string, arity int, since string, run handler, summary, complexity string) entry {
	return newEntry("pubsub", "pubsub|"+syntax, arity, command.PubSub|anyTime, since, run, summary).withComplexity(complexity)
}

func subscribe(c *conn, args [][]byte)   { c.subscribeTo("subscribe", pubsub.Channel, args[1:]) }
func psubscribe(c *conn, args [][]byte)  { c.subscribeTo("psubscribe", pubsub.Pattern, args[1:]) }
func unsubscribe(c *conn, args [][]byte) { c.unsubscribeFrom("unsubscribe", pubsub.Channel, args[1:]) }
func punsubscribe(c *conn, args [][]byte) {
	c.unsubscribeFrom("punsubscribe", pubsub.Pattern, args[1:])
}
func sunsubscribe(c *conn, args [][]byte) {
	c.unsubscribeFrom("sunsubscribe", pubsub.ShardChannel, args[1:])
}

func ssubscribe(c *conn, args [][]byte) {
	c.subscribeTo("ssubscribe", pubsub.ShardChannel, args[1:])
	if !c.srv.backend.Slots().Owns(slots.Of(args[1])) { // The slot has left since the command was routed.
		c.srv.events.EndShardSubscriptions()
	}
}

func (c *conn) subscribeTo(kind string, k pubsub.Kind, names [][]byte) {
	for _, name := range names {
		if !c.Subs.Add(k, string(name)) {
			c.w.Error("ERR this connection's subscriptions would exceed their size limit")
			return
		}
		c.ConfirmSubscription(c.w, kind, name, k)
	}
}

// unsubscribeFrom ends the named subscriptions, or all. No message of a subscription follows its confirmation.
func (c *conn) unsubscribeFrom(kind string, k pubsub.Kind, names [][]byte) {
	if len(names) == 0 {
		for _, name := range c.Subs.Names(k) {
			names = append(names, []byte(name))
		}
	}
	for _, name := range names {
		c.Subs.Remove(k, string(name))
		if !c.Executing {
			c.takePushes(noLimit)
		}
		c.ConfirmSubscription(c.w, kind, name, k)
	}
	if len(names) == 0 {
		c.ConfirmSubscription(c.w, kind, nil, k)
	}
}

func pubsubChannels(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) {
		if len(args) > 3 {
			c.w.Error(errUnknownArgs("PUBSUB", args[1]))
			return
		}
		var pattern []byte
		if len(args) == 3 {
			pattern = args[2]
		}
		c.w.BulkStrings(c.srv.hub.Names(k, pattern))
	}
}

func pubsubNumSub(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) {
		c.w.Array(2 * (len(args) - 2))
		for _, name := range args[2:] {
			c.w.Bulk(name)
			c.w.Int(int64(c.srv.hub.Subscribers(k, string(name))))
		}
	}
}

func pubsubNumPat(c *conn, _ [][]byte) { c.w.Int(int64(c.srv.hub.Len(pubsub.Pattern))) }
