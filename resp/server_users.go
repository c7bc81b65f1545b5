package resp

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/output"
	"github.com/redoubtdb/redoubt/resp/pubsub"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// aclState is a node's view of the cluster's users (ADR 26).
type aclState struct {
	current  atomic.Pointer[auth.Accounts] // checked for every command
	commands *acl.Commands
	// seed holds the users from this node's configuration, or nil. They apply until the log has users.
	seed *acl.Users
	// onFile is Options.OnUsersFile.
	onFile func(*acl.Users)
	// changed signals watchUsers that current has changed. Its capacity is 1.
	changed   chan struct{}
	seeding   sync.Mutex // serializes seedUsers
	enforcing sync.Mutex // serializes enforceACL
	log       auth.Log
	throttle  auth.Throttle
}

func (b *aclState) init(table *command.Table, seed *acl.Users, onFile func(*acl.Users)) {
	b.commands, b.seed, b.changed = acl.NewCommands(table), seed, make(chan struct{}, 1)
	if b.onFile = onFile; onFile == nil {
		b.onFile = func(*acl.Users) {}
	}
	b.update(acl.NewUsers())
}

// update installs the replicated users. It runs on the goroutine that applies the log.
func (b *aclState) update(users *acl.Users) {
	if users.Untouched() && b.seed != nil {
		users = b.seed
	}
	b.current.Store(auth.NewAccounts(users, b.commands, b.current.Load()))
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

func (b *aclState) defaultUser() *acl.User { return b.current.Load().ByName[acl.DefaultName].User }

// userDefaults returns the settings of this node that ACL rules depend on.
func (s *Server) userDefaults() acl.Defaults {
	return acl.Defaults{Channels: s.cfg.String("acl-pubsub-default") == "allchannels", Known: s.users.commands.Known}
}

const seedPeriod = 20 * time.Millisecond

// watchUsers applies ACL changes to open connections, and seeds the users once this node leads. It runs until the
// server closes.
func (s *Server) watchUsers() {
	look := time.NewTicker(seedPeriod)
	defer look.Stop()
	if s.users.seed == nil {
		look.Stop()
	}
	for {
		select {
		case <-s.users.changed:
			s.enforceACL(nil)
		case <-look.C:
			if s.seedUsers() {
				look.Stop()
			}
		case <-s.ctx.Done():
			return
		}
	}
}

// seedUsers proposes the configured users if this node leads a cluster that has none. It returns false if it has to be
// called again.
func (s *Server) seedUsers() bool {
	b := &s.users
	b.seeding.Lock()
	defer b.seeding.Unlock()
	switch users := b.current.Load().Users; {
	case b.seed == nil || users != b.seed:
		return true
	case !s.backend.Leading():
		return false
	}
	errText, _ := s.proposeUsers(s.ctx, b.seed.Calls(acl.NewUsers())...)
	if errText != "" {
		s.log.Warn("could not replicate the configured users yet", "err", errText)
	}
	return errText == ""
}

// usersTimeout bounds the wait for the leader to change users.
const usersTimeout = 5 * time.Second

// proposeUsers applies the calls atomically, through the leader, and waits until this node has applied them. errText
// says why the change failed or has an unknown outcome.
func (s *Server) proposeUsers(ctx context.Context, calls ...[][]byte) (errText string, index uint64) {
	v := wire.NewCapture()
	p := command.NewProposal(v)
	txn, size := make([]command.Call, len(calls)), 0
	for i, args := range calls {
		txn[i].Args = args
		size += writes.CallBytes(args)
	}
	if size > s.limits.EntryBytesMax {
		return "ERR the users do not fit in one log entry (raft-max-entry-bytes)", 0
	}
	p.AddTxn(nil, txn)
	if s.backend.Leading() {
		s.backend.Propose(p)
	} else {
		ctx, cancel := context.WithTimeout(ctx, usersTimeout)
		defer cancel()
		s.backend.Relay(ctx, p)
	}
	<-p.Done
	if p.Outcome != command.Applied {
		return writes.OutcomeText(p.Outcome, p.Err), 0
	}
	return v.Err, p.Index
}

// Users returns the users that are in effect on this node.
func (s *Server) Users() *acl.Users { return s.users.current.Load().Users }

// ChangeUsers applies calls of package acl atomically, through the leader. After an error the outcome may be unknown.
func (s *Server) ChangeUsers(ctx context.Context, calls [][][]byte) error {
	if errText, _ := s.proposeUsers(ctx, calls...); errText != "" {
		return errors.New(errText)
	}
	return nil
}

// errLastAdmin refuses a change that Redis allows. Redis recovers by reading its ACL file at the next start, but here
// the change would be permanent.
const errLastAdmin = "ERR this would remove the last administrator: first create another user with all permissions, " +
	"for example with ACL SETUSER admin on >PASSWORD ~* &* +@all"

// IsAdministrator reports whether the user can log in and run ACL SETUSER.
func (s *Server) IsAdministrator(u *acl.User) bool {
	entered := u.NoPass || u.NodePass || len(u.Passwords) > 0 || s.cfg.String("tls-auth-clients-user") != "off"
	call := [][]byte{[]byte("acl"), []byte("setuser"), []byte(u.Name)}
	return u.On && entered && s.users.commands.Compile(u).Check(s.table.Lookup(call), call).Reason == acl.Allowed
}

// removesLastAdmin reports whether removing the named users would remove the last administrator.
func (s *Server) removesLastAdmin(without ...string) bool {
	users := s.users.current.Load().Users
	one := func(name string) bool { u := users.Get(name); return u != nil && s.IsAdministrator(u) }
	return slices.ContainsFunc(without, one) && !slices.ContainsFunc(users.All(), func(u *acl.User) bool {
		return !slices.Contains(without, u.Name) && s.IsAdministrator(u)
	})
}

// MakeAdministrator creates or replaces a user with all permissions. hash is the hash of its password.
func (s *Server) MakeAdministrator(ctx context.Context, name, hash string) error {
	d, rules := s.userDefaults(), []string{"reset", "on", "#" + hash, "allkeys", "allchannels", "+@all"}
	if _, err := acl.New(name, d).With(rules, d); err != nil || !acl.ValidName(name) {
		return errors.Join(errors.New("the name or the hash is malformed"), err)
	}
	s.seedUsers()
	return s.ChangeUsers(ctx, [][][]byte{acl.SetCall(name, d, rules)})
}

// enforceACL closes the connections of deleted users, and of subscribers that have lost access to one of their
// channels. self is the calling connection, or nil; it is closed after its reply.
func (s *Server) enforceACL(self *conn) {
	s.users.enforcing.Lock()
	defer s.users.enforcing.Unlock()
	now := s.users.current.Load()
	suspects := map[*conn]*acl.Permissions{}
	s.forEachConn(func(c *conn) {
		was := c.Shared.User.Load()
		a := now.ByName[was.Name]
		switch {
		case a == nil || !auth.SameUser(was, a.User):
			c.closeAfterReplyIf(self)
		case a.User != was:
			c.Shared.User.CompareAndSwap(was, a.User)
			if c.Subs.Any() && !a.Rights().Unrestricted() {
				suspects[c] = a.Rights()
			}
		}
	})
	if len(suspects) == 0 {
		return
	}
	var unauthorized []*conn
	check := func(subscriber output.Receiver, k pubsub.Kind, name string) {
		c := subscriber.(*conn)
		if r := suspects[c]; r != nil && !r.AllowsChannel(name, k == pubsub.Pattern) {
			unauthorized = append(unauthorized, c)
			delete(suspects, c)
		}
	}
	s.hub.Each(check)
	s.sentinelHub.Each(check)
	for _, c := range unauthorized {
		c.closeAfterReplyIf(self)
	}
}
