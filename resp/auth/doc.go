// Package auth holds what one node keeps about users beside the replicated state (ADR 26): the users that its files
// declare, their compiled rights, the ACL log, the last use of each password, and the delay after wrong passwords. The
// rules themselves are fsm/acl's.
//
// Accounts are immutable. Any goroutine may use a Log, a Ledger or a Throttle; all are bounded, and take the time
// as an argument.
package auth
