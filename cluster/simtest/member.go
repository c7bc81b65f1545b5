package simtest

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// Member is a simulated machine with a disk, a clock and usually a process. Any goroutine may call its methods, but
// calls of Start, Stop and Crash must not overlap.
type Member struct {
	ID    string
	Clock *Clock
	// Bootstrap makes the next Start bootstrap a cluster.
	Bootstrap bool
	// OldCopy tells the next Start that the disk is an old copy.
	OldCopy bool
	// Level is the highest level supported after the next Start. Zero means fsm.LevelNewest.
	Level fsm.Level
	// Forwards makes the member forward writes while it is a follower, as with follower-writes forward.
	Forwards bool

	sim                *Sim
	lifecycle          chan struct{} // semaphore, see Sim.withLifecycleLock
	mu                 sync.Mutex
	raftAddr, respAddr string
	disk               *Disk
	proc               *process // nil while it is down
	fatal              error    // why the last process ended by itself
	book               cluster.BookState
	placement          cluster.Placement // of the last start
	diesOn             string            // see DieOn
	onSnapshotLoad     func()            // see OnSnapshotLoad
	applyDelay         atomic.Int64      // see SlowApplier
	retired            bool              // never started again; guarded by lifecycle
}

// process is one run of a node.
type process struct {
	m    *Member
	disk *Disk
	ep   *endpoint
	book *cluster.AddressBook
	dead chan struct{} // closed when the process is killed, after which its output is ignored

	ready   chan struct{} // closed when node is set
	closing chan struct{} // semaphore, see close
	node    *cluster.Node
	manager *shard.Manager // nil unless the Sim is one of Shards
}

// Node returns the running node; nil while the member is down.
func (m *Member) Node() *cluster.Node {
	if p := m.process(); p != nil {
		return p.node
	}
	return nil
}

func (m *Member) process() *process { return load(&m.mu, &m.proc) }

// OnSnapshotLoad sets the function that the member's nodes call as cluster.Config.OnSnapshotLoad.
func (m *Member) OnSnapshotLoad(f func()) { store(&m.mu, &m.onSnapshotLoad, f) }

// Disk returns the member's disk, which a crash replaces.
func (m *Member) Disk() *Disk { return load(&m.mu, &m.disk) }

// Fatal returns the fatal error of the last process, or nil.
func (m *Member) Fatal() error { return load(&m.mu, &m.fatal) }

// Self returns the member's description for a join request.
func (m *Member) Self() fsm.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	var serverID string
	if m.sim.opts.ServerIDs {
		serverID = string(serverid.New(m.ID, m.disk.Instance()))
	}
	return m.placement.Onto(fsm.Member{
		ServerID: serverID,
		ID:       m.ID, RaftAddr: m.raftAddr, RespAddr: m.respAddr, Instance: m.disk.Instance(), Version: "sim", Level: cmp.Or(m.Level, fsm.LevelNewest),
	})
}

// Move gives the member other addresses for its next start.
func (m *Member) Move(suffix string) { m.MoveTo(m.Host()+":raft-"+suffix, m.Host()+":resp-"+suffix) }

func (m *Member) addresses() (raftAddr, respAddr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.raftAddr, m.respAddr
}

// MoveTo sets the addresses for the next start. They may be those of another member.
func (m *Member) MoveTo(raftAddr, respAddr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.raftAddr, m.respAddr = raftAddr, respAddr
}

// Clone makes another member of the same id, with a copy of the disk and addresses of its own. The member must be down.
func (m *Member) Clone() *Member {
	c := m.sim.NewMember(m.ID)
	c.Move("of-the-clone")
	m.mu.Lock()
	defer m.mu.Unlock()
	c.disk, m.disk = m.disk.Fork(), m.disk.Fork()
	c.disk.Reseed(rand.New(rand.NewPCG(m.sim.entropy(), 3)))
	c.book = m.book
	return c
}

// Wipe replaces the disk with an empty one, and clears Bootstrap so that no second cluster is created. The member must
// be down.
func (m *Member) Wipe() {
	m.sim.checkApplied()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Bootstrap = false
	m.disk = m.sim.newDisk(m.ID)
	m.book = cluster.BookState{}
	m.sim.trace.add("%s has an empty disk", m.ID)
}

// Start starts the process and fails the test if it can't.
func (m *Member) Start() {
	m.sim.T.Helper()
	if err := m.TryStart(); err != nil {
		m.sim.T.Fatalf("start of %s: %v", m.ID, err)
	}
}

// TryStart starts the process.
func (m *Member) TryStart() error {
	p := &process{m: m, dead: make(chan struct{}), ready: make(chan struct{}), closing: make(chan struct{}, 1), book: cluster.NewAddressBook()}
	if err := p.listen(); err != nil {
		return err
	}
	p.disk.Starting.Store(true)
	// Open takes virtual time, so m.mu must not be held: time stops while a goroutine waits for a mutex.
	node, err := cluster.Open(p.config())
	p.disk.Starting.Store(false)
	if err == nil && p.disk.HasFailed() {
		defer node.Close() // Raft may hang in the failed write until the disk is forked.
		err = ErrDisk
	}
	if err != nil {
		p.ep.stop()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.disk = m.disk.Fork() // the process has ended
		return err
	}
	p.node = node
	if m.sim.shard != nil {
		p.startManager()
	}
	close(p.ready)
	store(&m.mu, &m.proc, p)
	m.sim.trace.add("%s has started", m.ID)
	return nil
}

