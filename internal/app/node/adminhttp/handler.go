package adminhttp

import (
	"net/http"
	"net/http/pprof"
)

func (s *Server) handler() http.Handler {
	m := http.NewServeMux()
	m.HandleFunc("GET /healthz", s.check(healthy))
	m.HandleFunc("GET /readyz", s.check(ready))
	m.HandleFunc("GET /leader", s.check(leads))
	m.HandleFunc("GET /follower", s.check(follows))

	m.HandleFunc("GET /metrics", s.forMonitoring(s.o.Metrics.ServeHTTP))
	m.HandleFunc("GET /targets", s.forMonitoring(s.targets))
	profile := func(serve http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !s.o.Profiles():
				http.Error(w, "profiles are off: see http-pprof", http.StatusNotFound)
			case s.permit(w, r, "CONFIG", "GET", "http-pprof"):
				serve(w, r)
			}
		}
	}
	m.HandleFunc("GET /debug/pprof/", profile(pprof.Index))
	m.HandleFunc("GET /debug/pprof/profile", profile(pprof.Profile))
	m.HandleFunc("GET /debug/pprof/symbol", profile(pprof.Symbol))
	m.HandleFunc("GET /debug/pprof/trace", profile(pprof.Trace))

	m.Handle("GET /", consoleHandler())
	m.HandleFunc("POST /api/login", s.login)
	m.HandleFunc("POST /api/logout", s.logout)
	m.HandleFunc("GET /api/cluster", s.withSession(s.cluster))
	m.HandleFunc("GET /api/shards", s.withSession(s.shards))
	m.HandleFunc("GET /api/history", s.withSession(s.history))
	m.HandleFunc("GET /api/activity", s.withSession(s.activity))
	m.HandleFunc("POST /api/key", s.withSession(s.key))
	m.HandleFunc("POST /api/keys", s.withSession(s.keys))
	m.HandleFunc("POST /api/usage", s.withSession(s.usage))
	m.HandleFunc("GET /api/indexes", s.withSession(s.indexes))
	m.HandleFunc("POST /api/do", s.withSession(s.operate))
	m.HandleFunc("POST /api/backup", s.beginBackup)
	m.HandleFunc("GET /api/backup/{token}", s.sendBackup)
	return s.withSecurityHeaders(s.withoutRemoteLogins(m))
}

// withoutRemoteLogins enforces Options.LocalOnly. It refuses the console's page too, and asks for no basic
// authentication, so that nobody is invited to send a password.
func (s *Server) withoutRemoteLogins(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		open := false
		switch r.URL.Path {
		case "/healthz", "/readyz", "/leader", "/follower":
			open = true
		case "/metrics", "/targets":
			open = s.o.OpenMetrics()
		}
		if s.o.LocalOnly && !open && !isFromThisMachine(r) {
			http.Error(w, plainTextRefusal, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// forMonitoring serves those who may read the metrics.
func (s *Server) forMonitoring(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.o.OpenMetrics() || s.permit(w, r, "INFO", "server") {
			serve(w, r)
		}
	}
}

// targets serves the members for the HTTP discovery of Prometheus.
func (s *Server) targets(w http.ResponseWriter, r *http.Request) {
	groups, err := s.o.Targets(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, groups)
}

// withSecurityHeaders sets headers that forbid foreign resources, framing, content sniffing and referrers.
func (s *Server) withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		next.ServeHTTP(w, r)
	})
}
