package aclsync

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

// Differing returns the names of the users that are not as the configuration has them.
func (s *Syncer) Differing(have *acl.Users) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	want := cmp.Or(s.users, acl.NewUsers())
	return s.differing(names(want, have), want, have)
}
