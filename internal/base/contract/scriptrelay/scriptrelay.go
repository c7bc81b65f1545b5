// Package scriptrelay joins the state machine and the RESP server for a script that publishes on a node that refuses
// writes. The script runs as a read, and the node sends its messages to the leader afterwards (ADR 22).
package scriptrelay

// Holder is an optional ability of a command.NodeCommands. The methods are called under the machine's read lock, by the
// goroutine that runs the script.
type Holder interface {
	// HoldsMessages reports whether HoldMessage may be called.
	HoldsMessages() bool
	// HoldMessage takes a call of PUBLISH or SPUBLISH, and owns its arguments. It returns the number of receivers on
	// this node, or the error of the call.
	HoldMessage(args [][]byte) (receivers int, errText string)
	// DropMessages forgets the messages of the running script.
	DropMessages()
}
