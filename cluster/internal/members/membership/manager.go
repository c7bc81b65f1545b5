// Package membership changes who is in the cluster, and keeps Raft's configuration, the member records in the log and
// the address book in agreement. docs/adr/0055 tells the whole life of a member.
//
// A member is a data directory. It goes through these states, each of which begins with one entry:
//
//	added      a configuration has it as a non-voter, and the leader sends it the log
//	recorded   its member record has its addresses and its instance
//	voter      a configuration gives it a vote, once it has caught up; a standby stays in the state before
//	removed    a configuration lacks it
//	retired    its record is forgotten, and its instance can never be a member again
//
// Three things always hold. A name is in the configuration at most once, so a directory is removed before another one
// takes its name. A server is recorded before it votes. And a voter is removed only if a majority of the others
// answers. A leader may die between any two entries, so the next one completes what it finds: it records a server that
// announces itself, and retires a record that has no server.
//
// For example, n3 loses its volume and asks to join. The leader knows n3 with another instance, and refuses until that
// one has been silent for ten seconds. Then it logs: a configuration without n3; the end of its record; a configuration
// with the new n3 as a non-voter; its record; and, when it has caught up, a configuration in which it votes.
//
// Operators' requests (admin.go) and the nodes' announcements of their addresses (announce.go) run on the leader, one
// at a time, under the membership lock. Every node also runs a reconciler (reconcile.go). On the leader it promotes
// nodes that have caught up, removes dead ones and completes what a leader change has interrupted. On a follower it
// announces the node until its record is right, and finds out whether the node was removed.
//
// All methods of Manager are safe for concurrent use.
package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node whose membership is managed.
type Host interface {
	// Leading reports whether the node serves as the leader. ConfirmRead has a quorum confirm that.
	Leading() bool
	ConfirmRead() error
	// TransferLeadership returns once a successor serves.
	TransferLeadership(ctx context.Context, id string) error
	// Log commits an entry, and waits until it is applied here.
	Log(kind fsm.EntryKind, body []byte) error
	// Maintain does the leader's other work that depends on the members. It runs under the membership lock.
	Maintain(servers []raft.Server) error
	// TuneReplication adapts the leader to the round trips that the probes have measured.
	TuneReplication(servers []raft.Server)
	// IsAhead asks a node whether it has every entry that this one knows to be committed. It blocks.
	IsAhead(to transport.Target) bool
	// Dismiss must precede the removal of another member. It waits briefly for that member's writes to end, and
	// refuses further ones until undo is called.
	Dismiss(ctx context.Context, member raft.Server) (undo func())
	// OnRemoved is called once, when the node learns of its removal. It must not block.
	OnRemoved()
	// Fail stops the node.
	Fail(err error)
}

// Admission decides who may join.
type Admission interface {
	// CheckMember refuses a record for its level or its names. old is the logged one, if any.
	CheckMember(m, old fsm.Member) error
	// CheckCapacity refuses a node that could not hold the data.
	CheckCapacity(m fsm.Member) error
	// IsOriginal reports whether a peer is the accepted process of its node. It may block.
	IsOriginal(peer transport.Identity) bool
}

// State is the applied log. *fsm.Machine implements it.
type State interface {
	Cluster() fsm.Cluster
	Member(id string) (fsm.Member, bool)
	Retired(instance string) bool
	IsLostZone(zone string) bool
	Level() fsm.Level
	Index() uint64
}

