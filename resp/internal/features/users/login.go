package users

import (
	"crypto/tls"
	"net"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/certuser"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Open reports whether the default user accepts any password.
func (r *Registry) Open() bool { return r.Default().NoPass }

// AuthRequired reports whether a new client must authenticate.
func (r *Registry) AuthRequired() bool { return !r.Default().Accepts("") }

// goesByOwnPassword reports whether the default user has this node's requirepass, because the log has no password yet.
func (r *Registry) goesByOwnPassword() bool {
	_, isKept := r.State().Kept(keptsettings.Password)
	return !isKept && r.current.Load().Users.Get(acl.DefaultName).NodePass
}

// HasOwnPasswordOnly reports whether this node asks for a password that the log does not have, as in an upgrade.
func (r *Registry) HasOwnPasswordOnly() bool { return r.goesByOwnPassword() && !r.Open() }

// Logout gives a session the default user. It stays authenticated only if that user needs no password.
func (r *Registry) Logout(s *session.Session) {
	accounts := r.current.Load()
	a := accounts.ByName[acl.DefaultName]
	s.SetUser(accounts, a, a.User.Accepts(""))
	if s.Authenticated {
		r.NoteLogin(s, "")
	} else {
		r.notePassword(s, "")
	}
}

// CatchUp lets a client of the standalone port see all acknowledged changes of users and settings; see
// catchup.Barrier.Wait. For another client it does nothing.
func (r *Registry) CatchUp(s *session.Session) (behind bool) {
	return s.Standalone() && r.Barrier.Wait(s.Ctx)
}

// loginRoundsMax is how often a login waits for a node that is behind its leader, each time for about a second.
const loginRoundsMax = 4

// PrepareLogin is CatchUp for AUTH. ok is false if the node stays behind, so that it could accept a password that has
// been revoked, or refuse a new one. confirmed means that the users are known to be current, so that the login needs no
// trial; see EndTrial.
func (r *Registry) PrepareLogin(s *session.Session) (confirmed, ok bool) {
	if !s.Standalone() {
		return false, true
	}
	hasShardsUsers := r.cluster == nil || !r.cluster.AwaitsShards()
	for range loginRoundsMax {
		if confirmed, behind := r.Barrier.Await(s.Ctx); !behind {
			return confirmed && hasShardsUsers, true
		}
	}
	return false, false
}

// dummyUser stands in for an unknown user, so that a wrong name takes as long as a wrong password.
var dummyUser = acl.New("", acl.Defaults{})

// Credentials returns the account for a name and password, or nil. Its running time does not depend on the password.
func (r *Registry) Credentials(user, pass []byte) (*auth.Accounts, *auth.Account) {
	accounts := r.current.Load()
	a, u := accounts.ByName[string(user)], dummyUser
	if a != nil {
		u = a.User
	}
	if !u.Accepts(acl.Hash(pass)) {
		return nil, nil
	}
	return accounts, a
}

// LoginByCertificate implements tls-auth-clients-user. If the certificate names no enabled user, the session keeps the
// default user, and refused is the name for ACL LOG. As in Valkey, a certificate without any name is no refusal.
func (r *Registry) LoginByCertificate(s *session.Session, state tls.ConnectionState) (refused string) {
	accounts := r.current.Load()
	enabled := func(name string) bool {
		a := accounts.ByName[name]
		return a != nil && a.User.On
	}
	name, found := certuser.Find(&state, r.cfg.String("tls-auth-clients-user"), enabled)
	if !found {
		return name
	}
	s.SetUser(accounts, accounts.ByName[name], true)
	return ""
}

// DelayFailure delays the reply to a wrong password. Event loops leave such a login to a goroutine.
func (r *Registry) DelayFailure(s *session.Session) {
	if s.Standalone() {
		r.Barrier.SlowDown()
	}
	host, _, _ := net.SplitHostPort(s.Addr.String())
	wait, toLog := r.throttle.Failed(host, r.now())
	if toLog > 0 {
		r.logger.Warn("authentication failures", "from", host, "failures", toLog)
	}
	tick.Sleep(s.Ctx, wait)
}

// ErrNoAuth refuses a client that has not logged in.
const ErrNoAuth = "NOAUTH Authentication required."

// LoggedIn reports that CheckAuthenticated has nothing to do. It is small enough to be inlined.
func (r *Registry) LoggedIn(s *session.Session) bool {
	return s.Authenticated && s.Accounts == r.current.Load()
}

// CheckAuthenticated refuses clients that have not logged in or whose user was deleted. If the default user's password
// has been removed meanwhile, the client is logged in implicitly.
func (r *Registry) CheckAuthenticated(s *session.Session, spec *command.Spec) string {
	if accounts := r.current.Load(); s.Accounts != accounts && !r.Refresh(s, accounts) {
		s.Quit = true
		return ErrNoAuth
	}
	if s.Authenticated || spec.Is(command.NoAuth) {
		return ""
	}
	if !s.Account.User.Accepts("") {
		return ErrNoAuth
	}
	s.SetAuthenticated(true)
	r.NoteLogin(s, "")
	return ""
}
