package route

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// fanOuts has the commands that need several shards. A command with keys goes to their owner, one that any shard
// answers alike stays where the Session is, and all others go to the home shard.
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
	"acl|setuser":      broadcast,
	"acl|deluser":      broadcast,
	"acl|load":         broadcast,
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

// fanOutOf returns the fan-out of a command, or nil.
func fanOutOf(c relay.Call) func(*fanOut) {
	if c.Spec == nil || c.Spec.SingleKey() {
		return nil
	}
	if is(c, "client|tracking") && relay.ParseTracking(c.Args()).Broadcasts {
		return trackEverywhere
	}
	start := fanOuts[c.Spec.Name]
	if start == nil || !c.Spec.ArityOK(len(c.Args())) { // A node words that error.
		return nil
	}
	return start
}

// sameEverywhere reports whether any shard will do for a command without keys.
func sameEverywhere(spec *command.Spec) bool {
	switch spec.Effect {
	case effect.Setting, effect.Label, effect.Multi, effect.Exec, effect.Control, effect.Quit:
		return true
	}
	return spec.Name == "ping" || spec.Name == "echo" || spec.Name == "time" || strings.HasPrefix(spec.Name, "command")
}

// refusalOf returns the error for a command that cannot keep its promise with shards, or "".
func (r *Router) refusalOf(c relay.Call) string {
	switch {
	case c.Unknown(): // It may be newer than the proxy, or renamed, and there is no telling which shards it needs.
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

// refusalInTransaction is refusalOf for a command behind MULTI. WAIT does not wait there, so any shard can answer it.
func (r *Router) refusalInTransaction(c relay.Call) string {
	subscribes := c.Spec != nil && c.Spec.Effect == effect.Subscription // Even a malformed one must not leave.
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
