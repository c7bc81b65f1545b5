package adminhttp

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// AnswerWhileStarting holds the port of a node that cannot serve it yet, until end is called. Every request gets 503
// and the line that reason returns. That includes /healthz, whose first success tells probes that the start is over.
func AnswerWhileStarting(l net.Listener, secure *tls.Config, reason func() string) (end func()) {
	if secure != nil {
		l = sockio.NewTLSListener(l, secure)
	}
	s := new(Server)
	s.http = http.Server{
		ReadTimeout: readTimeout, WriteTimeout: readTimeout, MaxHeaderBytes: headerBytesMax, ConnState: s.conns.track,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, reason(), http.StatusServiceUnavailable)
		}),
	}
	s.running.Go(func() { _ = s.http.Serve(l) }) // It closes l.
	return func() {
		_ = s.http.Close()
		s.running.Wait()
	}
}
