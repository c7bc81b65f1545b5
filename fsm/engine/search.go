package engine

// Logged reports whether the Tx belongs to an entry, which runs on every node, rather than to a read.
func (tx *Tx) Logged() bool { return tx.budget.readers == nil }

func (tx *Tx) dropIndexes() {
	for _, d := range tx.State.Indexes.Definitions() {
		tx.PropagateToModule([][]byte{[]byte("FT._DROPINDEXIFX"), []byte(d.Name)}) // An empty flush is not sent.
	}
	for _, l := range tx.State.Indexes.Lists() {
		if l.IsDictionary {
			args := [][]byte{[]byte("FT.DICTDEL"), []byte(l.Name)}
			for _, word := range l.Words {
				args = append(args, []byte(word))
			}
			tx.PropagateToModule(args)
		}
	}
	tx.State.Indexes = nil
}

// PropagateToModule adds a module's command for database 0 to the replication stream. Replicas that lack modules are
// resynchronized instead, and told why that fails.
func (tx *Tx) PropagateToModule(args [][]byte) {
	if e := &tx.State.Propagation; e.Listen != nil && tx.Write && e.admitsModules() {
		e.Propagate(0, args...)
	}
}

// RepeatIndexes makes the replication stream define all indexes before the next entry's commands. A replica that
// starts from a snapshot needs that, because Redis's format for definitions is not written.
func (m *State) RepeatIndexes() { m.Propagation.repeatsIndexes = m.Indexes != nil }

// BeginEntry precedes the commands of an entry in the replication stream.
func (m *State) BeginEntry() {
	e := &m.Propagation
	if !e.repeatsIndexes {
		return
	}
	e.repeatsIndexes = false
	if e.Listen != nil && e.TakesModules != nil && e.TakesModules() {
		for _, words := range m.Indexes.Commands() {
			e.ForRedis(func() { e.PropagateWords(0, words...) }) // Other replicas find them in the snapshot.
		}
	}
}
