// Package role presents Raft's roles in Redis's terms: who the master is, which replicas it has, whether this node
// takes writes and serves reads, and when its clients have to leave it.
//
// Any goroutine may use a View. It asks the backend each time, so two answers may differ.
package role

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	Leadership
	Members
	Data
}

// Leadership tells who leads.
type Leadership interface {
	Leading() bool
	LeaderAddr() string
	LinkUp() (up bool, ago time.Duration)
	RecentlyTransferred() bool
	WritesInFlight() bool
	Leadership() (self, leader string, term uint64)
	SyncState() loading.Sync
	MissingMajority() string
}

// Members describes the nodes of the cluster.
type Members interface {
	NodeInfo() info.Node
	Replicas() []Replica
	FindMember(ctx context.Context, addr string) (id, respAddr string, ok bool)
	Removed() bool
	JoinFailure() string
	Withdrawn() error
}

// Data describes what this node holds.
type Data interface {
	Loading() bool
	Importing() bool
	ImportInfo() (info.Import, bool)
	Sharded() bool
	Slots() *slots.State
	RoutingTable() *slots.RoutingTable
	FormerSlots() *slots.State
}

// Replica is another member of the cluster.
type Replica struct {
	ID, RespAddr, RaftAddr string
	Voter                  bool
	// A witness votes but serves no clients.
	Witness bool
	Online  bool
	Applied uint64
	Lag     time.Duration
	// TLSPort is 0 unless the member has a TLS port beside that of RespAddr.
	TLSPort int
}

// View is a node's role as the clients of one kind of port see it.
type View struct {
	*shared
	standalone bool
	// secure is set for clients with TLS, whom Role and ClientAddr send to the TLS ports.
	secure bool
}

// shared is what the views of a node have in common.
type shared struct {
	// Cluster is the setting cluster-enabled; see also ClusterMode. Witness is set on a node that votes and serves no
	// data (ADR 29). Neither changes once clients are served.
	Cluster, Witness bool

	backend                                 Backend
	cfg                                     *config.Config
	now                                     func() time.Time
	started                                 time.Time
	minReplicas, minReplicasLag, serveStale config.Live
	// lastLeader is the last known leader, and announced caches OwnAddr.
	lastLeader atomic.Pointer[reign]
	announced  atomic.Pointer[string]
	masterName atomic.Pointer[masterName] // nil until REPLICAOF names one
	// demoted is the last loss of leadership. It is never nil.
	demoted atomic.Pointer[demotion]
	// holdAtLeader holds new writes back while a leader closes the clients that know it in another role.
	holdAtLeader atomic.Bool
	// cutOffAt is when DismissWhenCutOff last closed the clients, or nil.
	cutOffAt atomic.Pointer[time.Time]
	// These are the views from the standalone port, and from the TLS ports of both kinds.
	standaloneView, secureView, secureStandaloneView View
}

// NewView returns the view from the data port of a node that starts now.
func NewView(b Backend, cfg *config.Config, now func() time.Time) *View {
	s := &shared{
		Cluster: cfg.Bool("cluster-enabled"), Witness: cfg.Bool("witness"),
		backend: b, cfg: cfg, now: now, started: now(),
		minReplicas: cfg.Live("min-replicas-to-write"), minReplicasLag: cfg.Live("min-replicas-max-lag"),
		serveStale: cfg.Live("replica-serve-stale-data"),
	}
	s.demoted.Store(new(demotion))
	s.standaloneView = View{shared: s, standalone: true}
	s.secureView = View{shared: s, secure: true}
	s.secureStandaloneView = View{shared: s, standalone: true, secure: true}
	return &View{shared: s}
}

// Role returns what INFO and ROLE say about the node.
func (v *View) Role() info.Role {
	b := v.backend
	if v.standalone && v.Master() { // It names no replicas, because clients would connect to them.
		return info.Role{Node: b.NodeInfo(), Master: true, Standalone: true}
	}
	// Read the replicas first, so that their offsets never appear to be ahead of the leader's.
	master, all := b.Leading(), b.Replicas()
	sync := v.backend.SyncState() // Likewise, a node that is in sync must not show an offset from before that.
	out := info.Role{Node: b.NodeInfo(), Master: master, Witness: v.Witness, Writable: v.Forwards()}
	out.NonVoter = !votes(&out.Node, all)
	if master {
		for _, r := range all {
			if rv, ok := viewReplica(r, out.Node.FirstIndex); ok && !r.Witness {
				if v.secure {
					rv.Port = cmp.Or(r.TLSPort, rv.Port)
				}
				out.Replicas = append(out.Replicas, rv)
			}
		}
		if im, ok := b.ImportInfo(); ok {
			describeImport(&out, &im)
		}
		return out
	}
	out.Sync = sync
	v.describeLink(&out)
	addr := b.LeaderAddr()
	if addr == "" || out.Node.LeaderID == out.Node.ID { // There is no leader, or this node does not serve yet.
		addr, out.LinkUp = cmp.Or(sync.Sender, v.formerMaster(all)), false
	}
	if out.Node.State == info.StateJoining {
		if join := v.cfg.JoinAddrs(); len(join) > 0 {
			addr = join[0]
		}
	}
	out.Host, out.Port = v.masterAddr(v.ClientAddr(addr))
	return out
}

// votes reports whether the node is a voter, given the other members. One without a cluster passes for a voter.
func votes(node *info.Node, others []Replica) bool {
	nonVoters := node.NonVoters
	for _, r := range others {
		if !r.Voter {
			nonVoters--
		}
	}
	return nonVoters <= 0
}

