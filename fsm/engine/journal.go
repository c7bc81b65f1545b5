package engine

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Journal records the changes to slots that are moving to another shard. It is local to this node and must not
// influence replicated state. Only entries call its methods, which must not retain their arguments.
type Journal interface {
	// BeginCall and EndCall bracket a write command that has keys. Such calls do not nest.
	BeginCall(tx *Tx)
	EndCall(tx *Tx, c *command.Call)
	// Changing announces any change of a key, including those that WATCH and propagation ignore.
	Changing(key string)
	// Dropping announces that a key is removed or, within a call, overwritten.
	Dropping(db int, key string)
	// FieldsExpired reports the fields that active expiry has removed from a hash.
	FieldsExpired(db int, key string, fields []string)
	// Flushing announces that a database is emptied.
	Flushing(db int, ks *store.Keyspace)
	// Rollback forgets what was recorded since Savepoint.
	Savepoint()
	Rollback()
}

// ErrOutsideSlots is the value of the panic that enforces Tx.Confined.
var ErrOutsideSlots = errors.New("a key is outside the slots of the move")

// WritesKeys reports whether a command changes the keys that it names, and does so itself rather than through a script.
func WritesKeys(spec *command.Spec) bool { return spec.Is(command.Write) && spec.HasKeys() }

func (tx *Tx) executeRecorded(c *command.Call, r command.Reply) {
	for _, j := range tx.State.Journals {
		j.BeginCall(tx)
	}
	defer func() { // The changes of an executor that panics stay too.
		for _, j := range tx.State.Journals {
			j.EndCall(tx, c)
		}
	}()
	CommandOf(c.Spec).Run(tx, c, r)
}
