package nodesim

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// In slot order, the other shard runs its part of a pipeline meanwhile. Every fourth seed has that order.
func TestShardThatIsDownDoublesNoResentWrite(t *testing.T) {
	moves = append(moves, move{name: "shard-down", make: func(w *world, m *machine) {
		w.await(settleLimit, w.proxied.proxy.Load().Protected)
		victims := without(w.machinesOn(m.shard), m)
		w.provokeProxied()
		w.kill(victims...)
		time.Sleep(time.Minute)
		w.start(victims...)
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	first := numberFromEnv(t, "REDOUBT_SIM_SEED", 0)
	y := newTally(t)
	for i := range numberFromEnv(t, "REDOUBT_SIM_RUNS", testenv.Size(1, 12)) {
		y.run(Scenario{Beginning: "shards", Moves: []string{"shard-down:first"}, Seed: uint64(first + i), Brief: true, proxied: true})
	}
}

// muffling makes the invalidations of the nodes name other keys.
type muffling struct{ network.Network }

type mufflingConn struct{ net.Conn }

func (m muffling) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := m.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return mufflingConn{c}, nil
}

func (c mufflingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	copy(b, bytes.ReplaceAll(b[:n], []byte("p:cached:"), []byte("p:others:")))
	return n, err
}

//test:check
func TestChecksNoticeAStaleCache(t *testing.T) {
	s := Scenario{Beginning: "chart", Moves: []string{"interrupt:first"}, Brief: true, proxied: true}
	s.tamper = func(n network.Network) network.Network { return muffling{n} }
	testenv.Contains(t, strings.Join(s.Run(t).Violations, "\n"), "a stale cache behind the proxy")
}
