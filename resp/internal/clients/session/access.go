package session

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Access holds a client's user and that user's permissions.
type Access struct {
	Authenticated bool
	Accounts      *auth.Accounts // the snapshot that Account and Rights come from
	Account       *auth.Account
	Rights        *acl.Permissions // nil for an unrestricted user, which skips all checks
	Denial        acl.Denial       // why the current command was denied, for ACL LOG
}

// Login is how a client has got in; see users.Registry.ConfirmLogins.
type Login struct {
	User string
	// Hash is that of the password, or "" without one.
	Hash  string
	Round uint64
	// Late is set for good once the node has learnt that the cluster would have refused the login.
	Late atomic.Bool
}

// SetUser makes a, which is one of accounts, the client's user.
func (s *Session) SetUser(accounts *auth.Accounts, a *auth.Account, authenticated bool) {
	s.use(accounts, a)
	s.Shared.Who.Login.Store(nil)
	s.Shared.Who.User.Store(a.User)
	s.SetAuthenticated(authenticated)
}

// SetAuthenticated records whether the client has logged in.
func (s *Session) SetAuthenticated(authenticated bool) {
	s.Authenticated = authenticated
	if s.OnLogin != nil {
		s.OnLogin(authenticated)
	}
}

// Refresh looks the user up again after an ACL change. It returns false if the user was deleted.
func (x *Access) Refresh(accounts *auth.Accounts) bool {
	a := accounts.ByName[x.Account.User.Name]
	if a == nil || !auth.SameUser(x.Account.User, a.User) {
		return false
	}
	x.use(accounts, a)
	return true
}

func (x *Access) use(accounts *auth.Accounts, a *auth.Account) {
	x.Accounts, x.Account, x.Rights = accounts, a, nil
	if r := a.Rights(); !r.Unrestricted() {
		x.Rights = r
	}
}

// ACLContext returns the context of the current command in the ACL log.
func (s *State) ACLContext() string {
	if s.Txn.Open {
		return "multi"
	}
	return "toplevel"
}
