package server

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/aclsync"
	"github.com/redoubtdb/redoubt/internal/app/node/adminhttp"
	"github.com/redoubtdb/redoubt/internal/app/node/gctuner"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/metrics"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/app/node/settingsync"
	"github.com/redoubtdb/redoubt/internal/app/node/takeover"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/listen"
	"github.com/redoubtdb/redoubt/transport"
)

// server is a running node: the data directory, the peer port, the Raft node and the client ports.
type server struct {
	*process
	log       *slog.Logger
	dir       *storage.Dir
	member    *join.Member
	peerPort  *peerport.Port
	transport *transport.Transport
	node      *cluster.Node
	opened    atomic.Pointer[cluster.Node] // same as node, for goroutines that may run while it opens
	shards    *shard.Manager
	resp      *resp.Server
	http      *adminhttp.Server    // nil without http-port
	keys      *certreload.Reloader // nil without TLS
	syncers   syncers
	takeover  *takeover.Agent
	diskUsage diskUsage
	// raftMetrics collects hashicorp/raft's metrics. It is nil without http-port.
	raftMetrics *metrics.RaftSink
	stopping    atomic.Bool // a graceful shutdown has begun
	clock       cluster.SystemClock

	stop  chan struct{} // signals the SHUTDOWN command
	fatal chan error    // receives the error that stops the node

	warmUp warmUp

	background     context.Context // passed to goroutines started by spawn
	stopBackground context.CancelFunc
	spawned        sync.WaitGroup

	closeOnce sync.Once
}

// syncers carry the node's configuration into the log.
type syncers struct {
	configuredUsers *acl.Users // nil if the configuration declares none
	users           *aclsync.Syncer
	settings        atomic.Pointer[settingsync.Syncer] // nil until the node is open
}

// startsMax is enough for a node that completes an interrupted start over, and then has another reason to start over.
const startsMax = 3

// start starts the node. If that fails, package life may find a way on, as for unusable data with --rejoin.
func (p *process) start() (s *server, err error) {
	for attempt := 1; s == nil && err == nil; attempt++ {
		s, err = p.attemptStart(attempt == startsMax)
	}
	return s, err
}

// attemptStart returns neither a server nor an error if the node is to try again.
func (p *process) attemptStart(last bool) (s *server, err error) {
	pin := dirpin.New(p.cfg.String("dir"))
	defer pin.Close()
	joiner := p.newJoiner(pin.Check)
	if err = joiner.Inspect(); err == nil {
		s, err = p.startOnce(joiner)
	}
	if err == nil || last {
		return s, err
	}
	if err := joiner.Conclude(err); err != nil {
		return nil, err
	}
	if !p.cfg.Given("node-id") {
		return nil, deriveNodeID(p.cfg)
	}
	return nil, nil
}

// startOnce takes the directory lock, checks the identity, opens the ports and only then starts Raft, so that a refused
// start has no effect on other nodes.
func (p *process) startOnce(joiner *join.Joiner) (*server, error) {
	s := &server{process: p, log: p.logs.slog, stop: make(chan struct{}, 1), fatal: make(chan error, 1)}
	if err := clampMaxClients(s.cfg, s.log); err != nil {
		return nil, err
	}
	if err := s.openStorage(joiner); err != nil {
		return nil, err
	}
	s.takeover = takeover.NewAgent(s.dir)
	s.background, s.stopBackground = context.WithCancel(context.Background())
	if err := s.startNode(); err != nil {
		return nil, errors.Join(err, s.closeAll())
	}
	return s, nil
}

func (s *server) openStorage(joiner *join.Joiner) error {
	mode, err := fsyncMode(s.cfg)
	if err != nil {
		return err
	}
	s.dir, err = storage.Open(storage.Options{
		Path: s.cfg.String("dir"), IgnoredFiles: otherFiles(s.cfg), NodeID: s.cfg.String("node-id"), LogStore: s.cfg.String("log-store"),
		Fsync: mode, MustSync: cluster.MustSync, OnFailure: s.storageFailed, Logger: s.log, StallLimit: cluster.StallLimitDefault,
		SnapshotReserveBytes: cluster.DiskFloor(uint64(s.cfg.Bytes("disk-reserve-bytes"))),
		SegmentBytes:         s.segmentBytes(), WrapLog: s.sim.WrapLog,
	})
	if hints := RedisFileHints(s.cfg, s.cfg.String("dir")); errors.Is(err, storage.ErrForeign) && len(hints) > 0 {
		return fmt.Errorf("%w; %s", err, hints[0])
	}
	if err != nil {
		return err
	}
	if s.member, err = joiner.Open(s.dir); err != nil {
		return errors.Join(err, s.dir.Close())
	}
	return nil
}

