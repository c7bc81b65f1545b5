package cmdutil

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// PropagateDeadline is the rule for commands that only change a key's deadline.
func PropagateDeadline(tx *engine.Tx, _ *command.Call) {
	e := &tx.State.Propagation
	p := e.Modified[0]
	switch it := tx.State.At(p); {
	case it == nil:
		e.PropagateWords(p.DB, "DEL", p.Key)
	case it.ExpireAt() == 0:
		e.PropagateWords(p.DB, "PERSIST", p.Key)
	default:
		e.PropagateWords(p.DB, "PEXPIREAT", p.Key, strconv.FormatInt(it.ExpireAt(), 10))
	}
}

// PropagatePop returns a rule that sends a blocking pop as the named non-blocking command.
func PropagatePop(name string) engine.PropagationRule {
	return func(tx *engine.Tx, c *command.Call) {
		p := tx.State.Propagation.Modified[0]
		tx.State.Propagation.PropagateWords(p.DB, name, p.Key)
	}
}

// PropagateMultiPop returns a rule that sends BLMPOP or BZMPOP as the named command, with only the key that was popped.
func PropagateMultiPop(name string) engine.PropagationRule {
	return func(tx *engine.Tx, c *command.Call) {
		n, _ := command.ParseInt(c.Args[2])
		key := store.UnsafeBytes(tx.State.Propagation.Modified[0].Key)
		tx.Propagate(append([][]byte{[]byte(name), []byte("1"), key}, c.Args[3+n:]...)...)
	}
}
