package route

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// fanOuts lists the commands that need a fan-out because of their name, with the first step of each. fanOutOf,
// Router.fanOutFor and provideScript have the fan-outs that depend on more than a name.
//
// A command that gets no fan-out is steered to one shard (see shardOfCall). A command with keys goes to the owner of
// their slot. A command that any shard can answer stays at the current shard. The rest go to the home shard.
var fanOuts = map[string]func(*fanOut){
	"keys":      gather(concatenate),
	"dbsize":    gather(sum),
	"randomkey": gather(anyKey),
	"info":      info,
	"flushall":  flush,
	"flushdb":   flush,
	"wait":      wait,
	"waitaof":   wait,

	"script|load":   askLive(first),
	"script|exists": askLive(least),
	"script|show":   askUntilFound("NOSCRIPT"),
	"script|kill":   askUntilFound("NOTBUSY"),
	"function|kill": askUntilFound("NOTBUSY"),

	"script|flush":     broadcast,
	"function|load":    broadcast,
	"function|delete":  broadcast,
	"function|flush":   broadcast,
	"function|restore": broadcast,
	"acl|setuser":      changeUsers,
	"acl|deluser":      changeUsers,
	"acl|load":         changeUsers,
	"acl|save":         broadcast,
	"config|set":       broadcast,
	"config|rewrite":   broadcast,
	"config|resetstat": broadcast,
	"client|pause":     broadcast,
	"client|unpause":   broadcast,
	"save":             broadcast,
	"bgsave":           broadcast,
	"bgrewriteaof":     broadcast,

	"subscribe":            subscribe,
	"psubscribe":           subscribe,
	"unsubscribe":          unsubscribe,
	"punsubscribe":         unsubscribe,
	"ssubscribe":           subscribeToShard,
	"sunsubscribe":         unsubscribeFromShards,
	"pubsub|shardchannels": askLive(concatenate),
	"pubsub|shardnumsub":   askLive(sum),
}

// fanOutOf returns the first step of the fan-out that a command needs, or nil if the command needs none by itself.
// Router.fanOutFor adds the fan-outs that depend on the Session, such as a scatter.
func fanOutOf(c relay.Call) func(*fanOut) {
	if c.Spec == nil || c.Spec.SingleKey() {
		return nil
	}
	if is(c, "client|tracking") && relay.ParseTracking(c.Args()).Broadcasts {
		return trackEverywhere
	}
	start := fanOuts[c.Spec.Name]
	if start == nil || !c.Spec.ArityOK(len(c.Args())) {
		// A command with the wrong number of arguments goes to a single node, which replies with the usual error.
		return nil
	}
	return start
}

// sameEverywhere reports whether a command without keys may go to any shard, because all shards would treat it alike.
func sameEverywhere(spec *command.Spec) bool {
	switch spec.Effect {
	case effect.Setting, effect.Label, effect.Multi, effect.Exec, effect.Control, effect.Quit:
		return true
	}
	return spec.Name == "ping" || spec.Name == "echo" || spec.Name == "time" || strings.HasPrefix(spec.Name, "command")
}

// refusalOf returns the error for a command that the proxy does not support with shards, or "" if it supports the
// command.
func (r *Router) refusalOf(c relay.Call) string {
	switch {
	case c.Unknown():
		// The command may be newer than the proxy, or renamed. The proxy cannot tell which shards should get it.
		return oneLine(command.ErrUnknownCommand(c.Args()))
	case c.Spec == nil:
	case c.Opaque(), c.Spec.Name == "client|unblock", c.Spec.Name == "redoubt|digest":
		return "ERR " + nameOf(c.Spec) + " is not supported through the proxy with shards"
	case c.Spec.Name == "client|tracking":
		if t := relay.ParseTracking(c.Args()); t.On && (t.Redirects || !r.main.RESP3()) {
			return "ERR CLIENT TRACKING is not supported through the proxy with shards, except in RESP3 without REDIRECT"
		}
	}
	return ""
}

// refusalInTransaction returns the error with which the proxy refuses a command that follows MULTI, or "" if the
// command may be queued. A transaction runs at one shard, so it cannot contain a command that needs a fan-out. WAIT and
// WAITAOF are allowed nevertheless, because they do not wait within a transaction, and so any shard can answer them.
func (r *Router) refusalInTransaction(c relay.Call) string {
	// Every command that changes subscriptions is refused here, even with the wrong number of arguments, for which
	// fanOutOf returns nil. If such a command were sent within a transaction, the Session could no longer match replies
	// to commands. It would only copy bytes to and from one node, and nothing could be routed any more.
	subscribes := c.Spec != nil && c.Spec.Effect == effect.Subscription
	if subscribes || fanOutOf(c) != nil && !c.Blocks() {
		return "ERR " + nameOf(c.Spec) + " covers all shards, so it cannot be part of a transaction"
	}
	return r.refusalOf(c)
}

func nameOf(spec *command.Spec) string {
	return strings.ToUpper(strings.ReplaceAll(spec.Name, "|", " "))
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ").Replace

func is(c relay.Call, name string) bool { return c.Spec != nil && c.Spec.Name == name }
