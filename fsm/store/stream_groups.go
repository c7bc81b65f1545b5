package store

// PendingBytes is what a pending entry counts for.
const PendingBytes = pendingBytes

// NewGroupBytes returns what a group without consumers counts for.
func NewGroupBytes(name []byte) int { return groupBytes + len(name) }

// Bytes returns what the group counts for, with its consumers and pending entries.
func (g *Group) Bytes() int { return g.memUsage() }

// GroupBytes returns the sum of Group.Bytes.
func (s *Stream) GroupBytes() int {
	if s.changing != nil {
		return s.settled + s.changing.memUsage()
	}
	return s.settled
}
