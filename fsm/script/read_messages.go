package script

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptrelay"
)

// A script may publish on a node that refuses writes, as on a Redis replica. It runs as a read there, and the node
// holds its messages until the read is over.

// messageHolder returns the node that holds the messages of a read's scripts, or nil.
func messageHolder(tx *engine.Tx) scriptrelay.Holder {
	if tx.Write || tx.Scripts == nil {
		return nil
	}
	if h, ok := tx.Scripts.Node.(scriptrelay.Holder); ok && h.HoldsMessages() {
		return h
	}
	return nil
}

// isHeldMessage reports whether a command publishes a message that the node holds.
func isHeldMessage(tx *engine.Tx, spec *command.Spec) bool {
	return spec.Is(command.PubSub) && spec.MayLog() && messageHolder(tx) != nil
}

// holdMessage stands in for the executor of such a command.
func holdMessage(tx *engine.Tx, args [][]byte, r command.Reply) {
	receivers, errText := messageHolder(tx).HoldMessage(copyArgs(args))
	if errText != "" {
		r.Error(errText)
		return
	}
	r.Int(int64(receivers))
}

// dropMessagesIfUndone drops the held messages of a script whose reply says that it had no effect: it was stopped, or
// ends in the refusal of a write. Clients send such a script to the leader, which would publish them a second time.
func dropMessagesIfUndone(tx *engine.Tx, result lua.Value, err *lua.Error) {
	h := messageHolder(tx)
	if h == nil {
		return
	}
	if err != nil {
		result = err.Value
	}
	text := ""
	if t := result.Table(); t != nil {
		text, _ = t.GetStr("err").Str()
	}
	if err != nil && err.Fatal || strings.HasPrefix(text, tx.Scripts.Refusal) {
		h.DropMessages()
	}
}
