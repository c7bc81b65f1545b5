package migratecmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

// node has no keys. Its reads fail with err, or get the error reply moved.
type node struct {
	Client
	err   error
	moved string
}

func (n *node) ConfirmAndView(view func(command.ReadOptions) bool) error {
	view(command.ReadOptions{})
	return n.err
}

func (n *node) IsRoutingError(text string) bool            { return strings.HasPrefix(text, "MOVED") }
func (n *node) Watch(_ int, keys [][]byte) []command.Watch { return make([]command.Watch, len(keys)) }
func (n *node) WatchGroups([]command.Watch)                {}

func (n *node) View(_ []command.Call, _ command.ReadOptions, r command.Reply) bool {
	if n.moved != "" {
		r.Error(n.moved)
	} else {
		r.Null()
	}
	return true
}

// The target is not dialed unless there is a value to send.
func TestNothingToSend(t *testing.T) {
	for want, n := range map[string]*node{
		"+NOKEY":       {},
		"-MOVED 1 a:1": {moved: "MOVED 1 a:1"},
		"-CLUSTERDOWN the read was not served: no majority": {err: errors.New("no majority")},
	} {
		e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n, Router: n, Table: command.NewTable()}
		cmdtest.Run(t, Commands, e, "MIGRATE 127.0.0.1 0 k 0 10 => "+want)
	}
}

func (*node) Failure(text string) string { return text }