// otherFiles lists the files that operators may keep in the data directory, as they do with Redis.
func otherFiles(cfg *config.Config) []string {
	return []string{
		cfg.String("logfile"), cfg.File(), cfg.String("aclfile"), cfg.String("tls-cert-file"), cfg.String("tls-key-file"), cfg.String("tls-ca-cert-file"),
	}
}

// storageFailed passes the first storage error to the node, which stops leading and answers what is in flight.
func (s *server) storageFailed(err error) {
	if n := s.opened.Load(); n != nil {
		n.StorageFailed(err)
		return
	}
	s.fail(err)
}

// verify authorizes peer connections. It rejects all of them until the Raft node is open.
func (s *server) verify(peer transport.Identity) error {
	if order := s.takeover.Met(peer.ClusterID); order != nil {
		if s.opened.Load() != nil { // A node that is still starting gets the order when the survivor calls again.
			s.fail(order)
		}
		return transport.ErrStarting
	}
	s.member.NoteCall(peer)
	if peer.Older() { // The transport refuses it.
		s.warmUp.noteObstacle("node " + peer.NodeID + " is refused, because " + release.AdviceOlder +
			"; to go through 1.2.0, restart this node with that release too")
	}
	if n := s.opened.Load(); n != nil {
		err := n.VerifyPeer(peer)
		if err == nil {
			s.peerPort.Key.Note(peer)
		}
		return err
	}
	s.member.NotePeer(peer)
	return transport.ErrStarting
}

// nodeFailed handles a fatal error of the Raft node.
func (s *server) nodeFailed(err error) {
	s.member.RecordFailure(err)
	s.fail(err)
}

func (s *server) fail(err error) {
	select {
	case s.fatal <- err:
	default:
	}
}

func (s *server) startNode() error {
	started := time.Now()
	err := s.openKeys()
	if err != nil {
		return err
	}
	if s.cfg.Int("http-port") != 0 {
		if s.raftMetrics, err = metrics.InstallRaftSink(); err != nil {
			return fmt.Errorf("metrics: %w", err)
		}
	}
	book := s.loadBook()
	if err := s.loadPeerPort(book); err != nil {
		return err
	}
	keyFiles, err := s.openPeerKey()
	if err != nil {
		return err
	}
	port := peerPortConfig(s.cfg, s.keys)
	port.Self, port.Verify, port.OnShardCall, port.Shuns = s.identity, s.verify, s.member.NoteShardCall, s.member.Shuns
	port.Logger, port.Network, port.KeyFiles = s.log, s.sim.Network, keyFiles
	if s.transport, err = transport.Listen(port); err != nil {
		return addPortHint(fmt.Errorf("peer port: %w", err), "raft-addr")
	}
	if err := s.guardPeerPort(); err != nil {
		return err
	}
	s.expectHosts()
	users, err := auth.ConfiguredUsers(s.cfg, commandTable())
	if err != nil {
		return err
	}
	s.syncers.configuredUsers, s.syncers.users = users, s.newUserSyncer(users)
	backend := &backend{s: s}
	s.resp = resp.NewServer(resp.Options{
		Config: s.cfg, Backend: s.clientBackend(backend), Table: commandTable(), EntryBytesMax: int(s.cfg.Bytes("raft-max-entry-bytes")) - fsm.EntryHeaderBytes,
		WriteBytesMax: fsm.WriteBytesMax,
		Users:         users, OnUsersFile: s.syncers.users.Adopt, TLS: clientTLS(s.cfg, s.keys), Logger: s.log, Now: s.clock.Now,
		MemoryLimit: gctuner.MemoryLimit(sysinfo.AvailableMemory()), OnLargeRead: gctuner.Burst, Network: s.sim.Network,
		AwaitsRestore: backend.restoreGate(), Cluster: s.usersCluster(),
	})
	if err := s.listenForClients(); err != nil {
		if failed, ok := errors.AsType[*listen.PortError](err); ok {
			return addPortHint(err, failed.Setting)
		}
		return err
	}
	s.warmUp.loading.Store(true) // Peers may ask for the status as soon as the node is open.
	if err := s.openNode(book); err != nil {
		s.resp.Close(0)
		return err
	}
	backend.Node, backend.Machine = s.node, s.node.Machine()
	s.warmUp.tracker.SetApplied(s.node.Machine().Index())
	s.peerPort.Attach(s.transport, s.node, s.announceClientAddr)
	backend.wasSharded = s.startShards()
	backend.targets = s.newTargetLister()
	backend.startRollCalls()
	s.warmUp.attached.Store(true)
	s.member.Attach(s.node)
	s.hookEviction()
	s.syncers.settings.Store(s.newSettingsSyncer(started))
	s.hookExpiry()
	s.hookFsync()
	s.hookAnnounce()
	s.hookPlacement()
	s.spawn(s.endLoading)
	s.spawn(s.followReplay)
	s.spawn(s.watchAdminFile)
	s.spawn(s.watchCertificates)
	s.spawn(func(ctx context.Context) { s.peerPort.Guard.Run(ctx, s.node.OtherMembers) })
	s.spawn(func(ctx context.Context) { s.peerPort.Key.Run(ctx, s.transport) })
	s.spawn(s.watchConfigDir)
	s.spawn(func(ctx context.Context) { backend.majority.Run(ctx, s.node) })
	s.spawn(s.peerPort.CallMembers)
	s.spawn(s.pilot().Resize)
	s.spawn(s.measureDisk)
	for _, step := range []func() error{func() error { return s.member.Settle(false) }, s.startHTTP, s.serveClients} {
		if err := step(); err != nil {
			s.resp.Close(0)
			return err
		}
	}
	s.spawn(func(ctx context.Context) { s.syncUsers(ctx, users != nil) })
	s.logFsync()
	s.member.Start()
	return nil
}

