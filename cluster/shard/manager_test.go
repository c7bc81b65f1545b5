package shard

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// The state machine's redirections must name a node as those of package resp do, or clients would see two nodes.
func TestOwnerAddrHasRedisFormat(t *testing.T) {
	for addr, want := range map[string]string{"127.0.0.1:1": "127.0.0.1:1", "[::1]:1": "::1:1"} {
		owner := &slots.ShardInfo{Shard: "b", Owned: slots.All(), Nodes: []slots.Node{{RespAddr: addr, Leader: true}}}
		m := &Manager{dir: newDirectory(func() *slots.State { return nil }, nil)}
		m.dir.publishLocked(nil, slots.NewRoutingTable("a", "a", []*slots.ShardInfo{owner}, nil))
		if got := m.ownerAddr(0); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
