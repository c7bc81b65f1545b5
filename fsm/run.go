package fsm

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// CountUnits counts the units in body and checks that this build can execute them, because an entry with an unknown
// command would stop every node.
func CountUnits(body []byte) (units int, err error) {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		units++
		for i := range u.Calls {
			c := &u.Calls[i]
			if u.Txn && len(c.Args) == 0 {
				continue
			}
			_, c.Args, _ = acl.CutUser(c.Args)
			if c.Spec = lookupLogged(c.Args); !engine.Executable(c) {
				return 0, fmt.Errorf("%w: %.64q", ErrEntryVersion, c.Args)
			}
		}
	}
	return units, r.Err()
}

// runUnit executes one call or one transaction from the log. Its effects are propagated as one transaction.
func (m *Machine) runUnit(tx *engine.Tx, u *command.Unit, r command.Reply) error {
	m.core.Propagation.Begin()
	err := m.runCalls(tx, u, r)
	m.core.Propagation.End()
	return err
}

func (m *Machine) runCalls(tx *engine.Tx, u *command.Unit, r command.Reply) error {
	tx.Waits = false
	if tx.OOM {
		if text := oomError(u); text != "" {
			if u.Txn {
				r.Error(text) // an aborted transaction has no calls to count
			} else {
				engine.RejectCall(r, text)
			}
			return nil
		}
	}
	if !u.Txn {
		tx.Attempt = engine.AttemptFirst
		err := m.runLogged(tx, &u.Calls[0], r)
		tx.Attempt = engine.AttemptNone
		return err
	}
	if m.core.Slots != nil && !m.admitTxn(tx, u.Calls, r) {
		return nil
	}
	if !m.core.WatchesHold(u.Watches) {
		r.NullArray()
		return nil
	}
	r.Array(len(u.Calls))
	for i := range u.Calls {
		if len(u.Calls[i].Args) == 0 {
			r.Deferred()
			continue
		}
		if err := m.runLogged(tx, &u.Calls[i], r); err != nil {
			return err
		}
	}
	return nil
}

// runLogged executes one call from the log. An unknown command is fatal: the proposer knew it, so continuing would
// diverge. A missing database is only the client's error, since the client may have selected it before its node learned
// the number of databases.
func (m *Machine) runLogged(tx *engine.Tx, c *command.Call, r command.Reply) error {
	tx.Caller = nil
	if user, args, named := acl.CutUser(c.Args); named {
		tx.Caller, c.Args = m.users.permissionsOf(string(user)), args
	}
	admitted := c.Spec != nil // by admitTxn
	if !admitted {
		c.Spec = m.reader.lookup(c.Args)
	}
	if !engine.Executable(c) {
		return ErrEntryVersion
	}
	if m.core.Slots != nil && !admitted && !m.admitCall(c, r) {
		return nil
	}
	if c.DB < 0 || c.DB >= len(m.core.DBs) {
		r.Error(command.ErrDBIndex)
		r.EndCall()
		return nil
	}
	tx.SelectDB(c.DB)
	tx.Replies = r != command.Discard
	tx.Reads = tx.Replies && c.Spec.Is(command.ReadOnly)
	// During an import only the source may write. Clients can still publish, and their scripts run read-only.
	if tx.Write = tx.Imports || m.cluster.currentImport() == nil; !tx.Write {
		if c.Spec.Is(command.Write) {
			engine.RejectCall(r, command.ErrReadOnly)
			return nil
		}
		tx.Write = c.Spec.Is(command.PubSub)
	}
	if c.Spec.Is(command.NoScript) && c.Spec.Group == "scripting" {
		m.runScripting(tx, c, r)
		return nil
	}
	engine.Run(tx, c, r)
	return nil
}

// lookupLogged looks up a command from the log, including the internal ones.
func lookupLogged(args [][]byte) *command.Spec {
	if s := engine.Table.Lookup(args); s != nil {
		return s
	}
	return logTable.Lookup(args)
}
