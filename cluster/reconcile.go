package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	reconcilePeriod = 200 * time.Millisecond
	// leaderlessTimeout is how long a node goes without a leader before it asks the others whether it is still a
	// member.
	leaderlessTimeout = 3 * time.Second
	// joinTimeout is how long a node whose join was interrupted waits for it to be retried.
	joinTimeout = 10 * time.Second
)

// reconciler is the state of reconcileLoop's goroutine.
type reconciler struct {
	n               *Node
	stamp           int64                // see addrbook.Entry.Stamp
	caughtUp        map[string]time.Time // when each non-voter caught up
	outages         map[string]outage    // see removeDeadServers
	hadLeader       bool                 // this process has known a leader
	leaderlessSince time.Time
	lastAnnounceAll time.Time
	notMemberSince  time.Time // when a leader first denied this node's membership
	refusalLoggedAt time.Time // when a refusal was last logged
	// results receives the results of announcements, and inflight holds the addresses of pending ones.
	results  chan announceResult
	inflight map[string]bool
}

// reconcileLoop keeps addresses current, promotes nodes that have caught up, moves leadership off drained nodes and
// detects this node's removal.
func (n *Node) reconcileLoop() {
	r := &reconciler{
		n: n, caughtUp: make(map[string]time.Time), outages: make(map[string]outage),
		results: make(chan announceResult, announcementsMax), inflight: make(map[string]bool),
		stamp: n.book.SetSelf(n.cfg.NodeID, n.cfg.RaftAddr, n.cfg.Clock.Now().UnixMilli()),
	}
	for {
		r.syncBook()
		if !n.removed.Load() {
			r.step()
		}
		if !r.await(tick.After(reconcilePeriod)) {
			return
		}
	}
}

// await handles responses and hints until the next tick. It returns false when the node closes.
func (r *reconciler) await(next <-chan time.Time) bool {
	for {
		select {
		case <-next:
			return true
		case a := <-r.results:
			delete(r.inflight, a.addr)
			r.handleReply(a)
		case addr := <-r.n.hints:
			r.announce(addr)
		case <-r.n.closing:
			return false
		}
	}
}

func (r *reconciler) step() {
	n := r.n
	servers := n.configuration().Servers
	if len(servers) == 0 {
		return // not in a cluster yet
	}
	if n.Leading() {
		n.measureNetwork(servers)
		n.probes.Refresh(servers)
		r.leaderStep()
		r.hadLeader, r.leaderlessSince = true, time.Time{}
		return
	}
	clear(r.caughtUp)
	clear(r.outages)
	now := n.cfg.Clock.Now()
	_, leader := n.raft.LeaderWithID()
	if n.removalHint.Swap(false) {
		if !r.announceToAll(servers) { // a response in flight may predate the removal
			n.removalHint.Store(true)
		}
		return
	}
	if leader != "" {
		r.hadLeader, r.leaderlessSince, r.notMemberSince = true, time.Time{}, time.Time{}
		if to, other := n.leaderTarget(); other && !r.selfRecorded() { // a new leader records itself in leaderStep
			r.announce(to.Addr)
		}
		return
	}
	if r.leaderlessSince.IsZero() {
		r.leaderlessSince = now
	}
	// A node that has just started asks at once, because it may have been removed, or the others may have moved, while
	// it was down.
	if now.Sub(r.leaderlessSince) > leaderlessTimeout || !r.hadLeader || !r.selfRecorded() {
		if now.Sub(r.lastAnnounceAll) > leaderlessTimeout/3 {
			r.lastAnnounceAll = now
			r.announceToAll(servers)
		}
	}
}

// selfRecorded reports whether this node's member record in the log is up to date.
func (r *reconciler) selfRecorded() bool {
	own, ok := r.n.machine.Member(r.n.cfg.NodeID)
	own.Drained, own.Standby = false, false
	return ok && own == r.n.Self().At(r.n.machine.Level())
}

// Self returns this node's member record, without the flags that operators set.
func (n *Node) Self() fsm.Member {
	client := n.clientAddr()
	return fsm.Member{
		ID: n.cfg.NodeID, RaftAddr: n.cfg.RaftAddr, RespAddr: client.respAddr, TLSPort: client.tlsPort,
		Instance: n.cfg.Storage.Instance(), Version: n.cfg.Version, Level: n.cfg.Level, Witness: n.cfg.Witness,
		MemoryLimit: n.cfg.MemoryLimit,
	}
}

// syncBook updates the address book from the member records, falling back to Raft's configuration.
func (r *reconciler) syncBook() {
	n := r.n
	members := n.machine.Cluster().Members
	n.book.SyncWithLog(n.cfg.NodeID, members, n.machine.Index())
	for _, s := range n.configuration().Servers {
		n.book.SetIfAbsent(string(s.ID), string(s.Address))
	}
}

// leaderStep does the leader's share of the reconciliation.
func (r *reconciler) leaderStep() {
	n := r.n
	if !n.tryLockMembership() {
		return // an operation is in progress
	}
	servers := n.configuration().Servers
	err := r.repair(servers)
	if err == nil {
		r.removeDeadServers(servers)
	}
	n.unlockMembership()
	if err != nil {
		n.log.Debug("membership reconciliation failed", "err", err)
	}
	if own, ok := n.machine.Member(n.cfg.NodeID); ok && own.Drained && !n.transferring.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
		defer cancel()
		if err := n.TransferLeadership(ctx, ""); err != nil && !errors.Is(err, ErrNoSuchNode) {
			n.log.Warn("this node is drained, but the leadership transfer failed", "err", err)
		}
	}
}

