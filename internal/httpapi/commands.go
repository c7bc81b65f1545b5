package httpapi

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// needsConnection has the commands whose effect or replies would outlive a request. A container stands for all of its
// subcommands, except for those that are listed as false.
var needsConnection = map[string]bool{
	"auth": true, "hello": true, "reset": true, "quit": true, "select": true,
	"multi": true, "exec": true, "discard": true, "watch": true, "unwatch": true, "wait": true, "waitaof": true,
	"subscribe": true, "psubscribe": true, "ssubscribe": true,
	"unsubscribe": true, "punsubscribe": true, "sunsubscribe": true,
	"monitor": true, "sync": true, "psync": true, "replconf": true,
	"readonly": true, "readwrite": true, "asking": true, "script|debug": true,
	"redoubt|consistency": true, "redoubt|link": true, "redoubt|backup": true, "redoubt|restore": true,

	"client": true, "client|setinfo": false, "client|list": false, "client|info": false, "client|id": false,
}

// leavesState has the commands that are allowed although they may change the session.
var leavesState = map[string]bool{"client|setinfo": true, "debug": true}

// isRefused reports whether a command needs a connection of its own, or would wait.
func isRefused(spec *command.Spec, args [][]byte) bool {
	if spec == nil {
		return false
	}
	if spec.Timeout != nil && spec.ArityOK(len(args)) {
		if _, blocks := spec.Timeout(args); blocks {
			return true
		}
	}
	refused, listed := needsConnection[spec.Name]
	if !listed && spec.Parent != nil {
		return needsConnection[spec.Parent.Name]
	}
	return refused
}

func refusedText(spec *command.Spec) string {
	return "ERR '" + spec.Name + "' is not available over HTTP, because it would wait or outlive the request"
}

// closesSession reports whether a node would take a name for a browser's request to a RESP port, and hang up.
func closesSession(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