// listen puts the process on the network.
func (p *process) listen() error {
	m := p.m
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fatal = nil
	disk := m.disk
	p.disk = disk
	disk.Open()
	disk.OnApplyMark(p.checkPoison)
	if m.Bootstrap && disk.Blank() && !m.sim.claimBootstrap(m) {
		disk.Observer = newChecker(m.sim.trace.violation) // a separate cluster has its own terms and entries
	}
	name := fmt.Sprintf("%016x", m.sim.entropy())
	p.ep = &endpoint{
		checker: checkerOf(disk), disk: disk, id: m.ID, addr: m.raftAddr, timeout: m.sim.opts.RaftTimeout, book: p.book, verify: p.verify, clock: m.Clock,
		identity: func() transport.Identity {
			return transport.Identity{NodeID: m.ID, ClusterID: disk.ClusterID(), Instance: disk.Instance(), Process: name}
		},
	}
	p.ep.depth.Store(raft.DefaultMaxRPCsInFlight)
	disk.OnFailure(p.storageFailed)
	if err := m.sim.Net.listen(p.ep); err != nil || m.sim.shard == nil {
		return err
	}
	return p.listenToShards()
}

func (p *process) config() cluster.Config {
	m, s := p.m, p.m.sim
	log, raftLog := loggers(m.Host())
	c := cluster.Config{
		NodeID: m.ID, RaftAddr: p.ep.addr, RespAddr: m.Self().RespAddr, Version: "sim", Level: m.Level, Bootstrap: m.Bootstrap,
		OldCopy: m.OldCopy, Directory: cluster.Directory{ServerID: m.Self().ServerID},
		Transport: raftTransport{e: p.ep, fast: s.opts.FastHeartbeats}, Peers: peers{p.ep},
		Storage: p.disk, Clock: m.Clock, Book: p.book,
		Entropy: s.entropy, OnFatal: p.onFatal, Logger: log, RaftLogger: raftLog,
		OnLeadership: func(leading bool) { s.trace.add("%s leads: %v", m.ID, leading) },
		OnSnapshotLoad: func() {
			if f := load(&m.mu, &m.onSnapshotLoad); f != nil {
				f()
			}
		},
		// Tests hold writes up for longer than the default to see how Raft ends them. TestWriteTimeout tests the
		// timeout.
		WriteTimeout: func() time.Duration { return 10 * time.Second },
	}
	if s.opts.PersistAddressBooks {
		m.persistBook(p, &c)
	}
	if s.opts.Tune != nil {
		s.opts.Tune(m.ID, &c)
	}
	if c.Archive != nil {
		own := *c.Archive
		own.Store = mortalStore{own.Store, p}
		c.Archive = &own
	}
	store(&m.mu, &m.placement, c.Placement)
	return c
}

// persistBook keeps the address book across restarts, as a data directory does. Saves by a killed process are dropped.
func (m *Member) persistBook(p *process, c *cluster.Config) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.book.Load(m.ID, m.book)
	c.SaveBook = func(s cluster.BookState) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if !p.killed() {
			m.book = s
		}
		return nil
	}
}

// verify lets the node verify a peer. It accepts every peer while the node is still opening.
func (p *process) verify(peer transport.Identity) error {
	if !isClosed(p.ready) {
		return nil
	}
	return p.node.VerifyPeer(peer)
}

func (p *process) storageFailed(err error) {
	if !p.disk.Starting.Load() {
		<-p.ready
		p.node.StorageFailed(err)
	}
}

// onFatal simulates the process exiting after a fatal error.
func (p *process) onFatal(err error) {
	s := p.m.sim
	s.trace.add("%s can't go on: %v", p.m.ID, err)
	s.checker.count(func(c *Counts) { c.Fatal++ })
	s.Net.spawn(func() {
		<-p.ready
		if p.exit(err) && s.opts.Supervised {
			s.supervise(p.m)
		}
	})
}

// exit records a fatal error and kills the process. It returns false if it was already dead or KeepFailed is set.
func (p *process) exit(err error) bool {
	m := p.m
	m.sim.checkApplied()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fatal = err
	if m.sim.opts.KeepFailed || m.proc != p {
		return false
	}
	m.crashLocked()
	return true
}

// Crash kills the process, if one runs.
func (m *Member) Crash() {
	m.sim.checkApplied()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.proc != nil {
		m.crashLocked()
	}
}

func (m *Member) crashLocked() {
	p := m.proc
	m.proc = nil
	m.sim.trace.add("%s is killed", m.ID)
	m.sim.checker.count(func(c *Counts) { c.Crashes++ })
	close(p.dead) // before the fork, so that every acknowledged write is in the crash image
	p.ep.stop()
	m.disk = m.disk.Fork()
	m.sim.Net.spawn(func() {
		// Let raft finish first. At shutdown it may drop just-committed entries without completing their futures.
		time.Sleep(time.Millisecond)
		_ = p.close(p.node.Close)
	})
}

// close serializes calls of the node's Close and Shutdown. They can take virtual time, which would stop if a second
// caller waited for a mutex.
func (p *process) close(f func() error) error {
	p.closing <- struct{}{}
	defer func() { <-p.closing }()
	if p.manager != nil {
		defer p.manager.Close()
	}
	return f()
}

// Restart crashes the process and starts it again after pause.
func (m *Member) Restart(pause time.Duration) {
	m.sim.T.Helper()
	m.Crash()
	time.Sleep(pause)
	m.Start()
}

// Stop shuts the process down gracefully, transferring leadership first.
func (m *Member) Stop(ctx context.Context) error {
	p := m.process()
	if p == nil {
		return nil
	}
	err := p.close(func() error { return p.node.Shutdown(ctx) })
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.proc == p {
		m.proc = nil
		close(p.dead)
		p.ep.stop()
	}
	return err
}
