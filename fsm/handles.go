package fsm

// Go compiles all methods of a generic type again in every package that can reach it through fields, signatures or
// inlined bodies. For the machine's containers that takes seconds, in each of some forty packages. So other packages
// get handles, which keep the implementation behind an interface value and whose methods are never inlined.
// TestImportersStaySmall in internal/archtest notices a new way through.

//go:generate go run ../internal/testkit/genhandles

// Machine is the state machine of one node. All methods may be called from any goroutine; Apply and Restore from one
// at a time.
type Machine struct{ hidden any }

// Batch applies several entries under one acquisition of the lock, from Machine.Begin to End.
type Batch struct{ hidden any }

// Snapshot is a copy-on-write view of the state at one log index. Any goroutine may write it out while the machine
// keeps applying entries.
type Snapshot struct{ hidden any }

// New returns an empty machine.
//
//go:noinline
func New() *Machine { return &Machine{newMachine()} }

// Begin locks the machine for applying.
//
//go:noinline
func (m *Machine) Begin() Batch { return Batch{m.hidden.(*machine).Begin()} }

// Snapshot captures the current state. It holds the lock for microseconds, regardless of the size of the dataset.
//
//go:noinline
func (m *Machine) Snapshot() *Snapshot { return snapshotHandle(m.hidden.(*machine).Snapshot()) }

// TakeCheckpoint returns and clears the snapshot taken at the last EntryCompare. It returns nil if there is none.
//
//go:noinline
func (m *Machine) TakeCheckpoint() *Snapshot {
	return snapshotHandle(m.hidden.(*machine).TakeCheckpoint())
}

// Visible returns the snapshot as it may leave the cluster, without hidden keys, the slot state, a staged backup, the
// users and the password of an import's source. It fails for a fenced shard, whose export would look complete but be
// empty.
//
//go:noinline
func (s *Snapshot) Visible() (*Snapshot, error) {
	visible, err := s.hidden.(*machineSnapshot).Visible()
	return snapshotHandle(visible), err
}

// WithoutPassword returns the snapshot without the password of an import's source, and with all other state.
//
//go:noinline
func (s *Snapshot) WithoutPassword() *Snapshot {
	return snapshotHandle(s.hidden.(*machineSnapshot).withoutPassword())
}

func snapshotHandle(s *machineSnapshot) *Snapshot {
	if s == nil {
		return nil
	}
	return &Snapshot{s}
}
