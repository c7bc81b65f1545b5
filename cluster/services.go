package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logclock"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/readindex"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/archiver"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/consistency"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/evict"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/expire"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/export"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/feeds"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/indexer"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/liveimport"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/restore"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/disklatency"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskpeers"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/scrub"
	"github.com/redoubtdb/redoubt/cluster/internal/members/levels"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/status/followers"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/blocked"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/putback"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// services are the parts that work on the data beside the paths of writes and reads. Each is a package under
// cluster/internal that reaches the node only through the few methods of dataHost that it names.
type services struct {
	capacity  *capacity.Limits
	levels    *levels.Gate
	evictor   *evict.Evictor
	expirer   *expire.Expirer
	peerDisks *diskpeers.Table
	slowDisk  *disklatency.Watcher
	compactor *compaction.Compactor
	scrubber  *scrub.Scrubber
	checker   *consistency.Checker
	importer  *liveimport.Importer
	exporter  *export.Exporter
	restorer  *restore.Restorer
	replicas  *followers.Set
	indexer   *indexer.Indexer
	indexGate *indexer.Gate
	archiver  *archiver.Archiver // nil without an archive
	putBacks  *putback.Queue
}

// newPathParts creates the parts that writes and reads pass through, and newServices the others. Both must run before
// Raft starts, which restores a snapshot and applies entries at once. No constructor calls its host.
func (n *Node) newPathParts() {
	c, h := &n.cfg, dataHost{n}
	n.probes = probe.NewTable(h, n.rpc, c.Clock, c.Profile)
	n.clock = logclock.NewKeeper(logclock.Config{
		Host: h, Peers: n.probes, Self: c.NodeID, Clock: c.Clock, Logged: n.machine.Now, Group: n.life, Log: n.log,
	})
	n.readIndex = readindex.New(readindex.Config{
		Host: h, Probes: n.probes, RPC: n.rpc, Clock: c.Clock, Profile: c.Profile,
	})
	n.blocked = blocked.New(blocked.Config{
		Host: h, RPC: n.rpc, Origin: n.origin, Suspicion: c.Profile.Suspicion, WriteTimeout: c.WriteTimeout,
		Clock: c.Clock, Group: n.life, Log: n.log,
	})
	n.machine.SetBlockedClients(n.blocked)
	n.putBacks = putback.NewQueue(n.propose, n.life, n.log)
	n.machine.OnOrphanedPops(n.origin, func(pop receipt.Receipt) { n.putBacks.Add(pop) })
	n.indexGate = indexer.NewGate(n.machine, n.life, c.QueueBytesMax, func(p *command.Proposal) { n.propose(p) })
	n.peerDisks = diskpeers.New(n.rpc, n.life)
	disk := diskspace.Config{
		Host: h, Writes: n.proposer, Peers: n.peerDisks, Self: c.NodeID, Clock: c.Clock, Group: n.life, Log: n.log,
	}
	if c.DiskReserve > 0 {
		disk.FS, disk.Reserve = c.Storage, uint64(c.DiskReserve)
	}
	n.disk = diskspace.New(disk)
	n.evictor = evict.New(evict.Config{
		Host: h, Machine: n.machine, Group: n.life, Log: n.log, Entropy: c.Entropy, Databases: c.Databases,
	}, c.Eviction)
}

