package engine

// Prefetch is store.Keyspace.Prefetch for one of the databases.
func (m *State) Prefetch(db int, hashes []uint64) (sum uint64) { return m.DBs[db].Prefetch(hashes) }