func (r *reconciler) repair(servers []raft.Server) error {
	n := r.n
	if !r.selfRecorded() {
		if err := n.recordMember(n.Self()); err != nil {
			return err
		}
	}
	if err := n.forgetRemoved(); err != nil {
		return err
	}
	if err := n.levels.Raise(servers); err != nil {
		return err
	}
	if err := n.capacity.SyncBudget(); err != nil {
		return err
	}
	for _, s := range servers {
		if err := r.repairServer(s); err != nil { // one server's failure must not hold up the others
			n.log.Debug("membership reconciliation failed", "member", s.ID, "err", err)
		}
	}
	return nil
}

func (r *reconciler) repairServer(s raft.Server) error {
	n := r.n
	m, recorded := n.machine.Member(string(s.ID))
	if !recorded {
		return nil
	}
	if m.RaftAddr != string(s.Address) {
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		defer cancel()
		if err := n.takeAddress(ctx, m); err != nil {
			return err
		}
		if err := n.setServer(s, true, m); err != nil {
			return err
		}
		n.log.Info("a node moved", "member", m.ID, "raft_addr", m.RaftAddr)
	}
	if s.Suffrage != raft.Voter && !m.Standby {
		return r.promoteWhenReady(s)
	}
	return nil
}

// forgetRemoved completes removals that a leader change interrupted. A leftover member record would keep the node from
// ever rejoining with new data.
func (n *Node) forgetRemoved() error {
	for _, m := range n.machine.Cluster().Members {
		if _, in := n.server(m.ID); in {
			continue
		}
		if err := n.applyRaw(fsm.EntryForget, []byte(m.ID), n.LogTime()); err != nil {
			return err
		}
		n.book.Delete(m.ID)
	}
	return nil
}

func (r *reconciler) promoteWhenReady(s raft.Server) error {
	n, id := r.n, string(s.ID)
	now := n.cfg.Clock.Now()
	if !n.caughtUp(id) {
		delete(r.caughtUp, id)
		return nil
	}
	since, ok := r.caughtUp[id]
	if !ok {
		r.caughtUp[id] = now
		return nil
	}
	if now.Sub(since) < n.cfg.PromoteAfter {
		return nil
	}
	delete(r.caughtUp, id)
	if err := n.demoteReplaced(); err != nil {
		return err
	}
	if err := n.wait(n.raft.AddVoter(s.ID, s.Address, 0, n.opTimeout())); err != nil {
		return err
	}
	n.log.Info("a node has caught up and is a voter now", "member", id)
	return nil
}

func (n *Node) inConfiguration(servers []raft.Server) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == n.cfg.NodeID })
}

func (n *Node) handleRemoved(transport.Identity, []byte) ([]byte, error) {
	switch servers := n.configuration().Servers; {
	case len(servers) == 0: // meant for an earlier instance of this node; this one is about to join
	case !n.inConfiguration(servers):
		n.becomeRemoved()
	default: // the reconciler verifies it, because a late or forged message must not stop a member
		n.removalHint.Store(true)
	}
	return nil, nil
}

// becomeRemoved shuts Raft down. The process stays up to report the removal to clients.
func (n *Node) becomeRemoved() {
	if n.removed.Swap(true) {
		return
	}
	n.log.Warn("this node was removed from the cluster; empty its data directory before it joins one again")
	n.spawn(func() {
		_ = n.stopRaft().Error()
		// No further entry will arrive to unblock them.
		n.blocked.FailAll(errors.New("this node was removed from its cluster"))
	})
}

// outage tracks a member that the leader cannot reach.
type outage struct {
	since  time.Time
	logged bool
}

// outageLogDelay is how long an outage lasts before it is logged. A restart takes less.
const outageLogDelay = 10 * time.Second

// removeDeadServers logs unreachable members and removes one that has been unreachable for DeadAfter, so that a
// replaced node does not count towards the quorum forever. It always leaves VotersMin voters and a reachable quorum,
// and skips drained nodes, which are under maintenance. The caller holds the membership lock.
func (r *reconciler) removeDeadServers(servers []raft.Server) {
	n := r.n
	now, voters := n.cfg.Clock.Now(), countVoters(servers)
	for _, s := range servers {
		id := string(s.ID)
		m, _ := n.machine.Member(id)
		if id == n.cfg.NodeID || m.Drained || n.alive(id) {
			if r.outages[id].logged {
				n.log.Info("a node is reachable again", "member", id)
			}
			delete(r.outages, id)
			continue
		}
		down, known := r.outages[id]
		if !known {
			down.since = now // a new leader starts counting afresh
		}
		silent := now.Sub(down.since)
		if silent >= outageLogDelay && !down.logged {
			down.logged = true
			n.log.Warn("a node is unreachable", "member", id, "raft_addr", s.Address)
		}
		r.outages[id] = down
		if n.cfg.DeadAfter == 0 || silent < n.cfg.DeadAfter || s.Suffrage == raft.Voter && voters <= n.cfg.VotersMin {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
		err := n.remove(ctx, id)
		cancel()
		if err != nil {
			n.log.Warn("failed to remove a dead node", "member", id, "err", err)
			r.outages[id] = outage{now, down.logged}
			return
		}
		delete(r.outages, id)
		n.log.Warn("removed a node that was unreachable for too long", "member", id, "silent", silent.Round(time.Second))
		return
	}
}
