// Package progress finds out whether a node is stuck (docs/adr/0062).
//
// There is one rule: a node is stuck if another member has applied more than it has, and it does not advance. To
// advance is to apply an entry, or to receive more of a large message or a snapshot. The member that has come furthest
// is therefore never stuck, whatever all of them suffer from, and one missing entry is enough on an idle cluster.
//
// The node asks the others once a second, because a leader that cannot send it entries does not tell it what it lacks
// either. It uses only calls that every build answers, and also keeps track of the others for the sake of those builds
// that do not watch themselves.
//
// The owner of a Watcher calls Run once. The other methods are safe for concurrent use, and wait neither for Raft, the
// disk nor the state machine.
package progress

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
)

const (
	period = time.Second
	// answerTimeout keeps a member that is down from delaying the next round.
	answerTimeout = 800 * time.Millisecond
	// firstPacketBytes of a message are no progress, because they also cross a link that drops large packets.
	firstPacketBytes = 9000
)

// Host is the node that is watched. No method may wait for Raft, the disk or the state machine.
type Host interface {
	// Applied returns the last index that the state machine has applied.
	Applied() uint64
	// Removed reports whether the node has left its cluster.
	Removed() bool
	// ReplacingData reports whether the state machine is loading new data in place of its old ones.
	ReplacingData() bool
	// ArrivingBytes returns how much has come of the leader's messages that the node has not answered yet.
	ArrivingBytes() int64
	// Obstacle returns what on this node keeps it from storing or applying entries, or "".
	Obstacle() string
}

// Config configures a Watcher. All fields are required.
type Config struct {
	Raft   *raftview.View
	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Logger *slog.Logger
	// MayBeCopy, unless it is nil, reports that a member is or may be a copy, which need not know of new entries.
	MayBeCopy func(id string) bool
}

// Watcher watches the progress of one node.
type Watcher struct {
	cfg  Config
	host Host
	// logged is set if the log says that the node is stuck, and lastRound is when a round last ended. They belong to Run.
	logged    bool
	lastRound time.Time

	mu       sync.Mutex
	own      standstill
	transfer transfer
	// latest reads the last snapshot that has begun to arrive, and next is that of loading.Transfer.
	latest *meter
	next   chan struct{}
	// advanced is when the node was last seen to advance, or when it started.
	advanced time.Time
	// arrived is the most of a message that has come since the node last applied something. Only more counts as
	// progress, because a message that never gets through is sent again and again.
	arrived int64
	peers   map[string]standstill // by name; only those that have answered in the last round
	// cause is set once another member has confirmed the own standstill.
	cause string
	// othersServe is set if a member that serves clients has confirmed it in the last round.
	othersServe bool
	// uninformed is set while the node does not advance, and gets no answer that says whether it should.
	uninformed bool
	// cutOff is the result of CutOffFor as of the last round.
	cutOff time.Duration
}

// standstill is how far a node has come, and since when it has stayed there while another member was further.
type standstill struct {
	applied uint64
	since   time.Time // zero while no member is further
}

// next returns the standstill after a round in which the node and the furthest member had applied these indexes.
func (s standstill) next(applied, furthest uint64, now time.Time) standstill {
	switch {
	case applied >= furthest:
		return standstill{applied: applied}
	case applied == s.applied && !s.since.IsZero():
		return s
	}
	return standstill{applied: applied, since: now}
}

// New returns a watcher that calls its host only from Run and the methods that report.
func New(cfg Config, host Host) *Watcher {
	return &Watcher{cfg: cfg, host: host, advanced: time.Now(), next: make(chan struct{})}
}

// Stall describes a node that does not advance.
type Stall struct {
	// For is how long it has lacked an entry that another member has applied. It is 0 if the node is not stalled.
	For   time.Duration
	Cause string
	// OthersServe is set if a member that serves clients answers, and is further.
	OthersServe bool
}

// Stall returns the node's own stall, however short. It is noticed within two rounds, and ends as soon as the node
// advances.
func (w *Watcher) Stall() Stall {
	applied := w.host.Applied()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cause == "" || applied != w.own.applied {
		return Stall{}
	}
	return Stall{For: time.Since(w.own.since), Cause: w.cause, OthersServe: w.othersServe}
}

// Informed reports whether Stall can be trusted. A link that loses a leader's entries may lose the answers to this
// node's questions too, and only the others can then tell that it is stuck.
func (w *Watcher) Informed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.uninformed
}

