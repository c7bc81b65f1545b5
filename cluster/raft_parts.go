package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/election"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/outbound"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/rpcfilter"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/transfer"
	"github.com/redoubtdb/redoubt/cluster/internal/members/clones"
	"github.com/redoubtdb/redoubt/cluster/internal/members/generation"
	"github.com/redoubtdb/redoubt/cluster/internal/members/membership"
	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/cluster/internal/members/roster"
	"github.com/redoubtdb/redoubt/cluster/internal/members/zones"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/status/health"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// raftParts are the parts that guard Raft and manage the members. Each is a package under cluster/internal that reaches
// the node only through the few methods of raftHost that it names.
type raftParts struct {
	roster      *roster.Roster
	filter      *rpcfilter.Filter
	replication *outbound.Transport
	voter       *election.Voter
	clones      *clones.Detector
	generations *generation.Tracker
	rollback    atomic.Pointer[rollback.Monitor] // nil until Raft has loaded its state
	parking     *poison.Parking
	transfers   *transfer.Coordinator
	members     *membership.Manager
	health      *health.Collector
}

// newRaftParts must run before Raft starts, whose goroutines use the parts at once. No constructor calls its host or
// reads the view.
func (n *Node) newRaftParts(hasState bool) {
	c, h := &n.cfg, raftHost{n}
	n.voter = election.New(election.Config{
		Reload: n.reloadRaft, WriteTimeout: c.WriteTimeout,
		ID: c.NodeID, Profile: c.Profile, Header: n.rpcHeader, Stopping: n.stopping,
		Raft: n.view, RPC: n.rpc, Life: n.life, Logger: n.log,
	}, h)
	n.filter = rpcfilter.New(rpcfilter.Config{
		Header: n.rpcHeader, Stopping: n.stopping,
		Votes: n.voter, Raft: n.view, Log: c.Storage.Log(), Book: c.Book, Life: n.life, Logger: n.log,
	}, h)
	n.replication = outbound.New(c.Transport, outbound.Config{
		Profile: c.Profile, Stopping: n.stopping, Log: n.logs, Guard: n.applier.guard, Life: n.life,
		Pacer: pacerHost{n},
	}, h)
	n.clones = clones.New(clones.Config{
		Profile: c.Profile, Addr: c.Book.Addr, Drop: h.dropProcess, RPC: n.rpc, Life: n.life, Clock: c.Clock,
		Logger: n.log,
	})
	n.generations = generation.NewTracker(generation.Config{
		Profile: c.Profile, NotSuccessor: c.NotSuccessor, SaveNotSuccessor: c.SaveNotSuccessor,
		Resumed: hasState, Life: n.life, Clock: c.Clock, Logger: n.log,
	}, h)
	n.transfers = transfer.New(transfer.Config{
		ID: c.NodeID, Profile: c.Profile, Member: n.machine.Member, TransferTo: h.transferTo,
		Raft: n.view, Replication: h, Probes: n.probes, RPC: n.rpc, Life: n.life, Clock: c.Clock, Logger: n.log,
	}, h)
	n.members = membership.New(membership.Config{
		Self: c.member(), Profile: c.Profile, PromoteAfter: c.PromoteAfter, DeadAfter: c.DeadAfter,
		VotersMin: c.VotersMin,
		OpTimeout: n.opTimeout, Raft: n.view, Changes: h.changes, State: n.machine, Probes: n.probes,
		Transfers: n.transfers, Admission: h, Book: c.Book, RPC: n.rpc, Life: n.life, Clock: c.Clock, Logger: n.log,
	}, h)
	n.parking = poison.NewParking(poison.ParkingConfig{
		ID: c.NodeID, Instance: c.Storage.Instance(), Stopping: n.stopping, Guard: n.applier.guard, State: n.machine,
		Membership: n.members, Raft: n.view, RPC: n.rpc, Life: n.life, Logger: n.log,
	}, h)
	n.health = health.New(health.Config{
		ID: c.NodeID, Level: c.Level, Profile: c.Profile, Explain: c.Directory.explain, Obstacle: n.Obstacle,
		MayBeCopy:     func(id string) bool { return n.rollback.Load().Guard().MayBeCopy(id) },
		SavedRespAddr: func(id string) string { return c.Book.State().Nodes[id].Resp },
		Raft:          n.view, State: n.machine, Probes: n.probes, RPC: n.rpc, Life: n.life, Clock: c.Clock, Logger: n.log,
	}, h)
}

func (n *Node) newRollbackMonitor() *rollback.Monitor {
	c := &n.cfg
	return rollback.NewMonitor(rollback.MonitorConfig{
		Addr: func() string { return n.Self().RaftAddr }, ArchiveEnd: n.archiveEnd(),
		ID: c.NodeID, Instance: c.Storage.Instance(), OldCopy: c.OldCopy, Profile: c.Profile, Store: c.Storage,
		AwaitsOthers: c.Directory.awaitsOthers, InstanceOf: n.roster.Instance, OnForkedCaller: n.noteForkedCaller,
		SyncsLog: c.syncsLog, Stopping: n.stopping, Raft: n.view, Log: n.logs, RPC: n.rpc, Life: n.life, Logger: n.log,
	}, raftHost{n})
}

// startRaftParts registers the handlers of the parts and starts their goroutines. From then on Raft receives messages.
func (n *Node) startRaftParts() {
	c, monitor := &n.cfg, n.rollback.Load()
	c.Peers.Handle(peerrpc.MethodProgress, monitor.HandleReport)
	c.Peers.Handle(peerrpc.MethodStatus, n.health.HandleStatus)
	c.Peers.Handle(peerrpc.MethodClusterStatus, n.health.HandleClusterStatus)
	c.Peers.Handle(peerrpc.MethodAnnounce, n.members.HandleAnnounce)
	c.Peers.Handle(peerrpc.MethodAdmin, n.members.HandleAdmin)
	c.Peers.Handle(peerrpc.MethodRemoved, n.members.HandleRemoved)
	c.Peers.Handle(peerrpc.MethodParked, n.parking.Handle)
	monitor.Start()
	n.filter.Start(c.Transport.SetHandler)
	c.Transport.OnDisconnect(n.voter.Disconnected)
	n.life.Go(n.voter.Run)
	n.life.Go(n.members.Run)
	n.life.Go(n.health.Progress.Run)
	steward := zones.NewSteward(raftHost{n}, n.log)
	n.life.Go(func() { n.life.Every(func() time.Duration { return tick.Idle }, steward.Check) })
	if c.SaveBook != nil {
		n.life.Go(func() { c.Book.SaveLoop(c.SaveBook, n.log, n.life.Closing()) })
	}
}

func (n *Node) rpcHeader() raft.RPCHeader {
	addr := n.cfg.Transport.EncodePeer(n.cfg.serverID(), raft.ServerAddress(n.cfg.RaftAddr))
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.serverID()), Addr: addr}
}
