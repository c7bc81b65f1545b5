package adminhttp

import (
	"embed"
	"encoding/json"
	"io/fs"
	"net/http"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

//go:embed console
var consoleFiles embed.FS

// consoleHandler serves the console's static files, which need no authentication.
func consoleHandler() http.Handler {
	files, err := fs.Sub(consoleFiles, "console")
	if err != nil {
		panic(err) // the directory is embedded above
	}
	serve := http.FileServerFS(files)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-cache") // The files may change with an upgrade.
		serve.ServeHTTP(w, r)
	})
}

// sessionConn opens a RESP connection with the session's credentials. On failure it writes the response and returns
// nil.
func (s *Server) sessionConn(w http.ResponseWriter, r *http.Request) *respclient.Conn {
	c, err := s.sessions.find(bearerToken(r), time.Now())
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnauthorized)
		return nil
	}
	conn, err := s.connect(r, c)
	if err != nil {
		writeError(w, err)
		return nil
	}
	return conn
}

// withSession runs f for a request that has a session, on a connection with its credentials.
func (s *Server) withSession(f func(w http.ResponseWriter, r *http.Request, conn *respclient.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if conn := s.sessionConn(w, r); conn != nil {
			defer conn.Close()
			f(w, r, conn)
		}
	}
}

// cluster serves the current status of all nodes.
func (s *Server) cluster(w http.ResponseWriter, _ *http.Request, conn *respclient.Conn) {
	v, err := do(conn, "REDOUBT", "STATUS", "DETAIL")
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, json.RawMessage(v.Str))
}

// history serves past results of REDOUBT STATUS, and so requires permission to run that command.
func (s *Server) history(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	span, err := time.ParseDuration(r.URL.Query().Get("span"))
	if err != nil {
		http.Error(w, "span must be a duration, such as 15m", http.StatusBadRequest)
		return
	}
	var window json.RawMessage
	if _, err = do(conn, "REDOUBT", "STATUS"); err == nil {
		window, err = s.o.History.Window(span)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, window)
}

// activity serves the members' reports. Their audit lines come only on request, and need the permission for ACL LOG,
// which tells of users and their commands too.
func (s *Server) activity(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	if _, err := do(conn, "REDOUBT", "STATUS"); err != nil {
		writeError(w, err)
		return
	}
	reports := s.o.Activity()
	if !r.URL.Query().Has("audit") {
		for i := range reports {
			reports[i].Audit = nil
		}
	} else if _, err := do(conn, "ACL", "LOG", "0"); err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, reports)
}

// operate runs the command behind one of the console's buttons.
func (s *Server) operate(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	var in struct{ Do, Node string }
	if !readJSON(w, r, &in) {
		return
	}
	var words []string
	switch in.Do {
	case "transfer-leader", "drain", "undrain":
		words = []string{"REDOUBT", "ADMIN", in.Do, in.Node}
	case "snapshot":
		words = []string{"BGSAVE"} // This always applies to the node that serves the console.
	default:
		http.Error(w, "there is no such operation", http.StatusNotFound)
		return
	}
	if _, err := do(conn, words...); err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, map[string]string{"done": in.Do})
}
