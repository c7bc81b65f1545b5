package resp

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/topology"
)

func (s *Server) role() info.Role {
	b := s.backend
	// Read the replicas first, so that their offsets never appear to be ahead of the leader's.
	master, replicas := b.Leading(), s.replicas()
	v := info.Role{Node: b.NodeInfo(), Master: master, Witness: s.witness, Writable: s.forwards()}
	if master {
		for _, r := range replicas {
			if rv, ok := viewReplica(r, v.Node.FirstIndex); ok {
				v.Replicas = append(v.Replicas, rv)
			}
		}
		if im, ok := b.ImportInfo(); ok {
			v.Master, v.Imports = false, &im // It presents itself as a replica of the source.
			v.Host, v.Port, v.LinkUp, v.LastContact, v.Syncing = im.Host, im.Port, im.LinkUp, im.LastContact, !im.Synced
		}
		return v
	}
	v.LinkUp, v.LastContact = b.LinkUp()
	addr := b.LeaderAddr()
	if addr == "" || v.Node.LeaderID == v.Node.ID { // There is no leader, or this node does not serve yet.
		addr, v.LinkUp = "", false
	}
	if v.Node.State == info.StateJoining {
		v.LinkUp = false
		if join := s.cfg.JoinAddrs(); len(join) > 0 {
			addr = join[0]
		}
	}
	v.Host, v.Port = topology.SplitAddr(addr)
	v.Syncing = v.LinkUp && v.Node.AppliedIndex == 0
	return v
}

// viewReplica returns false for a member that is unreachable or has not announced its RESP address.
func viewReplica(r Replica, firstIndex uint64) (info.Replica, bool) {
	if !r.Online || r.RespAddr == "" {
		return info.Replica{}, false
	}
	v := info.Replica{Online: r.Applied+1 >= firstIndex, Offset: r.Applied, Lag: r.Lag, Voter: r.Voter}
	v.Host, v.Port = topology.SplitAddr(r.RespAddr)
	return v, true
}

// nodeAddr maps an address from an operator to the RESP address of a member, resolving the host name if needed. If no
// member matches, it returns the address as given.
func (s *Server) nodeAddr(ctx context.Context, host string, port int) (addr string, member bool) {
	p := strconv.Itoa(port)
	addr = net.JoinHostPort(host, p)
	if s.backend.Member(addr) {
		return addr, true
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return addr, false
	}
	for _, ip := range ips {
		if a := net.JoinHostPort(ip, p); s.backend.Member(a) {
			return a, true
		}
	}
	return addr, false
}

// memberID finds the other member at a RESP address.
func (s *Server) memberID(addr string) (string, error) {
	for _, r := range s.replicas() {
		if r.RespAddr == addr {
			return r.ID, nil
		}
	}
	return "", fmt.Errorf("no other member is at %s", addr)
}

// replicas are the other members that serve clients.
func (s *Server) replicas() []Replica {
	return slices.DeleteFunc(s.backend.Replicas(), func(r Replica) bool { return r.Witness })
}

// topology returns this shard as Sentinel and cluster clients see it, with the addresses that the nodes announce.
func (s *Server) topology() *topology.View {
	last, led := s.leader()
	leader, others, node := last.id, s.backend.Replicas(), s.backend.NodeInfo()
	t := &topology.View{HasLeader: led, LeaderTerm: last.term, Term: node.Term, Nodes: make([]topology.Node, 1, len(others)+1)}
	_, t.LastContact = s.backend.LinkUp()
	young := s.now().Sub(s.started) < startGracePeriod
	self := &t.Nodes[0]
	*self = topology.Node{ID: topology.NodeID(node.ID), Myself: true, Master: leader == node.ID, Voter: true, Up: true, Offset: node.AppliedIndex}
	self.Name, self.Witness, self.TLSPort = node.ID, s.witness, node.TLSPort
	self.SetAddrs(node.RespAddr, node.RaftAddr)
	for _, r := range others {
		if r.RespAddr == "" {
			continue // It has not announced its address yet.
		}
		n := topology.Node{ID: topology.NodeID(r.ID), Master: leader == r.ID, Voter: r.Voter, Witness: r.Witness, Up: r.Online, Offset: r.Applied, Lag: r.Lag}
		switch {
		case n.Master: // The leader's heartbeats show whether it is up.
			n.Up, n.Lag = led, t.LastContact
		case !n.Up && n.Lag == 0:
			n.Up = young // It has not had time to answer.
		}
		n.Name, n.TLSPort = r.ID, r.TLSPort
		n.SetAddrs(r.RespAddr, r.RaftAddr)
		t.Nodes = append(t.Nodes, n)
	}
	for i := range t.Nodes {
		if t.Nodes[i].Master {
			t.Master = &t.Nodes[i]
		}
	}
	return t
}

// leadership is a leader and its term.
type leadership struct {
	id   string
	term uint64
}

// leader returns the current leader. If there is none, it returns the last known one and false.
func (s *Server) leader() (l leadership, led bool) {
	id := ""
	b := s.backend
	leading, node := b.Leading(), b.NodeInfo()
	up, _ := b.LinkUp()
	switch {
	case leading:
		id = node.ID
	case up && node.LeaderID != node.ID: // a node that is elected does not serve at once
		id = node.LeaderID
	}
	if id != "" {
		l = leadership{id, node.Term}
		s.lastLeader.Store(&l)
		return l, true
	}
	if last := s.lastLeader.Load(); last != nil {
		l = *last
	}
	return l, false
}

// ownAddr returns this node's announced RESP address.
func (s *Server) ownAddr() string {
	if a := s.announced.Load(); a != nil {
		return *a
	}
	addr := s.backend.NodeInfo().RespAddr // NodeInfo is too slow to call for every command.
	s.announced.CompareAndSwap(nil, &addr)
	return addr
}

// SetAnnouncedAddr tells the server that the RespAddr of its backend's NodeInfo has changed.
func (s *Server) SetAnnouncedAddr(addr string) { s.announced.Store(&addr) }

// leaderAddr returns the leader's RESP address in the format of Redis's redirections, or "" if there is no leader.
func (s *Server) leaderAddr() string {
	addr := s.backend.LeaderAddr()
	if addr == "" || addr == s.ownAddr() && !s.backend.Leading() { // elected, but it does not serve yet
		return ""
	}
	return redisAddr(addr)
}

// redisAddr formats an address for a redirection. It returns "" if the address is malformed.
func redisAddr(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return ""
	}
	return host + ":" + port // Redis writes IPv6 addresses without brackets.
}
