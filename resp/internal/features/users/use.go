package users

import (
	"iter"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// A password is in use for as long as a session is logged in with it. Such a use is moved to the ledger before the
// session gives it up, and PasswordUse looks at the sessions before the ledger. So it misses none on the move.

// notePassword must follow each login and logout. hash is that of the password, or "". A user without a password
// accepts any, and those are not recorded.
func (r *Registry) notePassword(s *session.Session, hash string) {
	if s.Shared.Who.Password.Load() != nil {
		r.record(r.ownUse(s, nil, r.now()))
	}
	var credential *auth.Credential
	if u := s.Account.User; slices.Contains(u.Passwords, hash) {
		credential = &auth.Credential{User: u.Name, Hash: hash}
	}
	s.Shared.Who.Password.Store(credential)
}

// NoteIdle replaces the list of idle clients that a proxy has given on this session. A proxy is not believed about
// passwords that their users lack, or any client could fill the ledger.
func (r *Registry) NoteIdle(s *session.Session, idle []loginuse.Idle) {
	r.record(idleUses(s, nil, r.now()))
	accounts := r.Accounts()
	idle = slices.DeleteFunc(idle, func(client loginuse.Idle) bool {
		a := accounts.ByName[client.User]
		return a == nil || !slices.Contains(a.User.Passwords, client.Hash)
	})
	s.Shared.ProxyFor.Idle.Store(&idle)
}

// NoteEnd must precede the removal of a session from those that PasswordUse gets.
func (r *Registry) NoteEnd(s *session.Session) {
	var room [1]auth.Use
	now := r.now()
	r.record(idleUses(s, r.ownUse(s, room[:0], now), now))
}

func (r *Registry) record(uses []auth.Use) {
	for _, u := range uses {
		u.Open = false
		r.ledger.Add(u)
	}
}

// ownUse appends the session's own login, if that counts.
func (r *Registry) ownUse(s *session.Session, uses []auth.Use, now time.Time) []auth.Use {
	credential := s.Shared.Who.Password.Load()
	if credential == nil || s.Shared.ProxyFor.Cancels.Load() {
		return uses
	}
	s.Shared.Mu.Lock()
	name, stated := s.Shared.Name, s.Shared.ProxyFor.Addr
	s.Shared.Mu.Unlock()
	if name == loginuse.Observer && r.mayObserve(credential.User) {
		return uses
	}
	u := auth.Use{Credential: *credential, Addr: s.Addr.String(), Open: !s.Closed(), At: now}
	if _, isUnix := s.Addr.(*net.UnixAddr); isUnix { // Such a client has no address.
		u.Addr = "unix-socket"
	} else if s.Proxied() {
		u = u.Via(u.Addr, stated)
	}
	return append(uses, u)
}

var observeCall = [][]byte{[]byte("redoubt"), []byte("passwords")}

// mayObserve keeps the clients of other users from hiding behind the name loginuse.Observer.
func (r *Registry) mayObserve(user string) bool {
	a := r.Accounts().ByName[user]
	return a != nil && a.Rights().Check(r.table.Lookup(observeCall), observeCall).Reason == acl.Allowed
}

// idleUses appends the logins of the idle clients that a proxy has named on this session.
func idleUses(s *session.Session, uses []auth.Use, now time.Time) []auth.Use {
	if idle := s.Shared.ProxyFor.Idle.Load(); idle != nil {
		for _, client := range *idle {
			u := auth.Use{User: client.User, Hash: client.Hash, Open: !s.Closed(), At: now}
			uses = append(uses, u.Via(s.Addr.String(), client.Addr))
		}
	}
	return uses
}

// PasswordUse reports on the passwords of one user, or of all if user is empty. It may read any session.
func (r *Registry) PasswordUse(sessions iter.Seq[*session.Session], user string) loginuse.Report {
	var current []auth.Use
	var proxies proxyHosts
	now := r.now()
	for s := range sessions {
		current = idleUses(s, r.ownUse(s, current, now), now)
		proxies.add(s)
	}
	report := r.ledger.Report(r.Accounts().Logins, user, current, now)
	report.SilentProxies = proxies.silent()
	return report
}

// proxyHosts finds the proxies that do not name their idle clients. A proxy of 1.2.0 introduces itself without doing
// so. A proxy without a login of its own cannot say anything, and is known only by the connections of its clients.
type proxyHosts struct{ seen, telling, older map[string]bool }

func (p *proxyHosts) add(s *session.Session) {
	if !s.Proxied() || s.Closed() {
		return
	}
	if p.seen == nil {
		*p = proxyHosts{map[string]bool{}, map[string]bool{}, map[string]bool{}}
	}
	host, _, _ := net.SplitHostPort(s.Addr.String())
	p.seen[host] = true
	introduced := s.Shared.ProxyFor.About.Load() != nil // A proxy that names its idle clients does that first.
	if s.Shared.ProxyFor.Idle.Load() != nil {
		p.telling[host] = true
	} else if introduced {
		p.older[host] = true
	}
}

func (p *proxyHosts) silent() []string {
	maps.DeleteFunc(p.seen, func(host string, _ bool) bool { return p.telling[host] && !p.older[host] })
	return slices.Sorted(maps.Keys(p.seen))
}
