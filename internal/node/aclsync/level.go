package aclsync

import "github.com/redoubtdb/redoubt/resp/auth"

// LimitTo leaves out the configured rules that a cluster at a level cannot have. They count as an edit at the first
// start after its level has risen.
func (s *Syncer) LimitTo(level uint32) {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users = auth.UsersAt(level, s.users)
}
