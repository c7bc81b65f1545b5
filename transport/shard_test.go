package transport

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// callShard calls n as a node of another shard would.
func callShard(t *testing.T, from, n *node, method byte) ([]byte, error) {
	resp, _, err := from.call(Target{Addr: n.Addr(), Shard: true}, method, nil)
	return resp, err
}

func TestShardConnection(t *testing.T) {
	never := func(c *Config) {
		c.Verify = func(Identity) error { t.Error("Verify saw another shard"); return nil }
	}
	a, b := startNode(t, "n1", never), startNode(t, "n1", never)
	b.Handle(ShardMethodMin, func(Identity, []byte) ([]byte, error) { return make([]byte, 32<<20), nil })
	if resp, err := callShard(t, a, b, ShardMethodMin); err != nil || len(resp) != 32<<20 {
		t.Errorf("got %d bytes, %v", len(resp), err)
	}
	if _, err := callShard(t, a, b, methodEcho); err == nil || !strings.Contains(err.Error(), "may not call") {
		t.Errorf("a method for members: %v", err)
	}
	_, err := callShard(t, startNode(t, "n2", secret("another")), b, ShardMethodMin)
	wantErr(t, err, ErrAuth, "masterauth")
}

func TestShardsLeaveRoomForMembers(t *testing.T) {
	tight := func(c *Config) { c.ConnsMax, c.HandlersMax = 1, 1 }
	a, b := startNode(t, "a", tight), startNode(t, "b", tight)
	b.Handle(ShardMethodMin, b.handlers[methodBlock].Load().slow)
	a.Go(Target{Addr: b.Addr(), Shard: true}, ShardMethodMin, nil, time.Time{}, func([]byte, Identity, error) {})
	<-b.entered
	_, err := callShard(t, startNode(t, "c"), b, ShardMethodMin)
	wantErr(t, err, ErrBusy, "at the peer")
	_, _, err = a.call(Target{Addr: b.Addr()}, methodSlow, nil)
	testenv.Must(t, err)
}

// Other shards refuse the moves and messages of a node whose handshake names no cluster.
func TestShardLearnsThatCallerHasJoined(t *testing.T) {
	var cluster atomic.Value
	cluster.Store("")
	a := startNode(t, "a", func(c *Config) {
		c.Self = func() Identity { return Identity{ClusterID: cluster.Load().(string), NodeID: "a"} }
	})
	var handshakes atomic.Int32
	b := startNode(t, "b", func(c *Config) { c.OnShardCall = func(Identity) { handshakes.Add(1) } })
	b.Handle(ShardMethodMin, func(peer Identity, _ []byte) ([]byte, error) { return []byte(peer.ClusterID), nil })
	b.Handle(ShardMethodMin+1, b.handlers[methodBlock].Load().slow)
	inFlight := make(chan error, 1)
	a.Go(Target{Addr: b.Addr(), Shard: true}, ShardMethodMin+1, nil, time.Time{},
		func(_ []byte, _ Identity, err error) { inFlight <- err })
	<-b.entered

	for _, id := range []string{"", "c2", "c2"} {
		cluster.Store(id)
		if seen, err := callShard(t, a, b, ShardMethodMin); err != nil || string(seen) != id {
			t.Fatalf("a node of cluster %q was seen as one of %q: %v", id, seen, err)
		}
	}
	if n := handshakes.Load(); n != 2 {
		t.Errorf("%d handshakes, want one for each identity", n)
	}
	if err := <-inFlight; !errors.Is(err, ErrLost) || NeverSent(err) {
		t.Errorf("the outcome of the call in flight must be unknown, got %v", err)
	}
}