// Changes alters Raft's configuration. *raft.Raft implements it.
type Changes interface {
	AddVoter(id raft.ServerID, addr raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	AddNonvoter(id raft.ServerID, addr raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
}

// Probes knows how far the other members have come. *probe.Table implements it.
type Probes interface {
	Get(id string) (probe.Record, bool)
	Alive(id string) bool
	Drop(id string)
	All(ctx context.Context, limit time.Duration)
	Refresh(servers []raft.Server)
}

// Transfers is the leader's half of a transfer. *transfer.Coordinator implements it.
type Transfers interface {
	Transfer(ctx context.Context, id string) error
	InProgress() bool
	BestTarget() (raft.Server, bool)
}

// Config configures a Manager. All fields are required.
type Config struct {
	// Self is this node's record at its start, without the flags that operators set.
	Self    fsm.Member
	Profile api.Profile
	// PromoteAfter, DeadAfter and VotersMin are those of cluster.Config.
	PromoteAfter, DeadAfter time.Duration
	VotersMin               int
	// OpTimeout returns how long a change of the configuration may take.
	OpTimeout func() time.Duration
	// Changes returns Raft, which starts after the manager is made.
	Changes func() Changes

	Raft      *raftview.View
	State     State
	Probes    Probes
	Transfers Transfers
	Admission Admission
	Book      *addrbook.Book
	RPC       *peerrpc.Client
	Life      *lifecycle.Group
	Clock     api.Clock
	Logger    *slog.Logger
}

// Manager is one node's share of the membership.
type Manager struct {
	cfg  Config
	host Host

	self   atomic.Pointer[fsm.Member] // see Self
	lock   chan struct{}              // see Lock
	claims map[string]claim           // by the ID of a member; guarded by lock
	hints  chan string                // addresses from AnnounceTo, for the reconciler
	// removed is set once this node knows that it was removed. removalHint is set by an unverified report of that.
	removed, removalHint atomic.Bool
	removal              chan struct{} // see Removal
}

// New returns a manager. Its owner registers the Handle methods with the transport, and calls Run.
func New(cfg Config, host Host) *Manager {
	m := &Manager{cfg: cfg, host: host, lock: make(chan struct{}, 1), hints: make(chan string, hintsMax)}
	m.claims = make(map[string]claim)
	m.removal = make(chan struct{})
	m.self.Store(&cfg.Self)
	return m
}

// Self returns this node's member record, without the flags that operators set. Standby is its wish for a join.
func (m *Manager) Self() fsm.Member { return *m.self.Load() }

// SetClientAddr changes where clients reach this node. The reconciler announces it soon after.
func (m *Manager) SetClientAddr(respAddr string, tlsPort int) {
	m.editSelf(func(self fsm.Member) fsm.Member {
		self.RespAddr, self.TLSPort = respAddr, tlsPort
		return self
	})
}

// SetRaftAddr changes where the other nodes reach this one. The reconciler records or announces it soon after.
func (m *Manager) SetRaftAddr(addr string) {
	m.editSelf(func(self fsm.Member) fsm.Member {
		self.RaftAddr = addr
		return self
	})
}

func (m *Manager) editSelf(edit func(fsm.Member) fsm.Member) {
	for {
		old := m.self.Load()
		if self := edit(*old); m.self.CompareAndSwap(old, &self) {
			return
		}
	}
}

// Removed reports whether this node knows that it was removed from its cluster.
func (m *Manager) Removed() bool { return m.removed.Load() }

// Lock serializes membership operations. It honors ctx because the holder may be waiting for a commit.
func (m *Manager) Lock(ctx context.Context) error {
	select {
	case m.lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return leadership.Later.Mark(fmt.Errorf("another membership operation is in progress: %w", ctx.Err()))
	case <-m.cfg.Life.Closing():
		return command.ErrClosed
	}
}

func (m *Manager) tryLock() bool { return lifecycle.TrySignal(m.lock) }

// Unlock releases the lock that Lock took.
func (m *Manager) Unlock() { <-m.lock }

// IsWitness reports whether a member serves no clients.
func (m *Manager) IsWitness(id string) bool {
	if id == m.cfg.Self.ID && m.cfg.Self.Witness { // This node knows it before its record is logged.
		return true
	}
	rec, _ := m.cfg.State.Member(id)
	return rec.Witness
}

// serverID returns the id by which Raft knows the member of a name.
func (m *Manager) serverID(name raft.ServerID) raft.ServerID {
	id, _ := m.cfg.Raft.ServerID(string(name))
	return id
}

// instanceOf returns the data directory of the member of a name, or "" if there is none or it is not known yet.
func (m *Manager) instanceOf(name string) string {
	_, instance := serverid.Split(m.serverID(raft.ServerID(name)))
	rec, _ := m.cfg.State.Member(name)
	return cmp.Or(instance, rec.Instance)
}

// isServer reports whether a data directory is in the configuration, and not merely another one of its name.
func (m *Manager) isServer(rec fsm.Member) bool {
	_, in := m.cfg.Raft.Server(rec.ID)
	return in && cmp.Or(m.instanceOf(rec.ID), rec.Instance) == rec.Instance
}

func (m *Manager) wait(f raft.Future) error { return m.cfg.Life.Await(f, m.cfg.OpTimeout()) }

func (m *Manager) logMember(rec fsm.Member) error {
	body, err := json.Marshal(rec)
	if err != nil {
		return err
	}
	return m.host.Log(fsm.EntryMember, body)
}
