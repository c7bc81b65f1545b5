package election

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// failureDetector distinguishes a dead leader from a slow one and starts an election at once. Raft only has a timeout,
// and one short enough for a fast failover would depose a busy leader. A follower therefore checks the leader's host:
//
//   - When the leader's last connection closes, or it has been silent for Profile.Suspicion, the follower tests
//     whether anything listens at its address (Host.CheckListening).
//   - If nothing does, or the host does not respond, the leader is dead or partitioned away.
//   - Otherwise the process is busy or hung, and gets a grace period to recover. That time is counted in checks
//     performed, because it may be the local process that was stalled.
//
// Once the leader is gone, the follower runs a pre-vote and makes Raft campaign if it would win. Followers take turns
// to avoid split votes. Raft's own timeouts remain as a fallback (docs/adr/0038).
type failureDetector struct {
	cfg         *Config
	host        Host
	promise     *promise
	brake       *Brake
	start       time.Time
	wake        chan struct{}
	lastContact atomic.Int64 // the leader's last message, relative to start
	// closedBy is the ID of the leader if its last connection has closed and it has been silent since.
	closedBy atomic.Pointer[string]
	// gone is the leader that is known to be gone.
	gone atomic.Pointer[raftview.Leadership]
	// yieldUntil is the time, relative to start, until which this node defers to another candidate.
	yieldUntil atomic.Int64

	// The remaining fields belong to run.
	watched   raftview.Leadership
	since     time.Time                      // when watched was first seen, or found to be gone
	hungFor   time.Duration                  // how long its host has responded while it was silent
	preVoting map[raft.ServerID]*atomic.Bool // set while a pre-vote to that server is in flight
}

// Election delays, as divisors of Profile.Suspicion.
const (
	rankDivisor  = 4 // the head start of each voter over the next
	retryDivisor = 8 // between checks, and between pre-votes
)

// recordContact clears any suspicion if id is the leader.
func (d *failureDetector) recordContact(id string) {
	if id == "" {
		return
	}
	if _, leader := d.cfg.Raft.LeaderWithID(); string(leader) != id {
		return
	}
	d.lastContact.Store(int64(time.Since(d.start)))
	if d.closedBy.Load() != nil {
		d.closedBy.Store(nil)
	}
	if d.gone.Load() != nil {
		d.gone.Store(nil)
	}
}

// disconnected is called when the last inbound connection from a node closes.
func (d *failureDetector) disconnected(id string) {
	if _, leader := d.cfg.Raft.LeaderWithID(); string(leader) == id {
		d.closedBy.Store(&id)
		lifecycle.TrySignal(d.wake)
	}
}

// leaderGone reports whether Raft's current leader has been found dead.
func (d *failureDetector) leaderGone() bool {
	gone := d.gone.Load()
	return gone != nil && *gone == d.cfg.Raft.Leadership()
}

func (d *failureDetector) run() {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-d.wake:
		case <-again.C:
		case <-d.cfg.Stopping:
			return
		}
		again.Reset(d.check())
	}
}

// check runs one step of the detector and returns the delay until the next.
func (d *failureDetector) check() time.Duration {
	limit := d.cfg.Profile.Suspicion
	if now := d.cfg.Raft.Leadership(); now != d.watched {
		d.watched, d.since, d.hungFor = now, time.Now(), 0
		d.lastContact.Store(int64(time.Since(d.start)))
	}
	if d.cfg.Raft.State() != raft.Follower || !d.isVoter() {
		return tick.Until(limit * 4 / 5) // An idle leader wakes at these times anyway.
	}
	if d.watched.ID == "" {
		// Give a leader that this node does not know yet time to make contact, and a candidate that it has just voted
		// for time to win.
		wait := max(time.Until(d.since.Add(limit)), time.Until(d.cfg.Raft.LastContact().Add(2*limit)))
		if wait > 0 {
			return wait
		}
		return d.maybeCampaign(d.since.Add(limit))
	}
	if !d.leaderGone() {
		if again, gone := d.checkLeader(); !gone {
			return again
		}
	}
	return d.maybeCampaign(d.since)
}

// checkLeader reports whether the leader is gone and, if not, when to check again.
func (d *failureDetector) checkLeader() (again time.Duration, gone bool) {
	limit := d.cfg.Profile.Suspicion
	closedBy := d.closedBy.Load()
	silence := time.Since(d.start) - time.Duration(d.lastContact.Load())
	disconnected := closedBy != nil && *closedBy == string(d.watched.ID)
	if !disconnected && silence < limit {
		d.hungFor = 0
		return limit - silence, false
	}
	contact := d.lastContact.Load()
	leader, known := d.cfg.RPC.Leader()
	if !known {
		return limit / retryDivisor, false
	}
	grace, began := d.gracePeriod(), time.Now()
	err := d.host.CheckListening(leader.Addr, min(limit, grace))
	switch {
	case d.lastContact.Load() != contact || d.cfg.Raft.Leadership() != d.watched:
		return 0, false
	case err == nil:
		pause := limit / retryDivisor
		d.hungFor += pause + min(time.Since(began), pause) // A check takes a round trip, which is long between sites.
		if d.hungFor < grace {
			return pause, false
		}
		err = fmt.Errorf("its host is up, but it has been silent for %s", silence.Round(time.Millisecond))
	}
	d.cfg.Logger.Warn("the leader is gone", "leader", d.watched.ID, "term", d.watched.Term, "reason", err)
	lost := d.watched
	d.gone.Store(&lost)
	d.since = time.Now()
	return 0, true
}

