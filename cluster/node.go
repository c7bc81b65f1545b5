package cluster

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/blocked"
	"github.com/redoubtdb/redoubt/cluster/internal/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/logclock"
	"github.com/redoubtdb/redoubt/cluster/internal/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/readindex"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Node is one member of a cluster.
type Node struct {
	cfg       Config
	log       *slog.Logger
	life      *lifecycle.Group
	rpc       *peerrpc.Client
	raft      *raft.Raft
	machine   *fsm.Machine
	applier   *applier
	rpcFilter *rpcFilter
	logs      *logtail.Log
	reloadMu  sync.Mutex // held by reloadRaft

	detector *failureDetector
	promise  votePromise
	rollback atomic.Pointer[rollbackMonitor]
	// transferTerm is the term in which this node may campaign as the target of a leadership transfer.
	transferTerm atomic.Uint64

	clock     *logclock.Keeper
	proposer  *proposer
	blocked   *blocked.Calls
	readIndex *readindex.Indexer
	book      *AddressBook
	pipelines *pipelines
	probes    *probe.Table
	clones    cloneDetector
	disk      *diskspace.Monitor
	services
	hints chan string // addresses from AnnounceTo, for the reconciler

	// origin identifies this process in its entries, so that the applier can find their proposals.
	origin uint64
	// notify receives raft's gains and losses of leadership.
	notify chan bool
	// serving is set while this node serves as the leader. servingMu orders its changes with OnLeadership.
	serving   atomic.Pointer[leaderTerm]
	servingMu sync.Mutex
	elected   chan struct{} // see Elected

	transferring       atomic.Bool
	transferFailed     atomic.Bool               // a transfer has failed; see checkTransferStuck
	transferStuckSince time.Time                 // owned by checkTransferStuck
	transferredAt      atomic.Pointer[time.Time] // when leadership was last transferred, or nil
	membershipLock     chan struct{}             // see lockMembership

	// removed is set once this node knows that it was removed. removalHint is set by an unverified report of that.
	removed, removalHint atomic.Bool

	successorSeenAt   atomic.Int64           // the last contact with a later generation, by Clock.Elapsed
	notSuccessor      atomic.Pointer[string] // see Config.NotSuccessor
	newestClusterSeen atomic.Pointer[string] // see observeCluster

	bootstrapping atomic.Bool                // see bootstrapStable
	discovered    atomic.Pointer[[]string]   // see SetDiscovered
	changedAddr   atomic.Pointer[clientAddr] // see SetClientAddr

	leaderships atomic.Uint64 // see Stats

	failing          chan struct{} // closed by fatal
	logBroken        chan struct{} // closed by the first failed log write, before Raft sees the error
	logBrokenOnce    sync.Once
	logEndMismatches int             // owned by checkLogEnd
	closing          <-chan struct{} // life.Closing
	closeOnce        sync.Once
	closeErr         error
	fatalOnce        sync.Once
	stopOnce         sync.Once
	stopping         chan struct{} // closed when raft's shutdown begins
	stopped          raft.Future   // the result of raft.Shutdown; set by stopOnce
	failed           atomic.Pointer[error]
	started          time.Time
}

// Open starts a node on its storage. It returns once the log and snapshot are loaded, without waiting for a leader.
func Open(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if err := cfg.Level.Check(fsm.Level(cfg.Storage.Level())); err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, log: cfg.Logger.With("node", cfg.NodeID), machine: fsm.New(), origin: cfg.Entropy() | 1,
		notify: make(chan bool, 1), membershipLock: make(chan struct{}, 1), started: cfg.Clock.Now(),
		failing: make(chan struct{}), logBroken: make(chan struct{}), elected: make(chan struct{}, 1),
		life: lifecycle.New(), stopping: make(chan struct{}),
	}
	n.closing, n.rpc = n.life.Closing(), n.newRPCClient()
	if cfg.NotSuccessor != "" {
		n.notSuccessor.Store(&cfg.NotSuccessor)
	}
	n.promise.start = time.Now()
	n.detector = newFailureDetector(n)
	n.machine.SetMaxLevel(cfg.Level)
	n.applier = newApplier(n, n.machine)
	n.proposer = newProposer(n)
	n.newPathParts()
	n.newServices()
	n.book = cfg.Book
	n.clones.byNode = make(map[string]*nodeProcesses)
	n.hints = make(chan string, hintsMax)

	if err := n.startRaft(); err != nil {
		return nil, err
	}
	n.rollback.Load().start()
	n.registerHandlers()
	n.startServices()
	n.rpcFilter.start()
	if t, ok := cfg.Transport.(interface{ OnDisconnect(func(nodeID string)) }); ok {
		t.OnDisconnect(n.detector.disconnected)
	}
	n.spawn(n.detector.run)
	n.spawn(n.logs.Run)
	n.spawn(n.proposer.run)
	n.spawn(n.watchLeadership)
	n.spawn(func() { n.everyTick(n.writesInflight, n.watchdog) })
	n.spawn(func() { n.everyTick(n.expirer.DueSoon, n.cron) })
	n.spawn(func() { n.everyTick(n.applier.guard.Busy, n.applier.guard.Watch) })
	n.spawn(n.reconcileLoop)
	if n.cfg.SaveBook != nil {
		n.spawn(n.saveBookLoop)
	}
	return n, nil
}