// peerPortConfig returns what the settings say about the peer port.
func peerPortConfig(cfg *config.Config, keys *certreload.Reloader) transport.Config {
	return transport.Config{
		Listen: cfg.String("raft-addr"), Advertise: cfg.String("raft-advertise"),
		Secret: []byte(cfg.String("masterauth")), TLS: nodeTLS(cfg, keys), AllowInsecure: cfg.Bool("node-allow-insecure"),
		CurrentSecret:   func() []byte { return []byte(cfg.String("masterauth")) },
		AlternateSecret: func() []byte { return []byte(cfg.String("masterauth-alternate")) },
		ListenAtName:    cfg.IsOwnAddr(cfg.String("raft-addr")),
	}
}

// addPortHint adds the name of the relevant flag to an EADDRINUSE error.
func addPortHint(err error, setting string) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: stop the process that uses it, or choose another with --%s", err, setting)
	}
	return err
}

// openNode opens the Raft node. It uses a separate goroutine because a storage failure ends the calling one; see
// failStopStore.
func (s *server) openNode(book *cluster.AddressBook) error {
	oldCopy, err := s.member.Check(joinHost{s}, book)
	if err != nil {
		return err
	}
	s.warmUp.tracker = s.newTracker()
	s.current.Store(s)
	cfg := s.nodeConfig(book)
	cfg.OldCopy = oldCopy
	if cfg.Archive, err = archiveConfig(s.cfg); err != nil {
		return err
	}
	raftTransport := transport.NewRaftTransport(s.transport, transport.RaftOptions{
		Timeout: cfg.Profile.RPC, HeartbeatTimeout: cfg.Profile.LeaderLease / 2, AddressProvider: book, Logger: s.logs.raft,
	})
	cfg.Transport = raftTransport
	ended := make(chan error, 1)
	go func() {
		defer func() {
			if s.opened.Load() == nil {
				_ = raftTransport.Close() // No node will, and with --rejoin the process goes on.
			}
		}()
		n, err := cluster.Open(cfg)
		if err == nil {
			s.opened.Store(n)
		}
		ended <- err
	}()
	return s.awaitOpen(ended)
}

// tellClients passes a change of the node's role on, unless the node is still being opened.
func (s *server) tellClients(change func()) {
	if s.warmUp.attached.Load() {
		change()
	}
}

// loadBook reads the last known peer addresses. They are only hints, so a failure is not fatal.
func (s *server) loadBook() *cluster.AddressBook {
	book := cluster.NewAddressBook()
	var state cluster.BookState
	if err := s.dir.LoadBook(&state); err != nil {
		s.log.Warn("ignoring the address book: finding peers that have moved may take longer", "err", err)
		return book
	}
	book.Load(s.cfg.String("node-id"), state)
	return book
}

