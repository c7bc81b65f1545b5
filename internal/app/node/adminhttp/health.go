package adminhttp

import (
	"cmp"
	"fmt"
	"net/http"
)

// Health is the part of a node's state that is served without authentication.
type Health struct {
	// Failed is the reason why the node needs a restart, or "".
	Failed string
	// Waiting is the reason why the node is not serving clients at the moment, or "".
	Waiting string
	Leader  bool
	// Fenced is set while the node's shard waits for the others. It changes only the text of an answer.
	Fenced bool
	// Indexing is set while the node serves keys, and is not ready only because it builds its search indexes.
	Indexing bool
}

// check answers 200 or 503 with one line.
func (s *Server) check(judge func(h Health) (ok bool, line string)) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		ok, line := judge(s.o.Health())
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		if !ok {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, line)
	}
}

func healthy(h Health) (bool, string) { return h.Failed == "", cmp.Or(h.Failed, "ok") }

func ready(h Health) (bool, string) {
	ok, line := serves(h)
	if ok && h.Indexing {
		return false, "the node serves keys, but is still building its search indexes"
	}
	return ok, line
}

func serves(h Health) (bool, string) {
	switch {
	case h.Failed != "":
		return false, h.Failed
	case h.Waiting != "":
		return false, h.Waiting
	}
	role := "follower"
	if h.Leader {
		role = "leader"
	}
	if h.Fenced {
		role += " of a fenced shard"
	}
	return true, role
}

func leads(h Health) (bool, string) {
	ok, line := serves(h)
	return ok && h.Leader, line
}

func follows(h Health) (bool, string) {
	ok, line := serves(h)
	return ok && !h.Leader, line
}
