package adminhttp

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"
)

// sessions holds the console's logins. The page exchanges a password for a bearer token. Nothing that a browser sends
// automatically, such as cookies or basic authentication, is accepted, which rules out cross-site request forgery.
type sessions struct {
	mu   sync.Mutex
	open map[string]*session // by token
}

type session struct {
	credentials
	used time.Time
}

const (
	sessionsMax = 256
	sessionIdle = time.Hour // idle time after which a session expires
)

var (
	errSession  = errors.New("log in first")
	errSessions = errors.New("too many console sessions")
)

// begin opens a session. The caller has verified the credentials.
func (s *sessions) begin(c credentials, now time.Time) (token string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.open, func(_ string, e *session) bool { return now.Sub(e.used) > sessionIdle })
	if len(s.open) >= sessionsMax {
		return "", errSessions
	}
	token = rand.Text()
	s.open[token] = &session{c, now}
	return token, nil
}

func (s *sessions) find(token string, now time.Time) (credentials, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.open[token]
	if e == nil || now.Sub(e.used) > sessionIdle {
		return credentials{}, errSession
	}
	e.used = now
	return e.credentials, nil
}

func (s *sessions) end(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, token)
}

func bearerToken(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// login exchanges credentials for a token. It requires the JSON content type, which another site cannot send without a
// CORS preflight.
func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	var in struct{ User, Password string }
	if !readJSON(w, r, &in) {
		return
	}
	c := credentials{in.User, in.Password}
	err := s.authorize(r, c, "REDOUBT", "STATUS")
	token := ""
	if err == nil {
		token, err = s.sessions.begin(c, time.Now())
	}
	if err != nil {
		s.o.Logger.Info("a login to the console was refused", "client", r.RemoteAddr, "err", err)
		writeError(w, err)
		return
	}
	writeJSON(w, map[string]string{"token": token})
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) {
	s.sessions.end(bearerToken(r))
	writeJSON(w, struct{}{})
}

func readJSON(w http.ResponseWriter, r *http.Request, into any) bool {
	if r.Header.Get("Content-Type") != "application/json" {
		http.Error(w, "the content type must be application/json", http.StatusUnsupportedMediaType)
		return false
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, bodyBytesMax)).Decode(into); err != nil {
		http.Error(w, "malformed JSON", http.StatusBadRequest)
		return false
	}
	return true
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(v) // An error means that the client has disconnected.
}
