package imports

import (
	"context"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/wire"
)

type node struct {
	Backend
	leading bool
}

func (n node) Leading() bool                   { return n.leading }
func (n node) LeaderAddr() string              { return "l:1" }
func (n node) ImportInfo() (info.Import, bool) { return info.Import{Host: "current", Port: 1}, true }

func (node) ClientAddr(addr string) string { return "the TLS port of " + addr }

// StartImport waits for a source that never answers.
func (n node) StartImport(ctx context.Context, _ Source, _ bool) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestStart(t *testing.T) {
	closed, cancel := context.WithCancel(t.Context())
	cancel()
	for _, tc := range []struct {
		host    string
		leading bool
		want    string
	}{
		{"current", false, "+OK Already connected"},
		{"other", false, "send this to the leader at the TLS port of l:1"},
		{"other", true, "-ERR the import was not started: context canceled"},
	} {
		w, c := wire.NewWriter(), Control{Backend: node{leading: tc.leading}, Roles: node{}, Serving: closed}
		c.Start(t.Context(), w, Source{Host: tc.host, Port: 1}, false)
		testenv.Contains(t, string(w.Bytes()), tc.want)
	}
}