func (n *Node) startRaft() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = startPanic(p)
		}
	}()
	rc := n.cfg.raftConfig()
	rc.NotifyCh = n.notify
	s := n.cfg.Storage
	has, err := HasState(s.Log(), s.Stable(), s.Snapshots())
	if err != nil {
		return fmt.Errorf("read the storage: %w", err)
	}
	if n.cfg.Bootstrap && !has {
		first := n.initialConfiguration()
		if err := raft.BootstrapCluster(rc, s.Log(), hideFirstTerm(s.Stable()), s.Snapshots(), n.cfg.Transport, first); err != nil {
			return fmt.Errorf("bootstrap: %w", err)
		}
	}
	if has {
		time.Sleep(n.cfg.Profile.VotePromise) // honor any vote promise that the previous process gave
	}
	var started atomic.Pointer[raft.Raft] // Raft's main loop starts before NewRaft returns
	n.pipelines = &pipelines{spawn: n.spawn, idleSleep: n.idleSleep, stopping: n.stopping}
	n.pipelines.leads = func(term uint64) bool {
		r := started.Load()
		return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
	}
	n.logs = logtail.New(n.slowDisk.Measure(s.Log()), logtail.Hooks{
		IsLeader: func() bool { r := started.Load(); return r != nil && r.State() == raft.Leader },
		OnAppend: n.pipelines.wake, OnError: n.stopRPCs, OnAsyncError: n.logFailed,
	})
	if n.applier.guard, err = n.openGuard(); err != nil {
		return fmt.Errorf("read the storage: %w", err)
	}
	n.pipelines.guard = n.applier.guard
	n.machine.SetBeforeShow(n.applier.guard.Show)
	guarded := guardedTransport{logs: n.logs, pipelines: n.pipelines, peerTransport: n.cfg.Transport.(peerTransport), n: n}
	n.rpcFilter = n.newRPCFilter(guarded.peerTransport.Consumer())
	stable, snapshots := bootstrapStable{s.Stable(), &n.bootstrapping}, n.compactor.Track(s.Snapshots())
	n.raft, err = raft.NewRaft(rc, n.applier, n.logs.Stubs(), stable, snapshots, guarded)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	started.Store(n.raft)
	if l, ok := s.(compaction.LogSizer); ok {
		n.logs.AddAppendedBytes(uint64(l.LogBytes()))
	}
	n.rollback.Store(newRollbackMonitor(n)) // before anything is applied, which may ask for the status
	return n.electIfAlone()
}

// startPanic converts a panic in raft.NewRaft to an error. Raft panics if the log does not continue from the snapshot
// (#697), or if storage fails, for example while it saves the term.
func startPanic(p any) error {
	if cause, ok := p.(error); ok && errors.Is(cause, raft.ErrLogNotFound) {
		return fmt.Errorf("%w (%w); start the node with --rejoin", ErrLogGap, cause)
	}
	return fmt.Errorf("%w: Raft cannot start: %v", command.ErrFailed, p)
}

func (n *Node) registerHandlers() {
	p := n.cfg.Peers
	p.HandleFast(methodProbe, n.handleProbe)
	p.Handle(methodReadIndex, n.handleReadIndex)
	p.Handle(methodStatus, n.handleStatus)
	p.Handle(methodAsk, n.handleAsk)
	p.Handle(methodAnnounce, n.handleAnnounce)
	p.Handle(methodAdmin, n.handleAdmin)
	p.Handle(methodRemoved, n.handleRemoved)
	p.Handle(methodPropose, n.handleLegacyPropose)
	p.Handle(methodForward, n.handleForward)
	p.Handle(methodParked, n.handleParked)
}

