// Package auth holds what one node keeps about users beside the replicated state (ADR 26): the users that its files
// declare, their compiled rights, the ACL log, and the delay after wrong passwords. The rules themselves are fsm/acl's.
//
// Accounts are immutable. Any goroutine may use a Log or a Throttle; both are bounded, and take the time as an
// argument.
package auth
