package fsm

import (
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func init() {
	spec := command.Spec{Name: keptsettings.Call, Arity: 2, Flags: command.NoScript}
	logTable.Add(engine.Bind(&engine.Command{Spec: spec, Run: execKeptSettings}))
}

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
	at, before := m.settingsContext(), m.cluster.settings
	next, err := before.Apply(change, at)
	if err != nil {
		return err
	}
	former := m.passwordsOf(m.users.All.Get(acl.DefaultName))
	m.cluster.settings = next
	if letters, ok := portEventsAfter(change); ok {
		m.cluster.keyspaceEvents = command.KeyspaceEvents{Letters: letters, Index: m.core.Index}
	}
	m.retirePasswords(acl.DefaultName, former)
	m.notifySettings()
	if at.ByACL && replacesPasswords(change, before, next, at.Passwords) {
		return m.returnToRequirePass()
	}
	return nil
}

// replacesPasswords reports whether a change takes the place of the passwords that ACL SETUSER has given the default
// user, as requirepass does in Redis. An edit to one of those is a step of a rotation, in which the others must stay.
func replacesPasswords(change keptsettings.Change, before, after *keptsettings.State, passwords []string) bool {
	was, _ := before.Kept(keptsettings.Password)
	is, _ := after.Kept(keptsettings.Password)
	switch change.Op {
	case keptsettings.OpSet:
		_, sets := change.Values[keptsettings.Password]
		return sets
	case keptsettings.OpEdit, keptsettings.OpPass:
		return was != is && !slices.Contains(passwords, is.Text)
	}
	return false
}

func (m *machine) returnToRequirePass() error {
	u, err := m.users.All.Get(acl.DefaultName).With([]string{"requirepass"}, acl.Defaults{})
	if err != nil {
		return err
	}
	all, err := m.users.All.With(u)
	if err == nil {
		m.changeUsers(all, acl.DefaultName)
	}
	return err
}

// SettingsContext returns what the rules of KeptSettings need of the rest of the state.
func (m *machine) SettingsContext() keptsettings.Context {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.settingsContext()
}

func (m *machine) settingsContext() keptsettings.Context {
	u := m.users.All.Get(acl.DefaultName)
	at := keptsettings.Context{
		Index: m.core.Index, NowMillis: m.core.Now, Members: map[string]string{}, ByACL: !u.NodePass, Passwords: u.Passwords,
	}
	for _, member := range m.cluster.sortedMembers() {
		at.Members[member.Instance] = member.ID
		if member.Witness {
			at.Witnesses = append(at.Witnesses, member.Instance)
		}
	}
	return at
}

// upgradeSettings must follow each rise of the level.
func (m *machine) upgradeSettings() {
	if next := m.cluster.settings.Upgrade(); m.cluster.Level >= release.LevelOneConfiguration && next != m.cluster.settings {
		m.cluster.settings = next
		m.notifySettings()
	}
}

// SettingsOps returns the kinds of the changes of settings in an entry, or nil if the entry has anything else.
func SettingsOps(data []byte) (ops []keptsettings.Op) {
	h, body, err := DecodeEntry(data)
	if err == nil && h.Kind == EntryForwarded {
		_, _, body, err = SplitForwarded(body)
	} else if h.Kind != EntryCalls && h.Kind != EntryCallsOOM {
		return nil
	}
	if err != nil {
		return nil
	}
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		for _, c := range u.Calls {
			var change keptsettings.Change
			if len(c.Args) != 2 || string(c.Args[0]) != keptsettings.Call || json.Unmarshal(c.Args[1], &change) != nil {
				return nil
			}
			ops = append(ops, change.Op)
		}
	}
	if r.Err() != nil {
		return nil
	}
	return ops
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

// KeptSettings returns the settings that the cluster keeps in its log, or nil below level 19 if it keeps none. It
// takes no lock.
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
