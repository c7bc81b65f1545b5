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
	stored                       map[string][]byte
	open, rollback, unknownShard bool
	admitsAll                    bool
	others                       []string
	required                     bool
}

func (n *node) Get(key []byte) ([]byte, error) { return n.stored[string(key)], nil }
func (n *node) Set(key, value []byte) error {
	if n.stored == nil {
		n.stored = map[string][]byte{}
	}
	n.stored[string(key)] = value
	return nil
}

func (n *node) RequireKey()      { n.required = true }
func (n *node) NeedsLogin() bool { return !n.open }
func (n *node) Final() bool      { return !n.rollback }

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
		"alone":                              {want: true},
		"all can prove":                      {node: node{others: []string{ready, ready}}, want: true},
		"no login is needed":                 {node: node{open: true}},
		"a rollback is kept open":            {node: node{rollback: true}},
		"another shard may roll back":        {node: node{others: []string{ready, notFinal}}},
		"a node has never answered":          {node: node{others: []string{ready, silent}}, finding: true},
		"the nodes of a shard are hidden":    {node: node{unknownShard: true}},
		"a node has not handed its key over": {node: node{others: []string{keyless, ready}}},
		"node-allow-insecure":                {node: node{admitsAll: true}},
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

func TestFirstPasswordNeedsNoOtherNode(t *testing.T) {
	n := &node{open: true, others: []string{ready, ready}}
	testenv.Must(t, n.start(t, t.TempDir()).decide(t.Context(), n))
	if restarted := (&node{stored: n.stored, others: n.others}).start(t, t.TempDir()); n.required || !restarted.Due() {
		t.Errorf("closed without a password: %v; closed at the first handshake with one: %v", n.required, restarted.Due())
	}
}

// stranger is a node that cannot read the files of the others.
type stranger struct {
	node
	name   string
	guards map[string]*Guard
	cutOff string
}

func (s *stranger) Go(to transport.Target, _ byte, req []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	if to.Addr == s.cutOff {
		done(nil, transport.Identity{}, transport.ErrDial)
		return
	}
	resp, err := s.guards[to.Addr].answer(transport.Identity{NodeID: s.name}, req)
	done(resp, transport.Identity{NodeID: to.Addr}, err)
}

func TestNodesOfDifferentUsersExchangeTheirKeys(t *testing.T) {
	guards := map[string]*Guard{}
	a := &stranger{node{others: []string{"b", "c"}}, "a", guards, ""}
	b := &stranger{node{others: []string{"a", "c"}}, "b", guards, "c"}
	c := &stranger{node{others: []string{"a", "b"}}, "c", guards, ""}
	all := []*stranger{a, b, c}
	for _, s := range all {
		guards[s.name] = s.start(t, t.TempDir())
	}
	rounds := func() {
		for range 4 {
			for _, s := range all {
				testenv.Must(t, guards[s.name].decide(t.Context(), s))
			}
		}
	}
	rounds()
	if a.required || b.required || c.required {
		t.Fatal("a port was closed while c lacks the key of b")
	}
	b.cutOff = ""
	rounds()
	for _, s := range all { // restart
		guards[s.name] = s.start(t, t.TempDir())
	}
	for _, s := range all {
		for _, other := range s.others {
			_, key := guards[other].Own()
			if got := guards[s.name].Read("/nowhere", transport.Identity{NodeID: other}); !s.required || !bytes.Equal(got, key) {
				t.Errorf("%s is closed: %v, and has the key %x of %s, want %x", s.name, s.required, got, other, key)
			}
		}
	}
}

// reader is a node whose peers have all proved its key.
type reader struct{ *stranger }

func (r reader) Go(to transport.Target, method byte, req []byte, end time.Time, done func([]byte, transport.Identity, error)) {
	r.stranger.Go(to, method, req, end, func(resp []byte, peer transport.Identity, err error) {
		peer.ProvedKey = true
		done(resp, peer, err)
	})
}

// Root can read the files of a user, who cannot read those of root. A connection keeps what its handshake has found, so
// only one of the two nodes may see that a proof is missing.
func TestKeysAreExchangedIfOnlyOneNodeLacksAProof(t *testing.T) {
	guards := map[string]*Guard{}
	root := &stranger{node{others: []string{"user"}}, "root", guards, ""}
	user := reader{&stranger{node{others: []string{"root"}}, "user", guards, ""}}
	guards["root"], guards["user"] = root.start(t, t.TempDir()), user.start(t, t.TempDir())
	for range 3 {
		testenv.Must(t, guards["root"].decide(t.Context(), root))
		testenv.Must(t, guards["user"].decide(t.Context(), user))
	}
	if !root.required || !user.required {
		t.Errorf("the port of root is closed: %v, and that of the user: %v", root.required, user.required)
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
	if bytes.Equal(key, first) || !bytes.Equal(other.read(path, "process"), key) {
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
		if other.read(name, "stranger") != nil {
			t.Errorf("%s was taken for a key file", name)
		}
	}
}
