package store

import "github.com/redoubtdb/redoubt/fsm/internal/structures/stream"

// Redis 7.0 counts entries that were trimmed before a group read them as its lag for ever. The methods in this file
// count as Redis 8 does. Lag and Deliver remain for the log entries of lower levels.

// Unread returns the number of entries that g has yet to read. ok is false if that cannot be determined.
func (s *Stream) Unread(g *Group) (n int64, ok bool) {
	first := s.First()
	switch {
	case s.Log.Len() == 0:
		return 0, true
	case g.LastDelivered.Compare(first) < 0 && s.MaxDeleted.Compare(first) < 0:
		return int64(s.Log.Len()), true
	case g.EntriesRead != ReadUnknown && !s.deletedSince(g.LastDelivered):
		return s.Added - g.EntriesRead, true
	}
	if read := s.position(g.LastDelivered); read != ReadUnknown {
		return s.Added - read, true
	}
	return 0, false
}

// Remaining is Unread for a group whose counter may be beyond the stream's, and then says nothing.
func (s *Stream) Remaining(g *Group) (n int64, ok bool) {
	if g.EntriesRead > s.Added {
		g = &Group{LastDelivered: g.LastDelivered, EntriesRead: ReadUnknown}
	}
	return s.Unread(g)
}

// Recount replaces a counter that is beyond the stream's by what the group's position tells.
func (s *Stream) Recount(g *Group) {
	if g.EntriesRead > s.Added {
		g.EntriesRead = s.position(g.LastDelivered)
	}
}

// CapReads lowers the groups' counters to the stream's. s must be writable.
func (s *Stream) CapReads() {
	var beyond []*Group
	s.Groups.Scan(func(g *Group) bool {
		if g.EntriesRead > s.Added {
			beyond = append(beyond, g)
		}
		return true
	})
	for _, g := range beyond {
		s.WritableGroup(g).EntriesRead = s.Added
	}
}

// Advance moves the group's last delivered ID and read counter to id, which is the entry that follows.
func (s *Stream) Advance(g *Group, id stream.ID) {
	if g.EntriesRead != ReadUnknown && g.LastDelivered.Compare(s.First()) >= 0 && !s.deletedSince(g.LastDelivered) {
		g.EntriesRead++
	} else {
		g.EntriesRead = s.position(id)
	}
	g.LastDelivered = id
}

func (s *Stream) deletedSince(id stream.ID) bool {
	return !s.MaxDeleted.IsZero() && id.Compare(s.MaxDeleted) <= 0
}

// position is entriesUpTo, except that it does not guess for an ID before a deleted entry.
func (s *Stream) position(id stream.ID) int64 {
	if !id.IsZero() && id.Compare(s.MaxDeleted) < 0 {
		return ReadUnknown
	}
	return s.entriesUpTo(id)
}
