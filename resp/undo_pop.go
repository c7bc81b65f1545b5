package resp

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// This file builds the command that reverses a blocking pop. It is pure, so any goroutine may call it.
//
// Serving a blocked client takes a commit, not microseconds as in Redis, and a client that disconnects meanwhile would
// lose the element. So the server offers the cluster to put it back (docs/adr/0017).

// undoCommand returns the command that puts back what a blocking command took, given its encoded reply. Its first
// argument is the key. It returns nil if nothing was taken, or if nothing is lost, because the elements are in the
// destination of a move or pending in a consumer group.
func undoCommand(name string, args [][]byte, reply []byte) (call [][]byte) {
	decoded := wire.NewCapture()
	wire.Replay(reply, decoded)
	taken := decoded.Strings
	if len(taken) < 2 {
		return nil
	}
	key, taken := taken[0], slices.Clone(taken[1:])
	switch name {
	case "blpop", "brpop", "blmpop":
		push := "LPUSH"
		if name == "brpop" || name == "blmpop" && fromRight(args) {
			push = "RPUSH"
		}
		slices.Reverse(taken) // The element popped last goes back first.
		return append([][]byte{[]byte(push), key}, taken...)
	case "bzpopmin", "bzpopmax", "bzmpop":
		call = [][]byte{[]byte("ZADD"), key, []byte("NX")}
		for i := 0; i+1 < len(taken); i += 2 {
			call = append(call, taken[i+1], taken[i])
		}
	}
	return call
}

// fromRight reports whether a BLMPOP pops from the right.
func fromRight(args [][]byte) bool {
	keys, _ := command.ParseInt(args[2])
	return command.IsWord(args[3+keys], "right")
}
