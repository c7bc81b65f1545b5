package users

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// ACL rules allow a subcommand with any arguments, or not at all. Some subcommands are harmless with certain arguments
// and an operator's with others, so those harmless calls have narrow permissions of their own.
//
// These are checked here and not in package acl, because the state machine must refuse the same calls in every release.
// No script can make such a call.

// Denial returns why a restricted user may not make a call in a database, or the zero value.
func Denial(x *session.Access, db int, spec *command.Spec, args [][]byte) acl.Denial {
	d := x.Rights.CheckIn(db, spec, args)
	if d.Reason == acl.ByCommand && allowsNarrowly(x.Account.User, spec, args) {
		return acl.Denial{}
	}
	return d
}

func allowsNarrowly(u *acl.User, spec *command.Spec, args [][]byte) bool {
	is := func(word string, length int) bool { return len(args) == length && command.IsWord(args[2], word) }
	switch spec.Name {
	case "config|get":
		return is("notify-keyspace-events", 3) && hasSelector(u, initusers.EventsKey)
	case "config|set":
		return is("notify-keyspace-events", 4) && hasSelector(u, initusers.EventsKey)
	case "redoubt|shards":
		return (is("status", 3) || is("clients", 3)) && hasSelector(u, initusers.ShardsKey)
	}
	return false
}

// hasSelector compares the patterns with the key and does not match them, so that ~* gives nobody a narrow permission.
func hasSelector(u *acl.User, key string) bool {
	pattern := acl.KeyPattern{Pattern: key, Read: true, Write: true}
	return slices.ContainsFunc(u.Selectors[1:], func(s acl.Selector) bool { return slices.Contains(s.Keys, pattern) })
}