func (n *Node) newServices() {
	c, h, m, pace := &n.cfg, dataHost{n}, n.machine, pacerHost{n}
	n.capacity = capacity.New(h, m, c.MemoryLimit, n.log)
	n.capacity.ScriptSteps = c.ScriptSteps
	if c.fragmented != nil {
		n.capacity.Fragmented = c.fragmented
	}
	m.SetResources(n.resources())
	n.levels = levels.New(levels.Config{
		Host: h, Machine: m, Log: n.log, Supported: c.Level, Min: c.levelMin(), AutoFinalize: func() bool {
			return n.levelMax() == c.Level && c.AutoFinalize()
		},
		RedisVersion: c.RedisVersion,
	})
	n.expirer = expire.New(h, m, n.life)
	n.indexer = indexer.New(m, n.life, pace, c.Storage)
	n.slowDisk = disklatency.NewWatcher(disklatency.Config{
		Host: h, Peers: n.peerDisks, Member: m.Member, Self: c.NodeID, Suspicion: c.Profile.Suspicion,
		Group: n.life, Log: n.log,
	})
	n.archiver = n.newArchiver()
	n.compactor = compaction.New(compaction.Config{
		Raft: h, Storage: c.Storage, Machine: m, Disk: n.disk, Pacer: pace, Self: c.NodeID, Clock: c.Clock,
		Group: n.life, Log: n.log, SnapshotThreshold: c.SnapshotThreshold, TrailingLogs: c.TrailingLogs,
		Held: n.archiver.Trailing,
	})
	n.scrubber = n.newScrubber()
	n.checker = consistency.New(consistency.Config{
		Host: h, Machine: m, Pacer: pace, RPC: n.rpc, Clock: c.Clock, Group: n.life, Log: n.log,
		Stable: c.Storage.FallibleStable(), Version: c.Version, Interval: c.CompareInterval, OnDigest: n.archiveDigests(),
	})
	n.importer = liveimport.New(liveimport.Config{
		Host: h, Machine: m, Capacity: n.capacity, Group: n.life, Log: n.log, Entropy: c.Entropy,
		EntryBytesMax: c.EntryBytesMax, SourceAuth: c.SourceAuth, SourceTLS: c.SourceTLS,
	})
	n.exporter = export.New(export.Config{
		Host: h, Machine: m, Pacer: exportPacerHost{pacerHost{n}}, Clock: c.Clock, Self: c.NodeID, Version: c.Version,
	})
	n.restorer = restore.New(restore.Config{Host: h, Machine: m, Capacity: n.capacity, Group: n.life, Log: n.log})
	n.replicas = followers.New(followers.Config{
		Raft: h, Probes: n.probes, Member: m.Member, Self: c.NodeID, Clock: c.Clock, Group: n.life,
		Commit: c.Profile.Commit,
	})
}

// startServices registers the handlers of the parts above and starts their goroutines. It must run after Raft has
// started and before it receives entries, because the indexer must know which entries this process has inherited.
func (n *Node) startServices() {
	p := n.cfg.Peers
	p.Handle(peerrpc.MethodUnblock, n.blocked.HandleUnblock)
	p.Handle(peerrpc.MethodPresence, n.blocked.HandlePresence)
	p.Handle(peerrpc.MethodDigest, n.checker.HandleDigest)
	p.Handle(peerrpc.MethodCeiling, n.capacity.HandleCeiling)
	n.everyTick(func() bool { return false }, func() { n.capacity.PollCeilings(n.rpc, n.view.Servers()) })
	for _, run := range []func(){
		n.blocked.Run, n.clock.Run, n.disk.Run, n.evictor.Run, n.compactor.Run, n.checker.Run, n.importer.Run,
		n.putBacks.Run,
	} {
		n.life.Go(run)
	}
	n.scrubber.Start()
	if n.archiver != nil {
		p.Handle(peerrpc.MethodArchive, n.archiver.HandleStatus)
		n.life.Go(n.archiver.Run)
	}
	driver := feeds.Driver{Host: dataHost{n}, Machine: n.machine, Pacer: pacerHost{n}}
	n.everyTick(driver.DueSoon, driver.Cycle)
	inherited := n.raft.LastIndex()
	n.life.Go(func() { n.indexer.Run(inherited) })
	saver := indexer.GraphSaver{
		Graphs: n.machine.IndexGraphs, SnapshotIndex: n.compactor.Index, Cache: n.cfg.Storage,
		Pacer: pacerHost{n}, Group: n.life, Log: n.log,
	}
	n.life.Go(saver.Run)
	n.life.Go(func() { n.slowDisk.RunProbes(n.cfg.Storage.Probe) })
}
