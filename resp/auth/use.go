package auth

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
)

// Credential is a password of a user, by its hash.
type Credential struct{ User, Hash string }

// Use says that a client was logged in with a password at some time.
type Use struct {
	Credential
	// Addr, Proxy and Open are those of loginuse.Client.
	Addr, Proxy string
	Open        bool
	At          time.Time
}

// Via returns the use of a client that is behind the proxy at peer. stated is the client's address as that proxy has
// given it. If the client is on the proxy's own machine, that machine's address tells an operator more.
func (u Use) Via(peer, stated string) Use {
	u.Proxy = hostOf(peer)
	u.Addr = u.Proxy
	if addr, err := netip.ParseAddrPort(stated); err == nil && addr.Addr().Unmap().IsLoopback() {
		u.Addr = net.JoinHostPort(u.Proxy, stated[strings.LastIndexByte(stated, ':')+1:])
	} else if err == nil {
		u.Addr = netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()).String()
	}
	return u
}

func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

// A Ledger keeps at most ledgerPasswordsMax passwords, and ledgerHostsMax hosts for each of them.
const (
	ledgerPasswordsMax = 1024
	ledgerHostsMax     = 32
)

// Ledger remembers when and from where each password was last used at this node. It hears of a login only when that
// ends. The logins that last are found among the connections when somebody asks, so a command costs nothing.
type Ledger struct {
	mu sync.Mutex
	// since is the time from which no password's last use is missing.
	since     time.Time
	passwords map[Credential]hosts
}

// hosts has the latest use of one password from each host. The open ones come first, and then the most recent.
type hosts struct {
	uses []Use
	more bool
}

func compareUses(a, b Use) int {
	switch {
	case a.Open == b.Open:
		return b.At.Compare(a.At)
	case a.Open:
		return -1
	}
	return 1
}

// with returns the hosts after a use. It modifies the elements of h.uses.
func (h hosts) with(u Use) hosts {
	host := hostOf(u.Addr)
	i := slices.IndexFunc(h.uses, func(old Use) bool { return old.Proxy == u.Proxy && hostOf(old.Addr) == host })
	if i >= 0 {
		if compareUses(u, h.uses[i]) > 0 {
			return h
		}
		h.uses = slices.Delete(h.uses, i, i+1)
	}
	i, _ = slices.BinarySearchFunc(h.uses, u, compareUses)
	if h.uses = slices.Insert(h.uses, i, u); len(h.uses) > ledgerHostsMax {
		h.uses, h.more = h.uses[:ledgerHostsMax], true
	}
	return h
}

// NewLedger returns a Ledger whose record begins now.
func NewLedger(now time.Time) *Ledger { return &Ledger{since: now, passwords: map[Credential]hosts{}} }

// Add records a use that has ended.
func (l *Ledger) Add(u Use) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h, known := l.passwords[u.Credential]
	if !known && len(l.passwords) == ledgerPasswordsMax {
		l.forgetOldest()
	}
	l.passwords[u.Credential] = h.with(u)
}

// forgetOldest shortens the record too, so that a forgotten password is not taken for one that was never used.
func (l *Ledger) forgetOldest() {
	var oldest Use
	for _, h := range l.passwords {
		if last := h.uses[0]; oldest.At.IsZero() || last.At.Before(oldest.At) {
			oldest = last
		}
	}
	delete(l.passwords, oldest.Credential)
	if oldest.At.After(l.since) {
		l.since = oldest.At
	}
}

// Report describes all passwords that the users have or that were used, or only those of one user if name is not empty.
// current has the uses by the connections. The caller must have collected them before this call, because a login that
// ends in between is then among those or in the Ledger.
func (l *Ledger) Report(users *acl.Users, name string, current []Use, now time.Time) loginuse.Report {
	all, since := l.clone()
	for _, u := range current {
		all[u.Credential] = all[u.Credential].with(u)
	}
	report := loginuse.Report{SpanMillis: now.Sub(since).Milliseconds(), Passwords: []loginuse.Password{}}
	add := func(c Credential, removed bool) {
		if name == "" || name == c.User {
			report.Passwords = append(report.Passwords, all[c].describe(c, removed, now))
		}
		delete(all, c)
	}
	for _, u := range users.All() {
		for _, hash := range u.Passwords {
			add(Credential{u.Name, hash}, false)
		}
	}
	byName := func(a, b Credential) int { return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Hash, b.Hash)) }
	for _, c := range slices.SortedFunc(maps.Keys(all), byName) {
		add(c, true)
	}
	return report
}

func (l *Ledger) clone() (all map[Credential]hosts, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all = make(map[Credential]hosts, len(l.passwords))
	for c, h := range l.passwords {
		all[c] = hosts{slices.Clone(h.uses), h.more}
	}
	return all, l.since
}

func (h hosts) describe(c Credential, removed bool, now time.Time) loginuse.Password {
	p := loginuse.Password{User: c.User, Hash: c.Hash, Removed: removed, More: h.more}
	for _, u := range h.uses {
		client := loginuse.Client{Addr: u.Addr, Proxy: u.Proxy, Open: u.Open}
		if !u.Open {
			client.AgeMillis = max(now.Sub(u.At).Milliseconds(), 0)
		}
		p.Clients = append(p.Clients, client)
	}
	return p
}
