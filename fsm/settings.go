package fsm

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func init() {
	spec := command.Spec{Name: keptsettings.Call, Arity: 2, Flags: command.NoScript}
	logTable.Add(engine.Bind(&engine.Command{Spec: spec, Run: execKeptSettings}))
}

// execKeptSettings only stores the settings. No result of another entry depends on them.
func execKeptSettings(tx *engine.Tx, c *command.Call, r command.Reply) {
	var change keptsettings.Change
	err := keptsettings.ErrMalformed
	if json.Unmarshal(c.Args[1], &change) == nil {
		err = machineOf(tx).changeSettings(change)
	}
	if err != nil {
		r.Error("ERR " + err.Error())
		return
	}
	r.Simple("OK")
}

func (m *machine) changeSettings(change keptsettings.Change) error {
	if m.cluster.Level < release.LevelKeptSettings {
		return keptsettings.ErrMalformed
	}
	at := keptsettings.Context{NowMillis: m.core.Now, Members: map[string]string{}}
	for id, member := range m.cluster.members {
		at.Members[member.Instance] = max(id, at.Members[member.Instance])
	}
	next, err := m.cluster.settings.Apply(change, at)
	if err != nil {
		return err
	}
	m.cluster.settings = next
	if letters, ok := portEventsAfter(change); ok {
		m.cluster.keyspaceEvents = command.KeyspaceEvents{Letters: letters, Index: m.core.Index}
	}
	m.notifySettings()
	return nil
}

// portEventsAfter returns the value of notify-keyspace-events that a change gives the standalone port. That value takes
// precedence over the kept one, so a CONFIG SET of the kept one ends it.
func portEventsAfter(change keptsettings.Change) (letters string, changed bool) {
	if change.PortEvents != nil {
		return *change.PortEvents, true
	}
	_, setsEvents := change.Values[keptsettings.Events]
	return command.OwnKeyspaceEvents, setsEvents && change.Op == keptsettings.OpSet
}

// KeptSettings returns the settings that the cluster keeps in its log, or nil if it keeps none. It takes no lock.
func (m *machine) KeptSettings() *keptsettings.State { return m.agreed.settings.Load() }

// OnKeptSettings adds a listener for KeptSettings. It is called like that of OnUsers, but may call SetEviction.
func (m *machine) OnKeptSettings(listen func(*keptsettings.State)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.settings = append(m.listeners.settings, listen)
	listen(m.KeptSettings())
}

func (m *machine) notifySettings() {
	for _, listen := range m.listeners.settings {
		listen(m.cluster.settings)
	}
	m.agreed.settings.Store(m.cluster.settings) // Whoever sees the new settings finds them in effect.
	m.notifyKeyspaceEvents()                    // The classes of events may have changed with them.
}
