package auth

import (
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

// Accounts is an immutable snapshot of all users.
type Accounts struct {
	// Users are as the log or the configuration has them. RequirePass is the hash with which to resolve them.
	Users       *acl.Users
	RequirePass string
	// Logins and ByName have the resolved users with which clients log in at this node.
	Logins *acl.Users
	ByName map[string]*Account
}

// Account is a user whose rights are compiled when they are first needed.
type Account struct {
	User   *acl.User
	Rights func() *acl.Permissions
}

// SameUser distinguishes a modified user from a new one of the same name. A user from the configuration matches its
// later copy in the log.
func SameUser(was, is *acl.User) bool {
	return was.CreatedIndex == is.CreatedIndex || was.CreatedIndex == 0
}

// NewAccounts indexes users. ownPassword is the node's requirepass. Unchanged users keep their Account from before,
// which may be nil.
func NewAccounts(users *acl.Users, kept Kept, ownPassword string, commands *acl.Commands, before *Accounts) *Accounts {
	next := &Accounts{Users: users}
	next.Logins, next.RequirePass = kept.resolve(users, acl.HashOrNone(ownPassword))
	next.ByName = make(map[string]*Account, len(next.Logins.All()))
	for _, u := range next.Logins.All() {
		if before != nil {
			if a := before.ByName[u.Name]; a != nil && a.User == u {
				next.ByName[u.Name] = a
				continue
			}
		}
		next.ByName[u.Name] = &Account{u, sync.OnceValue(func() *acl.Permissions { return commands.Compile(u) })}
	}
	return next
}
