package script

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These lists name the node-local commands, which bypass the state machine. A script can store the error that it gets
// for one, so the lists affect replicated state. They may change only with a cluster level and cannot be derived from
// this build's command table. TestScriptsCallWhatRedisAllows in package resp compares them with that table.
var (
	// nodeCommands may be called within a read.
	nodeCommands = unicode15.Fields("asking cluster command info lastsave lolwut pubsub readonly readwrite slowlog")
	// helpOnlyCommands are the containers in which Redis allows scripts to call only HELP.
	helpOnlyCommands = unicode15.Fields("acl client config latency module")
	// noScriptCommands are refused by Redis too, except MIGRATE, which cannot talk to its target from inside the log.
	noScriptCommands = unicode15.Fields(`auth bgrewriteaof bgsave debug discard exec failover hello migrate monitor multi
		psubscribe psync punsubscribe quit replconf replicaof reset role save shutdown slaveof ssubscribe subscribe
		sunsubscribe sync unsubscribe unwatch wait watch`)
)

const (
	errCallNode = errCallNoScript + "s that write: its reply depends on the node, so replicas would differ. " +
		"Call it from a script that only reads"
	// nodeCallSteps is the cost of a node-local command, excluding its reply.
	nodeCallSteps = 10_000
)

// nodeCommandError returns the error that a logged script gets for a node-local command, or "" for any other command.
func (run *scriptRun) nodeCommandError(args [][]byte) string {
	name := lower(args[0])
	if run.mayCountReplicas(name) {
		return errCallNode
	}
	readable, container := slices.Contains(nodeCommands, name), slices.Contains(helpOnlyCommands, name)
	known := readable || container || slices.Contains(noScriptCommands, name)
	if run.tx.State.Level >= release.LevelCommands {
		help := len(args) > 1 && engine.IsOption(args[1], "help")
		if readable || name == "commandlog" || name == "memory" && len(args) > 1 || help && (container || name == "hotkeys") {
			return errCallNode
		}
		known = known || name == "hotkeys" || name == "waitaof"
	}
	if known {
		return errCallNoScript
	}
	return ""
}

// mayCountReplicas reports whether name is WAIT or WAITAOF, and allowed. The node answers them at once.
func (run *scriptRun) mayCountReplicas(name string) bool {
	return (name == "wait" || name == "waitaof") && run.tx.HasLevel(release.LevelWaitInScripts)
}

// allowedSinceRedis72 reports whether a script may call a command although it has the flag NoScript of Redis 7.0.
func (run *scriptRun) allowedSinceRedis72(spec *command.Spec) bool {
	return run.mayCountReplicas(spec.Name) || (spec.Is(command.Blocking) && run.mayCallBlocking())
}

// isNodeLocal reports whether a command returned by lookup is node-local.
func isNodeLocal(spec *command.Spec) bool { return !spec.InFSM() && connectionCommands[spec] == nil }
