package slots

import (
	"cmp"
	"crypto/sha1" // an identifier of Redis's length, no secret
	"encoding/hex"
	"slices"
)

// ShardInfo describes one shard for routing. Its leader writes it.
type ShardInfo struct {
	Shard string `json:"shard"`
	Revision
	// Term is the leader's Raft term, and Serial numbers its ShardInfos.
	Term   uint64 `json:"term"`
	Serial uint64 `json:"serial"`
	// ClusterID is that of the shard's generation. Like Recovery, it is missing if the leader is older than 1.0.0.
	ClusterID string `json:"cluster_id,omitempty"`
	// These are copied from the shard's Report.
	Recovery uint64    `json:"recovery,omitempty"`
	Owned    Set       `json:"slots"`
	Epoch    uint64    `json:"epoch"`
	Releases []Release `json:"releases,omitempty"`
	Fenced   bool      `json:"fenced,omitempty"`
	Removed  bool      `json:"removed,omitempty"`
	Nodes    []Node    `json:"nodes"`
	// Unreachable is set by the holder of the routing table while it finds no leader of the shard.
	Unreachable bool `json:"unreachable,omitempty"`
	// Foreign is set by that holder too. It has the client addresses of the nodes in whose place another cluster or an
	// empty node answers. A RoutingTable leaves those nodes out of Nodes.
	Foreign []string `json:"foreign_addrs,omitempty"`
}

// Node is a member of a shard.
type Node struct {
	// Name is the setting node-id, which is unique only within the shard. ID is the result of NodeID.
	Name     string `json:"name"`
	ID       string `json:"id"`
	RespAddr string `json:"resp_addr"`
	RaftAddr string `json:"raft_addr"`
	Leader   bool   `json:"leader,omitempty"`
	Voter    bool   `json:"voter,omitempty"`
	Witness  bool   `json:"witness,omitempty"`
	Online   bool   `json:"online,omitempty"`
	// TLSPort is 0 unless the node has a TLS port beside that of RespAddr.
	TLSPort int `json:"tls_port,omitempty"`
	// Offset is the node's applied index when the ShardInfo was written.
	Offset uint64 `json:"offset,omitempty"`
}

// NodeID derives the id of 40 hex digits by which Redis's protocols know a node. The nodes of the first shard keep the
// ids that they had alone, when cluster and shard are both empty.
func NodeID(cluster, shard, name string) string {
	if shard != cluster {
		name = shard + " " + name
	}
	sum := sha1.Sum([]byte("redoubt node " + name))
	return hex.EncodeToString(sum[:])
}

// Leader returns the last known leader, or nil.
func (p *ShardInfo) Leader() *Node {
	for i := range p.Nodes {
		if p.Nodes[i].Leader {
			return &p.Nodes[i]
		}
	}
	return nil
}

// RoutingTable is one node's view of all shards. A stale routing table costs a client a redirection, never data.
type RoutingTable struct {
	Cluster string
	// Self is the id of this node's shard.
	Self string
	// Shards has the shards that are not removed, in the order of their ids.
	Shards []*ShardInfo
	// Starting is set for a moment after this shard's start, in which the others may say that it was removed.
	Starting bool
	owners   [Count]uint16 // an index into Shards plus one, or 0 if the owner is unknown
}

// NewRoutingTable routes each slot to the claim with the highest epoch, where a release counts for its target. A slot
// without a claim keeps its route from the previous routing table, which may be nil.
func NewRoutingTable(cluster, self string, infos []*ShardInfo, previous *RoutingTable) *RoutingTable {
	b := &RoutingTable{Cluster: cluster, Self: self}
	b.Shards = slices.DeleteFunc(slices.Clone(infos), func(p *ShardInfo) bool { return p.Removed })
	slices.SortFunc(b.Shards, func(p, q *ShardInfo) int { return cmp.Compare(p.Shard, q.Shard) })
	if previous != nil {
		renumbered := make([]uint16, 1, 1+len(previous.Shards))
		for _, p := range previous.Shards {
			renumbered = append(renumbered, b.number(p.Shard))
		}
		for slot, owner := range &previous.owners {
			b.owners[slot] = renumbered[owner]
		}
	}
	type claim struct {
		slots *Set
		rank  uint64
		owner uint16
	}
	var claims []claim
	for i, p := range b.Shards {
		claims = append(claims, claim{&p.Owned, 2 * p.Epoch, uint16(i + 1)})
		for j := range p.Releases {
			r := &p.Releases[j]
			claims = append(claims, claim{&r.Slots, 2*r.Epoch + 1, b.number(r.Target)})
		}
	}
	slices.SortStableFunc(claims, func(c, d claim) int { return cmp.Compare(c.rank, d.rank) })
	for _, c := range claims {
		for slot := range c.slots.Slots() {
			b.owners[slot] = c.owner
		}
	}
	return b
}

func (b *RoutingTable) number(shard string) uint16 {
	i, found := slices.BinarySearchFunc(b.Shards, shard, func(p *ShardInfo, id string) int { return cmp.Compare(p.Shard, id) })
	if !found {
		return 0
	}
	return uint16(i + 1)
}

func (b *RoutingTable) info(number uint16) *ShardInfo {
	if number == 0 {
		return nil
	}
	return b.Shards[number-1]
}

// Shard returns the ShardInfo of a shard, or nil.
func (b *RoutingTable) Shard(shard string) *ShardInfo { return b.info(b.number(shard)) }

// Owner returns the ShardInfo of the shard to which clients should take a slot, or nil if none is known.
func (b *RoutingTable) Owner(slot int) *ShardInfo { return b.info(b.owners[slot]) }

// Routes returns, for each of Shards, the slots that are routed to it. Unlike the ShardInfos' own claims, they never
// overlap.
func (b *RoutingTable) Routes() []Set {
	sets := make([]Set, len(b.Shards))
	for slot, owner := range &b.owners {
		if owner != 0 {
			sets[owner-1].Add(slot)
		}
	}
	return sets
}
