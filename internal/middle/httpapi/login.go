package httpapi

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/netio/certuser"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// login is what a session has logged in with.
type login struct {
	token    string
	accounts Accounts
	// anonymous is set if the token has proved nothing, because its user needs no password.
	anonymous bool
	// unjudged is set if the token names a user of whom no accounts tell whether it needs a password.
	unjudged bool
}

// A page can make its own name resolve to this server, and may then set any header. Only Host gives it away.
var errForeignHost = &refusal{http.StatusForbidden, "DENIED without a password, the URL must name localhost or a " +
	"loopback address, so that web pages cannot use this API. Set a password to use another name"}

// logIn gives the client a session for which the token is valid now.
func (x *exchange) logIn(token string) *refusal {
	var accounts Accounts
	if x.srv.o.Accounts != nil {
		var err error
		if accounts, err = x.srv.o.Accounts(x.r.Context()); err != nil {
			return loginRefusal(err.Error())
		}
	}
	if !x.renewLogin(token, accounts) {
		x.client.endSession()
		if refused := x.openSession(token, accounts); refused != nil {
			return refused
		}
	}
	switch s := x.client.session; {
	case isLoopback(x.r.Host):
	case s.login.anonymous:
		return errForeignHost
	case s.login.unjudged:
		return x.srv.secretTokens.judge(s)
	}
	return nil
}

// secretTokensMax bounds the tokens in secretTokens.
const secretTokensMax = 4096

// secretTokens has the hashes of the tokens that have turned out to hold a real password. No web page can know those.
type secretTokens struct {
	trying sync.Mutex // lets a crowd with the same token cause only one trial
	known  sync.Map
	count  int
}

// judge refuses a session whose user accepts any password. Without the accounts, only a trial with a random one shows
// that. A node logs and delays the failure, so each token is tried only once.
func (t *secretTokens) judge(s *session) *refusal {
	hash := sha256.Sum256([]byte(s.login.token))
	if _, ok := t.known.Load(hash); ok {
		return nil
	}
	t.trying.Lock()
	defer t.trying.Unlock()
	if _, ok := t.known.Load(hash); ok {
		return nil
	}
	name, _, _ := strings.Cut(s.login.token, ":")
	reply, ok := s.call(respclient.AppendCommand(nil, "AUTH", name, rand.Text()))
	switch {
	case !ok:
		return errNoSession
	case !isError(reply):
		return errForeignHost
	case !bytes.HasPrefix(reply, []byte("-WRONGPASS ")):
		return loginRefusal(string(errorText(reply)))
	}
	if t.count++; t.count > secretTokensMax {
		t.known.Clear()
		t.count = 1
	}
	t.known.Store(hash, nil)
	return nil
}

// renewLogin reports whether the session of an earlier request can serve this one.
func (x *exchange) renewLogin(token string, accounts Accounts) bool {
	s := x.client.session
	if s == nil || subtle.ConstantTimeCompare([]byte(token), []byte(s.login.token)) == 0 {
		return false
	}
	if x.srv.o.Accounts != nil {
		return accounts == s.login.accounts
	}
	// If the password has been removed, protected mode must judge a new session.
	before := s.login
	return x.authenticate(s, token, accounts) == nil && s.login == before
}

func (x *exchange) openSession(token string, accounts Accounts) *refusal {
	nc, err := x.srv.o.Connect(x.client.peer)
	if err != nil {
		return loginRefusal(err.Error())
	}
	s := newSession(nc)
	if refused := x.authenticate(s, token, accounts); refused != nil {
		_ = nc.Close()
		return refused
	}
	x.client.session = s
	return nil
}

// noPassword begins the reply to AUTH with one argument if the default user needs none.
var noPassword = []byte("-ERR AUTH <password> called without any password")

func (x *exchange) authenticate(s *session, token string, accounts Accounts) *refusal {
	s.login = login{token: token, accounts: accounts}
	if x.namesCertificate(token, accounts) {
		return nil
	}
	var refused *refusal
	for _, args := range x.srv.readingsOf(token, accounts) {
		reply, ok := s.call(respclient.AppendCommand(nil, args...))
		plain := len(args) == 2
		switch {
		case !ok:
			return errNoSession
		case bytes.HasPrefix(reply, noPassword) && refused == nil:
			s.login.anonymous = true
			return nil
		case bytes.HasPrefix(reply, noPassword): // The token of a user must not pass with a wrong password.
			return refused
		case isError(reply):
			refused = loginRefusal(string(errorText(reply)))
			if refused.status != http.StatusUnauthorized {
				return refused
			}
			continue
		case plain && refused != nil:
			hash := sha256.Sum256([]byte(token))
			x.srv.plainToken.Store(&hash)
		case !plain && accounts.Users != nil:
			s.login.anonymous = accounts.Users.Get(args[1]).NoPass
		case !plain:
			s.login.unjudged = true
		}
		return nil
	}
	return refused
}

// readingsOf returns the AUTH commands that a token may stand for, the likeliest first. Without the accounts, only a
// trial shows whether a colon follows a user's name or is part of the default user's password.
func (s *Server) readingsOf(token string, accounts Accounts) [][]string {
	plain := []string{"AUTH", token}
	name, password, hasName := strings.Cut(token, ":")
	if !hasName {
		return [][]string{plain}
	}
	named := []string{"AUTH", name, password}
	if name == acl.DefaultName { // Only this form tells whether a password was needed.
		named = []string{"AUTH", password}
	}
	if accounts.Users != nil {
		if accounts.Users.Get(name) == nil {
			return [][]string{plain}
		}
		return [][]string{named}
	}
	readings := [][]string{named, plain}
	if known := s.plainToken.Load(); known != nil && *known == sha256.Sum256([]byte(token)) {
		slices.Reverse(readings) // Each failure is logged, and delays its reply.
	}
	return readings
}

// namesCertificate reports whether a token is "user:" for the user as whom the client's certificate has logged it in.
func (x *exchange) namesCertificate(token string, accounts Accounts) bool {
	name, found := certuser.Find(x.client.peer.TLS, accounts.CertificateField, func(name string) bool {
		user := accounts.Users.Get(name)
		return user != nil && user.On
	})
	return found && token == name+":"
}

func loginRefusal(text string) *refusal {
	switch code, _, _ := strings.Cut(text, " "); code {
	case "WRONGPASS":
		return &refusal{http.StatusUnauthorized, text}
	case "DENIED":
		return &refusal{http.StatusForbidden, text}
	}
	return &refusal{http.StatusServiceUnavailable, text}
}

// isLoopback reports whether the header Host names this machine in a way that no stranger's DNS can.
func isLoopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	addr, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return strings.EqualFold(host, "localhost") || (err == nil && addr.Unmap().IsLoopback())
}
