package session

// SeesAllKeys reports whether the client's user may read every key of every database. To other users, reports about the
// node must name no key.
func (s *Session) SeesAllKeys() bool {
	const everyDatabase = -1
	return s.Rights == nil || s.Rights.MayReadPrefixWith([]string{"get"}, "", everyDatabase)
}
