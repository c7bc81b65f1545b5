package infocmd

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

// node has only what the sections in the tests need, so that a section that is computed needlessly panics.
type node struct {
	Backend
	Clients
}

func (node) KeyspaceInfo() []info.Keyspace      { return []info.Keyspace{{DB: 2, Keys: 3}} }
func (node) BlockingKeys() (keys, onDelete int) { return 5, 3 }
func (node) MemoryInfo() info.Dataset           { return info.Dataset{} }
func (node) Summary() info.Clients              { return info.Clients{Connected: 7} }

func TestSections(t *testing.T) {
	r := &Reporter{Backend: node{}, Clients: node{}}
	text := r.Text(false, "KEYSPACE", "clients", "sentinel", "nothing")
	testenv.Contains(t, text, "connected_clients:7", "total_blocking_keys:5", "db2:keys=3")
	if !strings.HasPrefix(text, "# Clients") || strings.Count(text, "# ") != 2 {
		t.Errorf("%q", text)
	}
	e := Env{Session: cmdtest.Session(t, 1), Reporter: r}
	e.Session.Port = session.SentinelPort
	cmdtest.Run(t, Commands, e, `INFO keyspace => $0`)
}
