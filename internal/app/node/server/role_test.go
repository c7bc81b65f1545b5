package server

import "testing"

// A sole voter can be elected before its backend has a node, and the server would then ask a nil node for its role.
func TestRoleChangesWaitForTheBackend(t *testing.T) {
	var s server
	told := 0
	s.tellClients(func() { told++ })
	s.warmUp.attached.Store(true)
	s.tellClients(func() { told += 10 })
	if told != 10 {
		t.Errorf("told is %d: only the second change may reach the server", told)
	}
}
