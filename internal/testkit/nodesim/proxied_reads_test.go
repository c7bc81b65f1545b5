package nodesim

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func deposing(seed int) Scenario {
	return Scenario{Beginning: "chart", Moves: []string{"depose:first"}, Seed: uint64(seed), Brief: true, proxied: true}
}

func TestDeposedLeaderServesNoReadBehindTheProxy(t *testing.T) {
	y := newTally(t)
	for seed := range testenv.Size(1, 20) {
		y.run(deposing(seed))
	}
}

// loyal makes each voter repeat its first answer to the proxy, which is as if it were not asked.
type loyal struct{ network.Network }

type loyalConn struct {
	net.Conn
	first []byte
}

func (l loyal) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := l.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &loyalConn{Conn: c}, nil
}

func (c *loyalConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	answers := bytes.Count(b[:n], []byte(`","cluster":`))
	if c.first == nil && answers == 1 {
		c.first = bytes.Clone(b[:n])
	} else if c.first != nil {
		n = copy(b, bytes.Repeat(c.first, answers))
	}
	return n, err
}

// The proxy may learn of the new leader before its next read, so not every seed has a stale one.
func TestChecksNoticeAProxyThatConfirmsNothing(t *testing.T) {
	for seed := range 20 {
		s := deposing(seed)
		s.tamper = func(n network.Network) network.Network { return loyal{n} }
		if strings.Contains(strings.Join(s.Run(t).Violations, "\n"), "not linearizable: the history of p:register") {
			t.Logf("seed %d has a stale read", seed)
			return
		}
	}
	t.Error("no stale read was found")
}
