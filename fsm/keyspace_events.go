package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

func init() {
	spec := command.Spec{Name: command.CallKeyspaceEvents, Arity: 2, Flags: command.NoScript}
	logTable.Add(engine.Bind(&engine.Command{Spec: spec, Run: execKeyspaceEvents}))
}

// execKeyspaceEvents only stores the value. No result of an entry depends on it.
func execKeyspaceEvents(tx *engine.Tx, c *command.Call, r command.Reply) {
	m := machineOf(tx)
	m.cluster.keyspaceEvents = command.KeyspaceEvents{Letters: string(c.Args[1]), Index: tx.State.Index}
	m.notifyKeyspaceEvents()
	r.Simple("OK")
}

// OnKeyspaceEvents sets the listener for the cluster's notify-keyspace-events. It is called like that of OnUsers, and
// returns the classes that the listener of OnEvents is to get beside its own, from the next command on.
func (m *machine) OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.keyspaceEvents = listen
	m.notifyKeyspaceEvents()
}

func (m *machine) notifyKeyspaceEvents() {
	if l := &m.listeners; l.keyspaceEvents != nil {
		l.clusterClasses = l.keyspaceEvents(m.cluster.keyspaceEvents)
		m.core.Events.Wanted = l.ownClasses | l.clusterClasses
	}
}
