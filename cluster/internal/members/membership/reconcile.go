package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	reconcilePeriod = 200 * time.Millisecond
	// leaderlessTimeout is how long a node goes without a leader before it asks the others whether it is still a
	// member.
	leaderlessTimeout = 3 * time.Second
	// joinTimeout is how long a node whose join was interrupted waits for it to be retried.
	joinTimeout = 10 * time.Second
)

// reconciler is the state of Run's goroutine.
type reconciler struct {
	*Manager
	addr            string               // this node's Raft address, as the address book has it
	stamp           int64                // see addrbook.Entry.Stamp
	caughtUpAt      map[string]time.Time // when each non-voter caught up
	outages         map[string]outage    // see removeDeadServers
	hadLeader       bool                 // this process has known a leader
	leaderlessSince time.Time
	lastAnnounceAll time.Time
	loggedTriedAt   time.Time // see tryLoggedAddrs
	notMemberSince  time.Time // when a leader first denied this node's membership
	refusalLoggedAt time.Time // when a refusal was last logged
	// results receives the results of announcements, and inflight holds the addresses of pending ones.
	results  chan announceResult
	inflight map[string]bool
}

func (m *Manager) newReconciler() *reconciler {
	r := &reconciler{
		Manager: m, caughtUpAt: make(map[string]time.Time), outages: make(map[string]outage),
		results: make(chan announceResult, announcementsMax), inflight: make(map[string]bool),
	}
	r.syncOwnAddr()
	return r
}

// syncOwnAddr puts this node's Raft address into the address book, under a new stamp if it is a new one.
func (r *reconciler) syncOwnAddr() {
	if addr := r.Self().RaftAddr; addr != r.addr {
		r.addr = addr
		r.stamp = r.cfg.Book.SetSelf(r.cfg.Self.ID, addr, r.cfg.Clock.Now().UnixMilli())
	}
}

// Run keeps addresses current, promotes nodes that have caught up, moves leadership off drained nodes and
// detects this node's removal. It returns when the node closes.
func (m *Manager) Run() {
	r := m.newReconciler()
	for {
		r.syncOwnAddr()
		r.syncBook()
		if !m.removed.Load() {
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
		case addr := <-r.hints:
			r.announce(addr)
		case <-r.cfg.Life.Closing():
			return false
		}
	}
}

