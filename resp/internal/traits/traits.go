// Package traits has the facts about commands that decide how a connection treats them, and that no flag in their table
// states. It has no state, and any goroutine may use it.
package traits

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// ReadsInLoop reports whether an event loop tries a read itself. One that turns out to be long is void there, and runs
// again on a goroutine (ADR 44). Scripts, and commands that may walk over all keys, begin on one.
func ReadsInLoop(spec *command.Spec) bool {
	return spec.Is(command.Fast) ||
		spec.Is(command.ReadOnly) && (spec.NamesAllKeys() || spec.Module == command.SearchModule)
}

// LoopCommands are frequent connection commands that never wait. WATCH is left out because it takes the state machine's
// lock.
var LoopCommands = map[string]bool{"ping": true, "multi": true, "unwatch": true}

// IsHTTP recognizes what a browser sends: Redis's guard against cross-protocol scripting.
func IsHTTP(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

// PauseExempt are logged commands that CLIENT PAUSE WRITE lets through, because Redis does not replicate them.
var PauseExempt = map[string]bool{"script|load": true, "script|flush": true}

// Pausable reports whether a pause applies to a command that does not touch keys. Redis pauses all of them, even CLIENT
// UNPAUSE. Here operators and nodes can still log in, inspect the server and end the pause.
func Pausable(spec *command.Spec) bool {
	return (spec.Group == "connection" || spec.Group == "pubsub") && !spec.Is(command.Admin) && !spec.Is(command.NoAuth)
}

// Blocks reports whether a call of a blocking command may have to wait for another client's write.
func Blocks(spec *command.Spec, args [][]byte) bool {
	if spec.Timeout == nil {
		return false
	}
	_, ok := spec.Timeout(args)
	return ok
}

// Relayed reports whether a node that accepts no writes relays this command to the leader.
func Relayed(spec *command.Spec) bool { return spec.MayLog() && spec.Is(command.PubSub) }

// ChangesScriptCache reports whether a command is SCRIPT LOAD or SCRIPT FLUSH. Cluster clients send those to all nodes,
// since each Redis replica has a cache of its own, so a follower forwards them.
func ChangesScriptCache(spec *command.Spec) bool {
	return spec.Name == "script|load" || spec.Name == "script|flush"
}
