package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// listeners are those of OnUsers and OnKeyspaceEvents, with the classes of events that OnEvents and the latter want.
type listeners struct {
	users                      func(*acl.Users)
	keyspaceEvents             func(command.KeyspaceEvents) command.EventClass
	settings                   []func(*keptsettings.State) // those of OnKeptSettings
	ownClasses, clusterClasses command.EventClass
	stream                     func(index uint64, stream []byte) // that of OnPropagate
	exact                      bool                              // OnPropagateExact has set one
}

// OnEvents sets the listener for the given event classes, replacing any previous one.
//
// Events arrive in log order on the applying goroutine, under the machine's lock, before any reader can see the change.
// The listener is called at the end of each entry that has events, before the reply to a PUBLISH from this node, and
// when a snapshot replaces the state. Reads also emit EventMiss and EventCall, concurrently and on their own
// goroutines. The listener must not block, call the machine or retain the slice.
func (m *machine) OnEvents(classes command.EventClass, listen func(index uint64, events []command.Event)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.ownClasses = classes
	m.core.Events.Wanted = classes | m.listeners.clusterClasses
	m.core.Events.Listen = listen
}

// EventTime returns the log time of the entry whose events the listener of OnEvents is getting. It takes no lock, so
// only that listener may call it, and not for the events of a read.
func (m *machine) EventTime() int64 { return m.core.Now }

// BetweenEntries calls f while no entry is being applied, with the index and the log time of the last entry. The
// listener of OnEvents has had all events up to that entry, unless failed is set. f must not block or call the machine.
// Several calls may run at once.
func (m *machine) BetweenEntries(f func(index uint64, logTime int64, failed bool)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.core.Index, m.core.Now, m.failed)
}

// OnPropagate sets the listener for the replication stream, or removes it if listen is nil.
//
// The listener gets the commands of each entry in log order on the applying goroutine, under the machine's lock. It
// must not block, call the machine or retain the slice. A nil stream means that replicas need a full resynchronization.
// After every Snapshot the stream starts with SELECT, so a replica can continue from that snapshot.
func (m *machine) OnPropagate(listen func(index uint64, stream []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.stream = listen
	m.restartStream()
}

// OnPropagateExact is OnPropagate for a second stream, which also has what Redis 7.0 has no place for. Only an import
// can apply it.
func (m *machine) OnPropagateExact(listen func(index uint64, stream []byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.exact = listen != nil
	m.core.Propagation.ListenExactly(listen)
	if m.listeners.stream == nil {
		m.restartStream()
	}
}

// restartStream begins the stream for Redis anew. The exact stream needs it even if it has no listener of its own.
func (m *machine) restartStream() {
	listen := m.listeners.stream
	if listen == nil && m.listeners.exact {
		listen = func(uint64, []byte) {}
	}
	m.core.Propagation.Restart(listen)
	m.propagates.Store(listen != nil)
}

// Propagates reports whether OnPropagate has set a listener. It takes no lock.
func (m *machine) Propagates() bool { return m.propagates.Load() }

// SetReplicaLosses sets functions that report whether the listener of OnPropagate may lose the TTLs of hash fields, and
// the state that HasOwnStreamState finds. If not, a change of such a key gives it a nil stream. Without a call both may
// be lost. The functions are called under the machine's lock.
func (m *machine) SetReplicaLosses(fieldTTLs, streamState func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Propagation.Refuses = func(it *store.Item) bool {
		if h := store.UnpackedHash(it); h != nil {
			return h.FirstDeadline() != 0 && !fieldTTLs()
		}
		return !streamState() && isStreamWithOwnState(it)
	}
}

// SetReplicaModules sets a function that reports whether the listener of OnPropagate may get the values of modules'
// types, such as JSON documents. By default it gets a nil stream instead. takes is called under the machine's lock.
func (m *machine) SetReplicaModules(takes func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Propagation.TakesModules = takes
}