// StillFor returns how long the node has not advanced, whether or not there was anything to apply.
func (w *Watcher) StillFor() time.Duration {
	applied := w.host.Applied()
	w.mu.Lock()
	defer w.mu.Unlock()
	if applied != w.own.applied {
		return 0
	}
	return time.Since(w.advanced)
}

// PeerStall returns how long another member has been seen to stay behind, if it has still not got past an index. This
// node cannot see whether it receives a snapshot meanwhile.
func (w *Watcher) PeerStall(id string, applied uint64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.peers[id]
	if s.since.IsZero() || applied > s.applied {
		return 0
	}
	return time.Since(s.since)
}

// Run watches until the node closes.
func (w *Watcher) Run() {
	w.cfg.Life.Every(func() time.Duration { return period }, w.round)
}

func (w *Watcher) round() {
	var servers []raft.Server
	if !w.host.Removed() {
		servers = w.cfg.Raft.Servers()
	}
	probed := w.probe(servers)
	// Reading the own index last makes sure that whoever seems further was further at this moment.
	applied := w.host.Applied()
	if w.record(probed, applied) {
		w.confirm(servers, probed, applied)
	}
	w.recordContact(servers, probed, applied, time.Since(w.lastRound))
	w.lastRound = time.Now()
	w.logChange()
}

// probe returns the applied index of each other member that answers.
func (w *Watcher) probe(servers []raft.Server) map[string]uint64 {
	applied := make(map[string]uint64)
	for id, body := range w.askAll(servers, peerrpc.MethodProbe, probe.Request(0)) {
		if r, err := probe.Decode(body); err == nil {
			applied[id] = r.Applied
		}
	}
	return applied
}

// askAll calls the other servers at once, and returns the responses that come in time.
func (w *Watcher) askAll(servers []raft.Server, method byte, req []byte) map[string][]byte {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	responses := make(map[string][]byte)
	var mu sync.Mutex
	var calls sync.WaitGroup
	for s := range api.Others(servers, w.cfg.RPC.Self) {
		calls.Go(func() {
			if body, err := w.cfg.RPC.Call(ctx, w.cfg.RPC.Target(s), method, req); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[string(s.ID)] = body
			}
		})
	}
	calls.Wait()
	return responses
}

// record takes in the answers of a round. It reports whether this node has stood still since an earlier one.
func (w *Watcher) record(probed map[string]uint64, applied uint64) (still bool) {
	furthest := applied
	for _, index := range probed {
		furthest = max(furthest, index)
	}
	replacing := w.host.ReplacingData()
	var arriving int64
	if w.host.Obstacle() == "" { // Otherwise the message will be of no use.
		arriving = w.host.ArrivingBytes()
	}
	now := time.Now()

	w.mu.Lock()
	defer w.mu.Unlock()
	peers := make(map[string]standstill, len(probed))
	for id, index := range probed {
		peers[id] = w.peers[id].next(index, furthest, now)
	}
	w.peers = peers
	settling := applied == w.transfer.applied && now.Before(w.transfer.busyUntil)
	if applied != w.own.applied {
		w.arrived = 0
	}
	switch {
	case applied != w.own.applied || arriving > max(w.arrived, firstPacketBytes) || replacing || settling:
		w.advancedLocked()
	case applied >= furthest: // Otherwise confirm decides.
		w.uninformed = len(probed) == 0
	}
	w.arrived = max(w.arrived, arriving)
	if w.cause != "" { // The entries are still missing, even if no member that has them answers any more.
		return true
	}
	stoodStill := !w.own.since.IsZero()
	w.own = w.own.next(applied, furthest, now)
	return stoodStill && !w.own.since.IsZero()
}

func (w *Watcher) advancedLocked() {
	w.advanced = time.Now()
	w.own.since = time.Time{}
	w.cause = ""
	w.uninformed = false
	w.cutOff = 0
}

// logChange logs when the node gets stuck, and when it advances again.
func (w *Watcher) logChange() {
	stall := w.Stall()
	stuck := stall.For >= api.StuckAfter
	switch {
	case stuck == w.logged:
	case stuck:
		w.cfg.Logger.Error("this node is stuck: it does not apply what other members have applied", "cause", stall.Cause)
	default:
		w.cfg.Logger.Info("this node advances again")
	}
	w.logged = stuck
}