// viewReplica returns false for a member that is unreachable or has not announced its RESP address.
func viewReplica(r Replica, firstIndex uint64) (info.Replica, bool) {
	if !r.Online || r.RespAddr == "" {
		return info.Replica{}, false
	}
	v := info.Replica{Online: !needsSnapshot(&r, firstIndex), Offset: r.Applied, Lag: r.Lag, Voter: r.Voter}
	v.Host, v.Port = topology.SplitAddr(r.RespAddr)
	return v, true
}

// Replicas are the other members that serve clients.
func (v *View) Replicas() []Replica {
	return slices.DeleteFunc(v.backend.Replicas(), func(r Replica) bool { return r.Witness })
}

// Topology returns this shard as Sentinel and cluster clients see it, with the addresses that the nodes announce.
func (v *View) Topology() *topology.View {
	last, led := v.leader()
	leader, others, node := last.id, v.backend.Replicas(), v.backend.NodeInfo()
	t := &topology.View{HasLeader: led, LeaderTerm: last.term, Term: node.Term, Removed: node.State == info.StateRemoved}
	t.Nodes = make([]topology.Node, 1, len(others)+1)
	_, t.LastContact = v.backend.LinkUp()
	young := v.now().Sub(v.started) < startGracePeriod
	self := &t.Nodes[0]
	*self = topology.Node{
		ID: topology.NodeID(node.ID), Name: node.ID, Myself: true, Master: leader == node.ID,
		Voter: votes(&node, others), Witness: v.Witness, Up: true, Offset: node.AppliedIndex, TLSPort: node.TLSPort,
	}
	if !self.Master {
		state := v.backend.SyncState()
		self.OutOfSync = state.Behind || state.Halted
	}
	self.SetAddrs(node.RespAddr, node.RaftAddr)
	for _, r := range others {
		if r.RespAddr == "" {
			continue // It has not announced its address yet.
		}
		n := topology.Node{
			ID: topology.NodeID(r.ID), Name: r.ID, Master: leader == r.ID, Voter: r.Voter, Witness: r.Witness,
			Up: r.Online, Offset: r.Applied, Lag: r.Lag, TLSPort: r.TLSPort,
		}
		switch {
		case n.Master: // The leader's heartbeats show whether it is up.
			n.Up, n.Lag = led, t.LastContact
		case !n.Up && n.Lag == 0:
			n.Up = young // It has not had time to answer.
		case n.Up:
			n.OutOfSync = needsSnapshot(&r, node.FirstIndex)
		}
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

// reign is a leader and its term.
type reign struct {
	id   string
	term uint64
}

// leader returns the current leader. If there is none, it returns the last known one and false.
func (v *View) leader() (l reign, led bool) {
	id := ""
	b := v.backend
	leading, node := b.Leading(), b.NodeInfo()
	up, _ := b.LinkUp()
	switch {
	case leading:
		id = node.ID
	case up && node.LeaderID != node.ID: // a node that is elected does not serve at once
		id = node.LeaderID
	}
	if id != "" {
		l = reign{id, node.Term}
		v.lastLeader.Store(&l)
		return l, true
	}
	if last := v.lastLeader.Load(); last != nil {
		l = *last
	}
	return l, false
}

// OwnAddr returns this node's announced RESP address.
func (v *View) OwnAddr() string {
	if a := v.announced.Load(); a != nil {
		return *a
	}
	addr := v.backend.NodeInfo().RespAddr // NodeInfo is too slow to call for every command.
	v.announced.CompareAndSwap(nil, &addr)
	return addr
}

// SetOwnAddr changes the announced RESP address.
func (v *View) SetOwnAddr(addr string) { v.announced.Store(&addr) }

// startGracePeriod is how long after startup a member counts as up although it has not answered yet.
const startGracePeriod = 2 * time.Second

// LeaderAddr returns the leader's RESP address in the format of Redis's redirections, or "" if there is no leader.
func (v *View) LeaderAddr() string {
	addr := v.backend.LeaderAddr()
	if addr == "" || addr == v.OwnAddr() && !v.backend.Leading() { // elected, but it does not serve yet
		return ""
	}
	return RedisAddr(addr)
}

// RedisAddr formats an address for a redirection. It returns "" if the address is malformed.
func RedisAddr(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return ""
	}
	return host + ":" + port // Redis writes IPv6 addresses without brackets.
}

// ClientAddr returns the address at which this view's clients reach the member that announces addr.
func (v *View) ClientAddr(addr string) string {
	if !v.secure {
		return addr
	}
	own := v.backend.NodeInfo()
	for _, r := range append(v.backend.Replicas(), Replica{RespAddr: own.RespAddr, TLSPort: own.TLSPort}) {
		if r.RespAddr == addr && r.TLSPort != 0 {
			host, _ := topology.SplitAddr(addr)
			return net.JoinHostPort(host, strconv.Itoa(r.TLSPort))
		}
	}
	return addr
}

// TLSAddr returns the address at which the node with a client address serves TLS, if that is another one. In a shard it
// takes no lock, since the state machine calls it when it redirects a command.
func (v *View) TLSAddr(addr string) string {
	port := 0
	match := func(respAddr string, tlsPort int) {
		if tlsPort != 0 && RedisAddr(respAddr) == addr {
			port = tlsPort
		}
	}
	if !v.backend.Sharded() {
		for _, r := range v.backend.Replicas() {
			match(r.RespAddr, r.TLSPort)
		}
	} else if routes := v.backend.RoutingTable(); routes != nil {
		for _, shard := range routes.Shards {
			for i := range shard.Nodes {
				match(shard.Nodes[i].RespAddr, shard.Nodes[i].TLSPort)
			}
		}
	}
	if port == 0 {
		return addr
	}
	return addr[:strings.LastIndexByte(addr, ':')+1] + strconv.Itoa(port)
}
