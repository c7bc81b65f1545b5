package fsm

// LowestMemoryLimit returns the lowest memory limit that a member has announced, in bytes, or 0 if none has a limit.
// It takes no lock.
func (m *machine) LowestMemoryLimit() int64 { return m.agreed.memoryLimit.Load() }

// publishMemoryLimit must be called whenever the members have changed.
func (m *machine) publishMemoryLimit() {
	var least int64
	for _, member := range m.cluster.members {
		if member.MemoryLimit > 0 && (least == 0 || member.MemoryLimit < least) {
			least = member.MemoryLimit
		}
	}
	m.agreed.memoryLimit.Store(least)
}
