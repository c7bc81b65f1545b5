package disklatency

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskpeers"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// handOverPeriod is the time between two searches for a successor, and handOverBackoff that after a failed
	// transfer, which has held writes back.
	handOverPeriod  = 500 * time.Millisecond
	handOverBackoff = 5 * time.Second
	// trialTimeout is how long the followers have to store the entry that tries their disks.
	trialTimeout = time.Second
	// stallDefault is how long a leader's disk may stall, unless the write timeout is long. It leaves time for a
	// transfer before a write at the standalone port or the proxy times out.
	stallDefault = 1250 * time.Millisecond
	// slowCampaignFactor delays the campaign of a node with a slow disk, in multiples of Profile.Suspicion. That is
	// longer than all others need for their turns.
	slowCampaignFactor = 4
)

// Host is the node whose disk is watched.
type Host interface {
	// Term returns the period in which the node serves as the leader.
	Term() api.Term
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// AppendTrial submits an entry that changes nothing, and returns the lowest index that it can get.
	AppendTrial(timeout time.Duration) (index uint64)
	TransferLeadership(ctx context.Context, id string) error
}

// Config configures a Watcher. All fields are required.
type Config struct {
	Host      Host
	Peers     *diskpeers.Table
	Member    func(id string) (fsm.Member, bool) // a member's record in the log
	Self      string                             // the node's ID
	Suspicion time.Duration                      // api.Profile.Suspicion
	Group     *lifecycle.Group
	Log       *slog.Logger
}

// Watcher acts on a Meter. Every write waits for the leader's disk, so a leader whose disk is slow hands over if a
// majority of the voters has clearly better ones. It is safe for concurrent use.
type Watcher struct {
	Meter
	cfg         Config
	handingOver atomic.Bool // a leader is looking for a node with a faster disk
}

// NewWatcher returns a Watcher, whose Check must be called several times a second.
func NewWatcher(cfg Config) *Watcher { return &Watcher{cfg: cfg} }

// Check updates the verdict on this node's disk, and starts what follows from it. It never blocks. An operator who
// lets writes wait for longer expects stalls, so one may last for half of writeTimeout.
func (w *Watcher) Check(writeTimeout time.Duration) {
	w.pollStall(max(stallDefault, writeTimeout/2))
	changed := w.Poll()
	own := w.Report()
	switch {
	case changed && own.Slow:
		w.cfg.Log.Warn("this node's disk is slow; it avoids leading",
			"longest_write", own.Longest.Round(time.Millisecond))
	case changed:
		w.cfg.Log.Info("this node's disk is no longer slow")
	}
	unfit := own.Slow || w.Stalled()
	if term := w.cfg.Host.Term(); term.Serving() && unfit && w.handingOver.CompareAndSwap(false, true) {
		w.cfg.Group.Go(func() {
			defer w.handingOver.Store(false)
			lifecycle.Sleep(w.seekFasterLeader(term), term.Ended, w.cfg.Group.Closing())
		})
	}
}

// RunProbes lets the meter probe the disk until the node closes. probe makes a small synced write that changes nothing.
// Like Raft's own goroutines, it may hang there.
func (w *Watcher) RunProbes(probe func()) {
	w.cfg.Group.Every(func() time.Duration { return tick.Idle }, func() { w.ProbeIfIdle(probe) })
}

// seekFasterLeader transfers leadership if there is a successor, and returns how long to wait until the next attempt.
func (w *Watcher) seekFasterLeader(term api.Term) time.Duration {
	if w.findSuccessor(0) == "" {
		return handOverPeriod
	}
	// The followers may only look better because they have not yet tried to write what this node has.
	trial := w.cfg.Host.AppendTrial(trialTimeout)
	id := ""
	for waited := time.Duration(0); id == ""; waited += tick.Busy {
		if waited >= trialTimeout || !lifecycle.Sleep(tick.Busy, term.Ended, w.cfg.Group.Closing()) {
			return handOverPeriod
		}
		id = w.findSuccessor(trial)
	}
	w.cfg.Log.Warn("this node's disk is slow: transferring leadership to a node with a faster one", "to", id)
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	if err := w.cfg.Host.TransferLeadership(ctx, id); err != nil {
		w.cfg.Log.Warn("leadership transfer failed", "err", err)
	}
	return handOverBackoff
}

// findSuccessor polls the voters and returns the one with the best disk that may lead, or "". Those that have stored
// index and have clearly better disks must be a majority, or the successor would wait for a slow disk just the same.
func (w *Watcher) findSuccessor(index uint64) (id string) {
	w.cfg.Peers.Poll(w.cfg.Host.Servers())()
	servers := w.cfg.Host.Servers()
	better, best := 0, Report{}
	for s := range api.Others(servers, w.cfg.Self) {
		p, ok := w.cfg.Peers.Get(string(s.ID))
		latency := Report{Slow: p.Slow, Longest: p.Longest}
		if s.Suffrage != raft.Voter || !ok || p.LastIndex < index || !w.WorseThan(latency) {
			continue
		}
		better++
		m, _ := w.cfg.Member(string(s.ID))
		willing := !m.Drained && !m.Witness && !m.AvoidsLead
		if willing && !p.Low && p.MayLead && (id == "" || p.Longest < best.Longest) {
			id, best = string(s.ID), latency
		}
	}
	if better <= api.CountVoters(servers)/2 {
		return ""
	}
	return id
}

// CampaignDelay lets the nodes with good disks campaign first. A slow one still wins if no other can.
func (w *Watcher) CampaignDelay() time.Duration {
	if w.Report().Slow {
		return slowCampaignFactor * w.cfg.Suspicion
	}
	return 0
}
