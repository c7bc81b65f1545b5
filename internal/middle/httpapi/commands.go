package httpapi

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// leavesState reports whether a command is allowed although it may change the session. An unknown name may be that of
// any command, by rename-command or because the node is newer than the proxy. So may an unknown subcommand.
func leavesState(spec *command.Spec) bool {
	if spec == nil {
		return true
	}
	unknownSubcommand := len(spec.Subcommands) > 0 && spec.Effect == effect.Unstated
	return unknownSubcommand || spec.Effect == effect.Label || spec.Effect == effect.Arbitrary
}

// isRefused reports whether a command needs a connection of its own, or would wait.
func isRefused(spec *command.Spec, args [][]byte) bool {
	if leavesState(spec) {
		return false
	}
	if spec.Timeout != nil && spec.ArityOK(len(args)) {
		if _, blocks := spec.Timeout(args); blocks {
			return true
		}
	}
	if spec.Effect == effect.Unstated {
		return !spec.InFSM()
	}
	return spec.Effect != effect.Query && spec.Effect != effect.Operation
}

func refusedText(spec *command.Spec) string {
	return "ERR '" + spec.Name + "' is not available over HTTP, because it would wait or outlive the request"
}

// closesSession reports whether a node would take a name for a browser's request to a RESP port, and hang up.
func closesSession(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