func (r *reconciler) step() {
	servers := r.cfg.Raft.Servers()
	if len(servers) == 0 {
		return // not in a cluster yet
	}
	if r.host.Leading() {
		r.host.TuneReplication(servers)
		r.cfg.Probes.Refresh(servers)
		r.leaderStep()
		r.tryLoggedAddrs(servers, r.cfg.Clock.Now())
		r.hadLeader, r.leaderlessSince = true, time.Time{}
		return
	}
	clear(r.caughtUpAt)
	clear(r.outages)
	now := r.cfg.Clock.Now()
	_, leader := r.cfg.Raft.LeaderWithID()
	if time.Since(r.cfg.Raft.LastContact()) > 2*r.cfg.Profile.Heartbeat && r.cfg.Raft.State() == raft.Follower {
		leader = "" // A Raft whose election.Brake is on never gives a leader up.
	}
	if r.removalHint.Swap(false) {
		if !r.announceToAll(servers) { // a response in flight may predate the removal
			r.removalHint.Store(true)
		}
		return
	}
	if leader != "" {
		r.hadLeader, r.leaderlessSince, r.notMemberSince = true, time.Time{}, time.Time{}
		if to, other := r.cfg.RPC.Leader(); other && !r.selfRecorded() { // a new leader records itself in leaderStep
			r.announce(to.Addr)
		}
		r.tryLoggedAddrs(servers, now)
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
	own, ok := r.cfg.State.Member(r.cfg.Self.ID)
	self := r.Self().At(r.cfg.State.Level())
	self.Drained, self.Standby = own.Drained, own.Standby
	return ok && own == self
}

// syncBook updates the address book from the member records, falling back to Raft's configuration.
func (r *reconciler) syncBook() {
	members := slices.DeleteFunc(r.cfg.State.Cluster().Members, func(rec fsm.Member) bool {
		return rec.ID == r.cfg.Self.ID && rec.Instance != r.cfg.Self.Instance // this node's former self
	})
	r.cfg.Book.SyncWithLog(r.cfg.Self.ID, members, r.cfg.State.Index())
	for _, s := range r.cfg.Raft.Servers() {
		r.cfg.Book.SetIfAbsent(string(s.ID), string(s.Address))
	}
}

// leaderStep does the leader's share of the reconciliation.
func (r *reconciler) leaderStep() {
	if !r.tryLock() {
		return // an operation is in progress
	}
	servers := r.cfg.Raft.Servers()
	err := r.repair(servers)
	if err == nil {
		r.removeDeadServers(servers)
	}
	r.Unlock()
	if err != nil {
		r.cfg.Logger.Debug("membership reconciliation failed", "err", err)
	}
	if own, ok := r.cfg.State.Member(r.cfg.Self.ID); ok && own.Drained && !r.cfg.Transfers.InProgress() {
		ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
		defer cancel()
		if err := r.host.TransferLeadership(ctx, ""); err != nil && !errors.Is(err, api.ErrNoSuchNode) {
			r.cfg.Logger.Warn("this node is drained, but the leadership transfer failed", "err", err)
		}
	}
}

func (r *reconciler) repair(servers []raft.Server) error {
	if !r.selfRecorded() {
		if err := r.recordMember(r.Self()); err != nil {
			return err
		}
	}
	if err := r.forgetRemoved(); err != nil {
		return err
	}
	if err := r.host.Maintain(servers); err != nil {
		return err
	}
	for _, listed := range servers {
		// The repair of one server may have changed another's address or vote, which must not be put back.
		s, _ := r.cfg.Raft.Server(string(listed.ID)) // One that is gone has no record, and is skipped.
		if err := r.repairServer(s); err != nil {    // one server's failure must not hold up the others
			r.cfg.Logger.Debug("membership reconciliation failed", "member", s.ID, "err", err)
		}
	}
	return nil
}

func (r *reconciler) repairServer(s raft.Server) error {
	rec, recorded := r.cfg.State.Member(string(s.ID))
	if !recorded {
		return nil
	}
	if rec.RaftAddr != string(s.Address) {
		ctx, cancel := context.WithTimeout(context.Background(), peerrpc.Timeout)
		defer cancel()
		if err := r.takeAddress(ctx, rec); err != nil {
			return err
		}
		if err := r.SetServer(s, true, rec); err != nil {
			return err
		}
		r.cfg.Logger.Info("a node moved", "member", rec.ID, "raft_addr", rec.RaftAddr)
	}
	if s.Suffrage != raft.Voter && !rec.Standby {
		return r.promoteWhenReady(s)
	}
	return nil
}

func (r *reconciler) promoteWhenReady(s raft.Server) error {
	id := string(s.ID)
	now := r.cfg.Clock.Now()
	if !r.caughtUp(id) {
		delete(r.caughtUpAt, id)
		return nil
	}
	since, ok := r.caughtUpAt[id]
	if !ok {
		r.caughtUpAt[id] = now
		return nil
	}
	if now.Sub(since) < r.cfg.PromoteAfter || r.mayBeReplaced(since) {
		return nil
	}
	delete(r.caughtUpAt, id)
	if err := r.demoteReplaced(); err != nil {
		return err
	}
	if err := r.giveVote(context.Background(), s); err != nil {
		return err
	}
	r.cfg.Logger.Info("a node has caught up and is a voter now", "member", id)
	return nil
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
// and skips drained nodes, which are under maintenance. It also skips a zone of standbys: they count towards no quorum,
// and a far site must catch up by itself however long its link was down. The caller holds the membership lock.
func (r *reconciler) removeDeadServers(servers []raft.Server) {
	now, voters := r.cfg.Clock.Now(), api.CountVoters(servers)
	for _, s := range servers {
		id := string(s.ID)
		rec, _ := r.cfg.State.Member(id)
		if id == r.cfg.Self.ID || rec.Drained || r.cfg.Probes.Alive(id) {
			if r.outages[id].logged {
				r.cfg.Logger.Info("a node is reachable again", "member", id)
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
			r.cfg.Logger.Warn("a node is unreachable", "member", id, "raft_addr", s.Address)
		}
		r.outages[id] = down
		dead := r.cfg.DeadAfter != 0 && silent >= r.cfg.DeadAfter
		voterNeeded := s.Suffrage == raft.Voter && voters <= r.cfg.VotersMin
		if !dead || voterNeeded || r.isStandbyZone(rec.Zone) {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
		err := r.remove(ctx, id)
		cancel()
		if err != nil {
			r.cfg.Logger.Warn("failed to remove a dead node", "member", id, "err", err)
			r.outages[id] = outage{now, down.logged}
			return
		}
		delete(r.outages, id)
		r.cfg.Logger.Warn("removed a node that was unreachable for too long", "member", id, "silent",
			silent.Round(time.Second))
		return
	}
}