// silenceDefault is how long a leader may be silent in all, unless the write timeout is long. It leaves a second for
// the election and a commit before a write at the standalone port times out.
const silenceDefault = 1500 * time.Millisecond

// gracePeriod returns how long a leader that is under suspicion may stay silent. An operator who lets writes wait for
// longer expects stalls, so the leader then gets half of that time too.
//
// The verdict must come before Raft's own timeout. Otherwise Raft asks for pre-votes while the others still trust the
// leader, and after their refusal it waits for a whole election timeout, even if no other node can win.
func (d *failureDetector) gracePeriod() time.Duration {
	p := d.cfg.Profile
	silence := max(silenceDefault, d.cfg.WriteTimeout()/2)
	silence = min(silence, p.Heartbeat-p.Suspicion/rankDivisor)
	return max(silence-p.Suspicion, p.Suspicion/2)
}

// yield postpones this node's campaign because another candidate is about to win.
func (d *failureDetector) yield() {
	d.yieldUntil.Store(int64(time.Since(d.start) + d.cfg.Profile.Suspicion/2))
}

// isVoter reports whether this node may take part in elections.
func (d *failureDetector) isVoter() bool {
	if !d.host.Active() || d.brake.isOn() {
		return false
	}
	s, ok := d.cfg.Raft.Server(d.cfg.ID)
	return ok && s.Suffrage == raft.Voter
}

// maybeCampaign starts an election if this node's turn has come and it wins a pre-vote. The first voter's turn begins
// at from. It returns the delay until the next check.
func (d *failureDetector) maybeCampaign(from time.Time) time.Duration {
	limit := d.cfg.Profile.Suspicion
	for _, wait := range []time.Duration{
		time.Until(from.Add(time.Duration(d.rank())*limit/rankDivisor + d.host.CampaignDelay())),
		d.promise.remaining(),
		time.Duration(d.yieldUntil.Load()) - time.Since(d.start),
	} {
		if wait > 0 {
			return wait
		}
	}
	if !d.preVote() || time.Duration(d.yieldUntil.Load()) > time.Since(d.start) {
		return limit / retryDivisor
	}
	d.host.Campaign(func() bool { return d.cfg.Raft.State() == raft.Follower && d.cfg.Raft.Leadership() == d.watched })
	return limit
}

// rank counts the voters that may campaign before this node. They are ordered by Host.LeaderRank, then by ID.
func (d *failureDetector) rank() (count int) {
	own, ownRank := d.cfg.ID, d.host.LeaderRank(d.cfg.ID)
	for _, s := range d.cfg.Raft.Servers() {
		id := string(s.ID)
		if s.Suffrage != raft.Voter || id == own || s.ID == d.watched.ID {
			continue
		}
		if cmp.Or(cmp.Compare(d.host.LeaderRank(id), ownRank), cmp.Compare(id, own)) < 0 {
			count++
		}
	}
	return count
}

// preVote asks the other voters whether they would elect this node.
func (d *failureDetector) preVote() bool {
	index, term := d.cfg.Raft.LastEntry()
	req := &raft.RequestPreVoteRequest{
		RPCHeader: d.cfg.Header(), Term: d.watched.Term + 1, LastLogIndex: index, LastLogTerm: term,
	}
	servers := d.cfg.Raft.Servers()
	granted, asked := 1, 0
	answers := make(chan bool, len(servers))
	for _, s := range servers {
		if s.Suffrage != raft.Voter || string(s.ID) == d.cfg.ID || s.ID == d.watched.ID {
			continue
		}
		inflight := d.preVoting[s.ID]
		if inflight == nil {
			inflight = new(atomic.Bool)
			d.preVoting[s.ID] = inflight
		}
		if inflight.Swap(true) {
			continue // an RPC to an unreachable node lasts until its timeout
		}
		asked++
		d.cfg.Life.Go(func() {
			defer inflight.Store(false)
			var resp raft.RequestPreVoteResponse
			err := d.host.RequestPreVote(s.ID, s.Address, req, &resp)
			answers <- err == nil && resp.Granted
		})
	}
	limit := time.NewTimer(d.cfg.Profile.Suspicion)
	defer limit.Stop()
	for need := api.CountVoters(servers)/2 + 1; granted < need; asked-- {
		if asked == 0 {
			return false
		}
		select {
		case yes := <-answers:
			if yes {
				granted++
			}
		case <-limit.C:
			return false
		case <-d.cfg.Stopping:
			return false
		}
	}
	return true
}
