package peerkey

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// The address of another node says how it answers.
const (
	ready    = "ready"
	notFinal = "not final"
	keyless  = "keyless"
	silent   = "silent"
)

// node is a store, a transport and a Node.
type node struct {
	stored                       []byte
	open, rollback, unknownShard bool
	admitsAll                    bool
	others                       []string
	required                     bool
}

func (n *node) Get([]byte) ([]byte, error) { return n.stored, nil }
func (n *node) Set(_, value []byte) error  { n.stored = value; return nil }
func (n *node) RequireKey()                { n.required = true }
func (n *node) NeedsLogin() bool           { return !n.open }
func (n *node) Final() bool                { return !n.rollback }

func (n *node) Handle(byte, func(transport.Identity, []byte) ([]byte, error)) {}

func (n *node) Others() (others []transport.Target, complete bool) {
	for _, addr := range n.others {
		others = append(others, transport.Target{Addr: addr})
	}
	return others, !n.unknownShard
}

func (n *node) Go(to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	switch to.Addr {
	case silent:
		done(nil, transport.Identity{}, transport.ErrDial)
	case notFinal:
		done([]byte{0}, transport.Identity{ProvedKey: true}, nil)
	default:
		done([]byte{1}, transport.Identity{ProvedKey: to.Addr == ready}, nil)
	}
}

func (n *node) start(t *testing.T, dir string) *Guard {
	g, err := Open(Config{dirfd.ByName(dir).Join(FileName), n, n, n.admitsAll, slog.New(slog.DiscardHandler)})
	testenv.Must(t, err)
	t.Cleanup(func() { testenv.Must(t, g.Close()) })
	return g
}

func TestDecision(t *testing.T) {
	for name, c := range map[string]struct {
		node
		want, finding bool
	}{
		"alone":                           {want: true},
		"all can prove":                   {node: node{others: []string{ready, ready}}, want: true},
		"no login is needed":              {node: node{open: true}},
		"a rollback is kept open":         {node: node{rollback: true}},
		"another shard may roll back":     {node: node{others: []string{ready, notFinal}}},
		"a node is down":                  {node: node{others: []string{ready, silent}}},
		"the nodes of a shard are hidden": {node: node{unknownShard: true}},
		"a node runs as another user":     {node: node{others: []string{keyless, ready}}, finding: true},
		"node-allow-insecure":             {node: node{admitsAll: true}},
	} {
		t.Run(name, func(t *testing.T) {
			g := c.start(t, t.TempDir())
			testenv.Must(t, g.decide(t.Context(), &c.node))
			// Until a node has applied its log again, it knows neither its users nor its level.
			restarted := (&node{stored: c.stored, open: true, rollback: true}).start(t, t.TempDir())
			if c.required != c.want || restarted.Due() != c.want || (g.Finding() != "") != c.finding {
				t.Errorf("requires: %v, and after a restart: %v; finding: %q", c.required, restarted.Due(), g.Finding())
			}
		})
	}
}

func TestJoiningNodeFollowsItsMember(t *testing.T) {
	for _, admitsAll := range []bool{false, true} {
		g := (&node{open: true, rollback: true, admitsAll: admitsAll}).start(t, t.TempDir())
		g.Note(transport.Identity{ProvedKey: true})
		if g.Due() {
			t.Error("the node requires a proof that its member does not")
		}
		g.Note(transport.Identity{ProvedKey: true, RequiresKey: true})
		if g.Due() == admitsAll {
			t.Errorf("with node-allow-insecure %v, the node requires the proof: %v", admitsAll, g.Due())
		}
	}
}

func TestNodeStartsWithoutAKeyFile(t *testing.T) {
	g := new(node).start(t, filepath.Join(t.TempDir(), "missing"))
	if _, key := g.Own(); key != nil || !g.Due() {
		t.Errorf("it has the key %q, or is open", key)
	}
}

func TestKeyFile(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), "data"), new(node).start(t, t.TempDir())
	testenv.Must(t, os.Mkdir(dir, 0o700))
	_, first := new(node).start(t, dir).Own()
	g := new(node).start(t, dir)
	if runtime.GOOS == "linux" {
		testenv.Must(t, os.Rename(dir, dir+"-moved"))
	}
	path, key := g.Own()
	if bytes.Equal(key, first) || !bytes.Equal(other.Read(path, "process"), key) {
		t.Errorf("%s does not have a new key", path)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}

	link, pipe := filepath.Join(t.TempDir(), FileName), filepath.Join(t.TempDir(), FileName)
	testenv.Must(t, os.Symlink(path, link))
	testenv.Must(t, syscall.Mkfifo(pipe, 0o600))
	testenv.Must(t, os.Rename(path, path+".conf"))
	testenv.Must(t, os.WriteFile(path, key, 0o600))
	for _, name := range []string{link, pipe, path + ".conf", FileName} {
		if other.Read(name, "stranger") != nil {
			t.Errorf("%s was taken for a key file", name)
		}
	}
}
