package peertls

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// node is a store and a transport. The address of a member is its answer, and one without an address is silent.
type node struct {
	stored          []byte
	refused, allows bool
	plain, shards   []transport.Identity
	answer          func(transport.Identity, []byte) ([]byte, error)
}

func (n *node) Get([]byte) ([]byte, error)                     { return n.stored, nil }
func (n *node) Set(_, value []byte) error                      { n.stored = value; return nil }
func (n *node) RefusePlain(refuse bool)                        { n.refused = refuse }
func (n *node) PlainPeers() (own, shards []transport.Identity) { return n.plain, n.shards }

func (n *node) Handle(_ byte, h func(transport.Identity, []byte) ([]byte, error)) { n.answer = h }

func (n *node) Go(to transport.Target, _ byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	if to.Addr == "" {
		done(nil, transport.Identity{}, transport.ErrDial)
	} else {
		done([]byte(to.Addr), transport.Identity{}, nil)
	}
}

func (n *node) start(t *testing.T, mode Mode, final bool) *Guard {
	g, err := Start(Config{mode, n, n, func() bool { return final }, func() bool { return n.allows }, slog.New(slog.DiscardHandler)})
	testenv.Must(t, err)
	return g
}

func TestRefusal(t *testing.T) {
	const yes, no, notYet, silent = "\x01", "\x00", "\x02", ""
	for name, c := range map[string]struct {
		before              string
		answers             []string
		rollback, plainPeer bool
		allows              bool
		want                bool
	}{
		"all use TLS":                    {answers: []string{no, no}, want: true},
		"alone":                          {},
		"a member is down":               {answers: []string{no, silent}},
		"a member needs plain text":      {answers: []string{yes, no}},
		"a node joins in plain text":     {answers: []string{no, no}, plainPeer: true},
		"a rollback is kept open":        {answers: []string{no, no}, rollback: true},
		"a restart while all are down":   {before: "yes", answers: []string{silent, silent}, want: true},
		"the last member":                {before: "yes", want: true},
		"a member ends the refusal":      {before: "yes", answers: []string{silent, yes}},
		"the operator ends it":           {before: "yes", allows: true},
		"a member keeps a rollback open": {answers: []string{no, notYet}},
		"the next upgrade is held back":  {before: "yes", answers: []string{no, notYet}, rollback: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := &node{stored: []byte(c.before), allows: c.allows}
			if c.plainPeer {
				n.plain = make([]transport.Identity, 1)
			}
			var others []transport.Target
			for _, answer := range c.answers {
				others = append(others, transport.Target{Addr: answer})
			}
			testenv.Must(t, n.start(t, Both, !c.rollback).decide(t.Context(), others))
			restarted := &node{stored: n.stored}
			restarted.start(t, Both, true)
			if n.refused != c.want || restarted.refused != c.want {
				t.Errorf("refuses: %v, and after a restart: %v", n.refused, restarted.refused)
			}
			if answer, _ := n.answer(transport.Identity{}, nil); (string(answer) == yes) != (c.allows || c.plainPeer) ||
				(string(answer) == notYet) != c.rollback {
				t.Errorf("it answers %q", answer)
			}
		})
	}
}

func TestNodeWithoutTLSForgetsTheRefusal(t *testing.T) {
	n := &node{stored: []byte("yes")}
	n.start(t, PlainOnly, true)
	answer, _ := n.answer(transport.Identity{}, nil)
	testenv.Contains(t, fmt.Sprint(n.refused, " ", string(n.stored), " ", answer), "false no [1]")
}

func TestFinding(t *testing.T) {
	n := &node{plain: []transport.Identity{{NodeID: "c"}, {NodeID: "b"}, {NodeID: "c"}}, shards: make([]transport.Identity, 2)}
	testenv.Contains(t, n.start(t, Both, true).Finding(), "it talks to b, c, nodes of other shards in plain text")
	if text := n.start(t, PlainOnly, true).Finding() + new(node).start(t, Both, true).Finding(); text != "" {
		t.Error(text)
	}
}
