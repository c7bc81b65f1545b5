package users

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
)

// ACL rules allow a subcommand with any arguments, or not at all. Some subcommands are harmless with certain arguments
// and an operator's with others, so those harmless calls have narrow permissions of their own.
//
// These are checked here and not in package acl, because the state machine must refuse the same calls in every release.
// No script can make such a call.

// Denial returns why a user may not make a call in a database, or the zero value.
func (r *Registry) Denial(
	u *acl.User, rights *acl.Permissions, db int, spec *command.Spec, args [][]byte,
) acl.Denial {
	d := rights.CheckIn(db, spec, args)
	if d.Reason == acl.ByCommand && r.allowsNarrowly(u, rights, spec, args) {
		return acl.Denial{}
	}
	return d
}

var statusCall = [][]byte{[]byte("redoubt"), []byte("status")}

func (r *Registry) allowsNarrowly(u *acl.User, rights *acl.Permissions, spec *command.Spec, args [][]byte) bool {
	const events = "notify-keyspace-events"
	switch spec.Name {
	case "config|get":
		return len(args) == 3 && command.IsWord(args[2], events) && mayConfigureEvents(u)
	case "config|set":
		return len(args) == 4 && command.IsWord(args[2], events) && mayConfigureEvents(u)
	case "redoubt|shards": // The status of a cluster of shards needs these, whereas ADMIN moves slots.
		watches := len(args) == 3 && (command.IsWord(args[2], "status") || command.IsWord(args[2], "clients"))
		return watches && rights.Check(r.table.Lookup(statusCall), statusCall).Reason == acl.Allowed
	}
	return false
}

// mayConfigureEvents looks for the selector of initusers.EventsKey. The pattern is compared and not matched, so that ~*
// gives nobody this permission.
func mayConfigureEvents(u *acl.User) bool {
	pattern := acl.KeyPattern{Pattern: initusers.EventsKey, Read: true, Write: true}
	return slices.ContainsFunc(u.Selectors[1:], func(s acl.Selector) bool { return slices.Contains(s.Keys, pattern) })
}