// Close stops the node without transferring leadership; see Shutdown. Queued proposals are refused, and those in flight
// complete with Raft's result or as unknown. It may be called more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.proposer.close(command.ErrClosed)
		n.readIndex.Close()
		err := n.shutdownRaft() // otherwise Raft would wait for RPCs to unreachable nodes to time out
		n.closeErr = errors.Join(err, n.stopRaft().Error())
		n.logs.Stop()
		n.life.Close()
		n.proposer.expireBefore(n.cfg.Clock.Now().Add(time.Hour), command.ErrClosed)
		n.blocked.FailAll(command.ErrClosed)
	})
	n.life.Wait()
	return n.closeErr
}

// Shutdown stops the node gracefully. It transfers leadership if possible, refuses new writes, and gives those in
// flight, including forwarded ones, time to complete before it calls Close.
func (n *Node) Shutdown(ctx context.Context) error {
	if n.Leading() {
		if err := n.TransferLeadership(ctx, ""); err != nil && !errors.Is(err, ErrNoSuchNode) {
			n.log.Warn("leadership transfer before shutdown failed", "err", err)
		}
	}
	n.proposer.close(command.ErrClosed)
	n.drainInflight(ctx)
	return n.Close()
}

// stopRPCs keeps all further messages from Raft; see rpcFilter.
func (n *Node) stopRPCs() {
	n.logBrokenOnce.Do(func() {
		close(n.logBroken)
		n.rpcFilter.awaitDeliveries()
	})
}

// stopRaft starts Raft's shutdown, once, and returns its future.
func (n *Node) stopRaft() raft.Future {
	n.stopOnce.Do(func() {
		close(n.stopping)
		n.stopped = n.raft.Shutdown()
		if t, ok := n.cfg.Transport.(interface{ Release() }); ok { // abort the RPCs that Raft waits for
			t.Release()
		}
	})
	return n.stopped
}

func (n *Node) isStopping() bool { return isClosed(n.stopping) }

// shutdownRaft disconnects this node without waiting for its disk. If the main loop hangs in a write, heartbeats would
// otherwise continue and prevent an election.
func (n *Node) shutdownRaft() error {
	_ = n.stopRaft()
	if err := n.cfg.Transport.(peerTransport).Close(); err != nil {
		return fmt.Errorf("close raft's transport: %w", err)
	}
	return nil
}

// fatal marks the node as failed, completes all proposals and calls OnFatal, once. watchLeadership then shuts Raft
// down.
func (n *Node) fatal(err error) {
	n.fatalOnce.Do(func() {
		n.failed.Store(&err)
		n.log.Error("this node stops", "err", err)
		n.logs.Fail(err)
		n.proposer.close(command.ErrFailed)
		n.proposer.expireBefore(n.cfg.Clock.Now().Add(time.Hour), err)
		n.blocked.FailAll(err)
		close(n.failing)
		n.cfg.OnFatal(err)
	})
}

// logFailed handles the failure of a background log write.
func (n *Node) logFailed(err error) {
	n.stopRPCs()
	n.fatal(fmt.Errorf("%w: the log: %w", command.ErrFailed, err))
}

// StorageFailed must be called on the storage's first error, after which the node may not lead, vote or acknowledge.
func (n *Node) StorageFailed(err error) {
	n.fatal(fmt.Errorf("%w: storage: %w", command.ErrFailed, err))
}

// Failed returns the node's fatal error, or nil.
func (n *Node) Failed() error {
	if p := n.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// Machine returns the node's state machine, for reads and statistics.
func (n *Node) Machine() *fsm.Machine { return n.machine }

// Leading reports whether this node serves as the leader. That does not make a read linearizable; ConfirmRead does.
func (n *Node) Leading() bool { return n.serving.Load() != nil }

// Removed reports whether this node was removed from its cluster.
func (n *Node) Removed() bool { return n.removed.Load() }

// configuration returns Raft's latest configuration, committed or not, which determines quorums.
func (n *Node) configuration() raft.Configuration {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

// reloadRaft changes Raft's settings. All changes must go through it, because Raft requires callers to serialize the
// read-modify-write.
func (n *Node) reloadRaft(change func(*raft.ReloadableConfig)) error {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	rc := n.raft.ReloadableConfig()
	change(&rc)
	return n.raft.ReloadConfig(rc)
}

func systemEntropy() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // never fails since Go 1.24
	return binary.LittleEndian.Uint64(b[:])
}
