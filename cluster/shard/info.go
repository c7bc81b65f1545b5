package shard

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// infoVersion orders the ShardInfos of one shard, by generation, serial and term.
//
// Terms and revisions cannot come first, because they fall when a shard is put back from a copy, and its new ShardInfos
// would be ignored. A serial is the log time instead. A leader that meets a later ShardInfo of its own shard writes one
// with a serial above it, so a wrong clock does no lasting harm. Only the remains of a cluster that a recovery has
// replaced can never win.
type infoVersion [3]uint64

// versionOf returns the lowest version for a nil ShardInfo.
func versionOf(p *slots.ShardInfo) infoVersion {
	if p == nil {
		return infoVersion{}
	}
	return infoVersion{generationOf(p.Incarnation), p.Serial, p.Term}
}

func generationOf(incarnation uint64) uint64 { return incarnation / slots.NewIncarnation(1, 0) }

func (v infoVersion) after(o infoVersion) bool { return slices.Compare(v[:], o[:]) > 0 }

// hashInfo returns a ShardInfo's share of a digest, which is the XOR of all shares.
func hashInfo(p *slots.ShardInfo) uint64 {
	if p == nil {
		return 0
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", p.Shard, p.Serial, p.Term))
	return binary.LittleEndian.Uint64(sum[:])
}

// newInfo takes ownership of nodes and fills in their ids.
func newInfo(r *slots.Report, nodes []slots.Node) *slots.ShardInfo {
	for i := range nodes {
		nodes[i].ID = slots.NodeID(cmp.Or(r.Cluster, r.Shard), r.Shard, nodes[i].Name)
	}
	return &slots.ShardInfo{
		Shard: r.Shard, Revision: r.Revision, Recovery: r.Recovery, Owned: r.Owned, Epoch: r.Epoch, Releases: r.Releases,
		Fenced: r.Fenced, Removed: r.Removed, Nodes: nodes,
	}
}

// selfNode describes this node without taking the machine's lock.
func (m *Manager) selfNode() slots.Node {
	self := m.node.Self()
	return slots.Node{
		Name: self.ID, RespAddr: self.RespAddr, RaftAddr: self.RaftAddr, TLSPort: self.TLSPort,
		Leader: m.node.Leading(), Voter: m.node.Voters()[self.ID], Witness: self.Witness, Online: true,
	}
}

// describe returns this shard's ShardInfo as this node sees it now, without a serial.
func (m *Manager) describe(r *slots.Report) *slots.ShardInfo {
	leader, _ := m.node.Leader()
	nodes := []slots.Node{m.selfNode()}
	nodes[0].Offset = m.machine.Index()
	for _, n := range m.node.Replicas() {
		shunned := m.cfg.Shuns != nil && (m.cfg.Shuns(n.RaftAddr) || m.cfg.Shuns(n.RespAddr))
		if n.RespAddr != "" && !shunned { // Without an address it is still joining, or another node has taken that.
			nodes = append(nodes, slots.Node{
				Name: n.ID, RespAddr: n.RespAddr, RaftAddr: n.RaftAddr, TLSPort: n.TLSPort,
				Leader: n.ID == leader, Voter: n.Voter, Witness: n.Witness, Online: n.Online, Offset: n.Applied,
			})
		}
	}
	slices.SortFunc(nodes, func(a, b slots.Node) int { return cmp.Compare(a.Name, b.Name) })
	p := newInfo(r, nodes)
	p.Term, _, _ = m.node.LeaderTerm()
	p.ClusterID = m.machine.Cluster().ID
	return p
}

// sameInfo ignores serials and offsets. Otherwise every client write would be gossiped to all shards.
func sameInfo(p, q *slots.ShardInfo) bool {
	return p.Term == q.Term && p.Revision == q.Revision && p.Owned == q.Owned &&
		slices.EqualFunc(p.Nodes, q.Nodes, func(a, b slots.Node) bool {
			a.Offset = b.Offset
			return a == b
		})
}

// refreshInfo brings this shard's ShardInfo up to date on its leader, and returns the newest one, which may be nil. Of
// two concurrent calls the earlier one may win, which the next call repairs.
func (m *Manager) refreshInfo() *slots.ShardInfo {
	self, now := m.node.ShardID(), uint64(m.node.LogTime())
	old, s := m.dir.info(self), m.machine.Slots()
	if s == nil {
		return old
	}
	p := m.describe(&s.Report)
	p.Serial = now
	if old != nil {
		if sameInfo(p, old) {
			return old
		}
		p.Serial = max(now, old.Serial+1)
	}
	// A deposed leader must not overwrite the ShardInfo of its successor.
	if p.Term != 0 && m.node.ConfirmRead() == nil {
		m.dir.learn(s.Cluster, p)
	}
	return m.dir.info(self)
}
