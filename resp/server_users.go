package resp

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
)

// Cluster is what the users need to know beyond the node's own log.
type Cluster = users.Cluster

// UpdateKept tells the server what the node knows of its cluster's password. It never waits, so the state machine may
// call it.
func (s *Server) UpdateKept(kept auth.Kept) { s.users.UpdateKept(kept) }

// RequirePass returns the hash of the requirepass that is in effect, or "".
func (s *Server) RequirePass() string { return s.users.Accounts().RequirePass }

// AuthRequired reports whether a new client must log in.
func (s *Server) AuthRequired() bool { return s.users.AuthRequired() }

// Users returns the users that are in effect on this node.
func (s *Server) Users() *acl.Users { return s.users.Accounts().Users }

// AcceptsOwnPassword reports whether this node's requirepass logs a client in.
func (s *Server) AcceptsOwnPassword() bool { return s.users.AcceptsOwnPassword() }

// ChangeUsers applies calls of package acl atomically, through the leader. After an error the outcome may be unknown.
func (s *Server) ChangeUsers(ctx context.Context, calls [][][]byte) error {
	if errText, _ := s.users.Propose(ctx, calls...); errText != "" {
		return errors.New(errText)
	}
	return nil
}

// MakeAdministrator creates or replaces a user with all permissions. hash is the hash of its password.
func (s *Server) MakeAdministrator(ctx context.Context, name, hash string) error {
	d, rules := s.users.Defaults(), []string{"reset", "on", "#" + hash, "allkeys", "allchannels", "+@all"}
	if _, err := acl.New(name, d).With(rules, d); err != nil || !acl.ValidName(name) {
		return errors.Join(errors.New("the name or the hash is malformed"), err)
	}
	_ = s.users.Seed(ctx) // Whoever is locked out needs the user even if the nodes' files differ.
	errText, at := s.users.Propose(ctx, acl.SetCall(name, d, rules))
	s.calls.Audit.RecordResetAdmin(name, errText, at)
	if errText != "" {
		return errors.New(errText)
	}
	return nil
}

// IsAdministrator reports whether the user can log in and run ACL SETUSER.
func (s *Server) IsAdministrator(u *acl.User) bool { return s.users.IsAdministrator(u) }

func (s *Server) sessions(yield func(*session.Session) bool) {
	more := true
	s.forEachConn(func(c *conn) { more = more && yield(&c.Session) })
}

// enforceACL closes the connections that a change of the users leaves without permission. self is the calling
// connection, or nil; it is closed after its reply.
func (s *Server) enforceACL(self *conn) {
	end := func(c output.Receiver) { c.(*conn).closeAfterReplyIf(self) }
	s.users.Enforce(s.sessions, end, s.events.Hub, s.events.SentinelHub)
	s.forEachConn(func(c *conn) {
		if c.Shared.Blocked.Load() {
			c.wakeBlocked() // It checks its own command; see unblockReason.
		}
	})
}

// UserLines returns all users in the format of an ACL file.
func (s *Server) UserLines() []string { return s.users.Lines() }
