package generation

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that a Tracker watches for.
type Host interface {
	// ConfirmQuorum has a quorum confirm the leader of the node's own cluster.
	ConfirmQuorum(ctx context.Context) error
	// NoteConflict tells operators that two clusters serve.
	NoteConflict(text string)
	// Fail stops the node.
	Fail(err error)
}

// Config configures a Tracker.
type Config struct {
	Profile api.Profile
	// Resumed is set if the node had state when it started.
	Resumed bool
	// NotSuccessor and the optional SaveNotSuccessor are those of cluster.Config.
	NotSuccessor     string
	SaveNotSuccessor func(id string) error

	Life   *lifecycle.Group
	Clock  api.Clock
	Logger *slog.Logger
}

// Tracker follows the generations that a node meets in handshakes. Its methods are safe for concurrent use, and do not
// block.
type Tracker struct {
	cfg  Config
	host Host

	successorSeenAt   atomic.Int64            // the last contact with a later generation, by Clock.Elapsed
	notSuccessor      atomic.Pointer[string]  // see Config.NotSuccessor
	newestClusterSeen atomic.Pointer[string]  // see Observe
	rival             atomic.Pointer[contact] // the last one with another generation
}

// contact is a handshake with a node of another cluster, timed by Clock.Elapsed.
type contact struct {
	clusterID string
	at        time.Duration
}

// rivalGoneAfter is several times the longest pause between two calls of a node that looks for its peers.
const rivalGoneAfter = 10 * time.Second

// Rival returns the ID of another generation whose nodes are seen to run, or "".
func (t *Tracker) Rival() string {
	if c := t.rival.Load(); c != nil && t.cfg.Clock.Elapsed()-c.at < rivalGoneAfter {
		return c.clusterID
	}
	return ""
}

// NewTracker returns a tracker that has met no peer yet.
func NewTracker(cfg Config, host Host) *Tracker {
	t := &Tracker{cfg: cfg, host: host}
	t.notSuccessor.Store(&cfg.NotSuccessor)
	return t
}

// SupersededError stops a node whose cluster was recovered without it.
type SupersededError struct {
	By string // the ID of the recovered cluster
}

// Error explains how to rejoin.
func (e *SupersededError) Error() string {
	return "this node's data is outdated, because its cluster was recovered without it, as " + e.By +
		": start it with --rejoin, which sets the data aside and copies the cluster's; docs/operate/DISASTER.md explains how " +
		"to inspect it first"
}

// Observe records the newest generation among the peers of a node that does not know its own cluster yet.
func (t *Tracker) Observe(id string) {
	if old := t.newestClusterSeen.Load(); id != "" && (old == nil || Supersedes(id, *old)) {
		t.newestClusterSeen.Store(&id)
	}
}

// Superseded reports whether a cluster ID from the log is known to be replaced later. A new node may replay a recovered
// cluster's log from the beginning.
func (t *Tracker) Superseded(id string) bool {
	seen := t.newestClusterSeen.Load()
	return seen != nil && Supersedes(*seen, id)
}

// MayBeReplaced reports whether later entries may replace a cluster ID from the log. A node that began empty has met
// the leader that sent it. One that has resumed may have it from a snapshot, and meet that leader only later.
func (t *Tracker) MayBeReplaced(id string) bool { return t.cfg.Resumed || t.Superseded(id) }

// Reject returns the error for a peer of another cluster or generation.
func (t *Tracker) Reject(peer transport.Identity, own string) error {
	if generationOf(own).origin == generationOf(peer.ClusterID).origin {
		t.rival.Store(&contact{peer.ClusterID, t.cfg.Clock.Elapsed()})
	}
	switch {
	case Supersedes(own, peer.ClusterID):
		return fmt.Errorf("the data of node %s predate the recovery of this cluster: start it with --rejoin",
			peer.NodeID)
	case Supersedes(peer.ClusterID, own):
		t.handleSuccessor(peer)
		return fmt.Errorf("node %s belongs to a later generation of this cluster", peer.NodeID)
	}
	return fmt.Errorf("node %s belongs to cluster %s, this is cluster %s", peer.NodeID, peer.ClusterID, own)
}

// handleSuccessor is called on each contact with a later generation. It runs during a handshake, so it must not block.
func (t *Tracker) handleSuccessor(peer transport.Identity) {
	if *t.notSuccessor.Load() == peer.ClusterID {
		t.noteConflict(peer)
	}
	now, last := int64(t.cfg.Clock.Elapsed()), t.successorSeenAt.Load()
	checkedLately := last != 0 && now-last < int64(successorCheckPeriod)
	if checkedLately || !t.successorSeenAt.CompareAndSwap(last, now) {
		return
	}
	t.cfg.Life.Go(func() { t.stopIfSuperseded(peer) })
}

// Judge decides what becomes of a node that has met a later generation of its cluster, whether its Raft runs or not. It
// returns a *SupersededError if the node must stop.
//
// Clocks and logs cannot decide that, since a lost member may have been ahead of the survivor. But if the node's
// cluster has a leader, or has had one beside this successor, it may have acknowledged writes, and only an operator may
// end it. notSuccessor is that of Config. hasLeader may wait, and is called only if it matters.
func Judge(successor, notSuccessor string, hasLeader func() bool) error {
	if successor == notSuccessor || hasLeader() {
		return nil
	}
	return &SupersededError{By: successor}
}

// stopIfSuperseded acts on the verdict of Judge. That the cluster has gone on is persisted, because at the next contact
// all of its nodes may have just restarted.
func (t *Tracker) stopIfSuperseded(peer transport.Identity) {
	if err := Judge(peer.ClusterID, *t.notSuccessor.Load(), t.awaitQuorum); err != nil {
		if !lifecycle.IsClosed(t.cfg.Life.Closing()) {
			t.host.Fail(err)
		}
		return
	}
	isNews := *t.notSuccessor.Swap(&peer.ClusterID) != peer.ClusterID
	if isNews && t.cfg.SaveNotSuccessor != nil {
		if err := t.cfg.SaveNotSuccessor(peer.ClusterID); err != nil {
			t.cfg.Logger.Warn("failed to record that the recovered cluster does not supersede this one", "err", err)
		}
	}
	t.noteConflict(peer)
}

func (t *Tracker) noteConflict(peer transport.Identity) {
	t.host.NoteConflict(fmt.Sprintf("node %s was recovered into a cluster of its own, %s, while this one went on; stop that "+
		"cluster, or end this one with redoubt cluster abandon", peer.NodeID, peer.ClusterID))
}

// successorTimeout is the minimum time that a cluster gets to elect a leader before it counts as lost.
const successorTimeout = 5 * time.Second

const (
	// successorCheckPeriod limits how often a later generation is acted on, because it keeps dialing.
	successorCheckPeriod = 10 * time.Second
	quorumRetry          = 200 * time.Millisecond
)

// awaitQuorum reports whether a quorum confirms a leader of this cluster in time.
func (t *Tracker) awaitQuorum() bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(successorTimeout, 5*t.cfg.Profile.Election))
	defer cancel()
	for {
		if t.host.ConfirmQuorum(ctx) == nil {
			return true
		}
		if !t.cfg.Life.Sleep(ctx, quorumRetry) {
			return false
		}
	}
}
