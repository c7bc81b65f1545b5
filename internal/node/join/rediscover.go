package join

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/node/ownaddr"
)

const (
	rediscoverInterval = time.Second
	// rediscoverAfter is how long a member goes without a leader before it tries the join addresses.
	rediscoverAfter      = 2 * time.Second
	rediscoverBackoffMax = 30 * time.Second
)

// rediscover reconnects a member that has no leader because addresses have changed. It asks the join addresses for
// their peer ports and announces this node there. The replies are only hints, since every peer still has to
// authenticate on its peer port.
func (m *Member) rediscover(ctx context.Context, addrs []string) {
	lastLeader, wait, next := time.Now(), rediscoverInterval, time.Time{}
	if m.memberCount() == 1 {
		m.warnOtherCluster(ctx, addrs)
	}
	for tick.Wait(ctx, rediscoverInterval) {
		now := time.Now()
		if id, _ := m.node.Leader(); id != "" || m.node.Removed() {
			lastLeader, wait, next = now, rediscoverInterval, time.Time{}
			continue
		}
		if now.Sub(lastLeader) < rediscoverAfter || now.Before(next) {
			continue
		}
		for a := range m.queryStatuses(ctx, m.withoutSelf(m.resolve(ctx, addrs))) {
			m.announceTo(a)
		}
		next, wait = time.Now().Add(wait), min(2*wait, rediscoverBackoffMax)
	}
}

// warnOtherCluster warns a single node whose join addresses belong to a different cluster.
func (m *Member) warnOtherCluster(ctx context.Context, addrs []string) {
	if addr, id := m.otherCluster(ctx, addrs, m.dir.Identity().ClusterID); addr != "" {
		m.apart.Store(new(fmt.Sprintf("its settings name %s, which is in another cluster, but it has taken writes as a "+
			"cluster of its own: back those up and empty its data directory, or delete replicaof and join", addr)))
		m.log.Warn("this node does not join the cluster that join names: it has taken writes or had members as its own cluster. "+
			"To join, back up that data (redoubt backup), empty the data directory and restart", "addr", addr, "cluster", id)
	}
}

// Apart says why a node is still alone although its settings name another cluster, or returns "".
func (m *Member) Apart() string {
	if why := m.apart.Load(); why != nil && m.memberCount() == 1 {
		return *why
	}
	return ""
}

// announceTo announces this node to one that has answered, provided both are in the same cluster.
func (m *Member) announceTo(a statusResult) {
	addr, st := a.addr, a.st
	if a.err != nil {
		m.log.Info("no known leader; failed to get the status of a join address", "addr", addr, "err", a.err)
		return
	}
	if own := m.dir.Identity().ClusterID; own != "" && own != st.ClusterID {
		if st.ClusterID == "" {
			m.log.Info("no known leader; the node at a join address knows of no cluster yet", "addr", addr)
			return
		}
		m.log.Warn("a join address belongs to another cluster", "addr", addr, "cluster", st.ClusterID)
		return
	}
	if m.awaitsCallFrom(st) {
		m.log.Info("no known leader; waiting for a member to open this node's peer port", "addr", addr, "member", st.NodeID)
		return
	}
	m.log.Info("no known leader; contacting a member found at a join address", "addr", addr, "member", st.NodeID)
	m.call(st)
}

// awaitsCallFrom reports whether this node is a copy from a time when it was alone and had not opened its peer port to
// the node that has sent a status. That one would record the loopback address, and then never call this node at its
// client port (docs/adr/0082).
func (m *Member) awaitsCallFrom(st *cluster.ClusterStatus) bool {
	peer, _ := st.Member(st.NodeID)
	return m.memberCount() == 1 && isLoopback(m.node.Self().RaftAddr) && !isLoopback(peer.RaftAddr)
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return ownaddr.IsLoopback(host)
}

// call announces this node on the peer port of the node that has sent a status.
func (m *Member) call(st *cluster.ClusterStatus) {
	for _, peer := range st.Members {
		if peer.ID == st.NodeID && peer.ID != m.cfg.NodeID {
			m.node.AnnounceTo(peer.RaftAddr)
		}
	}
}