func (s *server) nodeConfig(book *cluster.AddressBook) cluster.Config {
	profile := cluster.ProfileLAN
	if s.cfg.String("raft-profile") == "wan" {
		profile = cluster.ProfileWAN
	}
	return cluster.Config{
		NodeID: s.cfg.String("node-id"), RaftAddr: s.transport.Addr(), RespAddr: s.respAddr(), TLSPort: s.announcedTLSPort(), Version: s.program.version,
		Databases: int(s.cfg.Int("databases")), Profile: profile, Placement: placement(s.cfg),
		Witness: s.cfg.Bool("witness"), PromoteAfter: s.cfg.Duration("stabilization-ms"),
		DeadAfter: s.cfg.Duration("dead-node-timeout"), VotersMin: int(s.cfg.Int("min-quorum")),
		BatchBytesGoal: int(s.cfg.Bytes("batch-entry-bytes")), EntryBytesMax: int(s.cfg.Bytes("raft-max-entry-bytes")),
		BatchInflight: int(s.cfg.Int("batch-inflight")), QueueBytesMax: int(s.cfg.Bytes("proposal-queue-bytes")),
		WriteTimeout: s.cfg.Live("write-timeout-ms").Duration, SnapshotThreshold: uint64(s.cfg.Int("snapshot-threshold")),
		SnapshotInterval: s.cfg.Duration("snapshot-interval"), TrailingLogs: uint64(s.cfg.Int("trailing-logs")), DiskReserve: diskReserve(s.cfg),
		Peers: s.transport, Storage: s.sim.storage(storageAdapter{s.dir, s.warmUp.tracker}), Clock: &s.clock, Book: book,
		MemoryLimit: gctuner.MemoryLimit(sysinfo.MemoryLimit()), MachineMemory: sysinfo.MachineMemory(),
		Eviction: fsm.EvictionOf(fsm.Eviction{}, s.cfg.Own()),
		Directory: cluster.Directory{
			ServerID: s.dir.Identity().ServerID, AwaitsOthers: s.member.AwaitsOthers, Review: s.member.Review,
			Held: s.member.Held, Explain: s.explain, LevelMax: s.sim.levelMax(s.member.LevelMax), FoundingSettings: s.foundingSettings,
			Kept: s.member.Kept, Loading: s.warmUp.loading.Load, Indexing: s.indexing, Misplaced: s.dir.Misplaced,
		},
		NotSuccessor: s.dir.Identity().NotSuccessor, SaveNotSuccessor: s.dir.SetNotSuccessor,
		SaveBook: func(b cluster.BookState) error { return s.dir.SaveBook(b) }, Logger: s.log, RaftLogger: s.logs.raft,
		SourceAuth: func() (user, password string) { return s.cfg.String("masteruser"), s.cfg.String("masterauth") },
		SourceTLS: func(addr string) (*tls.Config, error) {
			return clusterclient.Options{Files: tlsPaths(s.cfg)}.TLSConfig(addr)
		},
		OnLeadership: func(leading bool) {
			if leading {
				s.tellClients(s.resp.Promoted)
				s.wakeSettings()
			} else {
				s.tellClients(s.resp.Demoted)
			}
		},
		OnOutvoted: func() { s.tellClients(s.resp.Withdraw) },
		OnFatal:    s.nodeFailed, CompareInterval: s.cfg.Live("compare-interval").Duration,
		PeerTraffic:  s.peerPort.Guard.Traffic,
		Certificates: s.certificates, IgnoredSettings: func() []string { return s.syncers.users.Problems(s.resp.Users()) },
		SharedSettings: s.sharedSettings, Findings: s.findings, Bootstraps: bootstrapsIfEmpty(s.cfg),
		AutoFinalize:        s.cfg.Live("auto-finalize-upgrade").Bool,
		ScriptSteps:         func() int64 { return s.cfg.Int(scriptlimit.Setting) },
		RedisVersion:        func() string { return s.cfg.String("redis-version") },
		AnswerScript:        func(questions []byte) ([]byte, error) { return s.resp.AnswerScript(questions) },
		HasSubscribers:      func() bool { return s.resp.HasSubscribers() },
		HasProxySubscribers: func() bool { return s.resp.HasProxySubscribers() },
		OnSnapshotLoad:      func() { s.resp.DismissListeners("it loads a snapshot") },
		Dashboard:           func() (json.RawMessage, error) { return json.Marshal(s.resp.Dashboard()) },
		Endpoints:           func(respAddr string) *cluster.Endpoints { return endpointsOf(s.cfg, respAddr) },
		Restrictions:        func() (paused, lacksReplicas bool) { return s.resp.Restrictions() },
	}
}

func (s *server) identity() transport.Identity {
	id := s.dir.Identity()
	return transport.Identity{ClusterID: id.ClusterID, NodeID: id.NodeID, Instance: id.Instance}
}

// startShards starts the node's part in a cluster of shards. The saved routing table only routes, so a failure to read
// it is not fatal.
func (s *server) startShards() (wasSharded bool) {
	saved, err := s.dir.LoadShards()
	if err != nil {
		s.log.Warn("ignoring the saved addresses of the other shards", "err", err)
	}
	s.shards = shard.Start(shard.Config{
		Node: s.node, Peers: s.transport, Logger: s.log, Saved: saved, Save: s.dir.SaveShards, Users: s.resp.UserLines,
		WriteRefusal: s.writeRefusal, Members: s.resp.StandalonePorts,
		Search: s.resp.ShareSearch, OnVacancy: s.member.NoteVacancy, Shuns: s.member.Shuns,
	})
	return len(saved) > 0 || err != nil
}
