// Package history records the members' statistics and events over time, for the console.
//
// Each node's Recorder polls all members every few seconds and at each change of the leader, on the goroutine that
// calls Run. A dead member's history therefore survives on the others, and recording works without a leader or the log,
// which is when it matters most (docs/adr/0027).
package history

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/info"
)

const (
	period = info.HistoryPeriod
	// pollDelay lets the members end an interval before they are asked for it.
	pollDelay = 2 * tick.Idle
	// The record is saved every savePeriod while there are commands, and every idleSavePeriod otherwise. Events are
	// saved sooner, because a crash often follows them.
	savePeriod     = time.Minute
	idleSavePeriod = 30 * time.Minute
	// gapMin is the least pause between two polls of one process that the events tell of. A frozen process has such.
	gapMin = 6 * period
)

// Store keeps the record across restarts. It is called by one goroutine at a time.
type Store interface {
	LoadHistory(v any) error
	SaveHistory(v any) error
}

// Recorder keeps the record. Window may be called from any goroutine.
type Recorder struct {
	status func(context.Context) cluster.ClusterStatus
	leader func() (id, addr string)
	store  Store
	log    *slog.Logger

	mu     sync.Mutex // Only Run's goroutine writes record, so it may read it without the lock.
	record record
	// resumed is set from loading a record until the first poll.
	resumed bool
}

// record is the saved history. It holds no keys, values or commands.
type record struct {
	Points [len(windows)][]point `json:"points"` // oldest first
	Events []event               `json:"events"` // in the order in which they were noticed
	// Term is the last term seen to have a leader. Leaderless is set while there is none.
	Term       uint64            `json:"term"`
	Leaderless bool              `json:"leaderless"`
	Members    map[string]member `json:"members"`
	Cursors    map[string]cursor `json:"cursors,omitempty"`
	// Watched is the Unix time of the last poll. It is 0 in the record of an older release.
	Watched int64 `json:"watched_s,omitempty"`
}

// New returns a Recorder that continues the stored history. The server passes cluster.Node.ClusterDetail as status,
// and cluster.Node.Leader as leader, which is called often and must be cheap.
func New(
	status func(context.Context) cluster.ClusterStatus, leader func() (id, addr string), store Store, log *slog.Logger,
) *Recorder {
	r := &Recorder{status: status, leader: leader, store: store, log: log}
	if err := store.LoadHistory(&r.record); err != nil {
		log.Warn("failed to load the console's history; starting a new one", "err", err)
		r.record = record{}
	}
	r.resumed = r.record.Members != nil
	return r
}

// Run records until ctx ends and then saves the record.
func (r *Recorder) Run(ctx context.Context) {
	defer func() {
		// The requests to the others fail at once, but this node's own last seconds are there.
		r.addSamples(time.Now(), r.status(ctx))
		r.save()
	}()
	// The first second is left out, because a node that has just started knows no leader yet.
	saved, active := time.Now(), false
	var unsavedSince time.Time // is when the oldest event that is not saved was noticed
	watch := electionWatch{leader: r.leader}
	for running := tick.Sleep(ctx, time.Second); running; {
		now, st := time.Now(), r.status(ctx)
		if ctx.Err() != nil {
			return // Cancelled requests would make members look unreachable.
		}
		active = r.addSamples(now, st) || active
		if r.addEvents(now, st) && unsavedSince.IsZero() {
			unsavedSince = now
		}
		// An election needs the disk, so its events wait for its end, unless that is long in coming.
		eventsDue := !unsavedSince.IsZero() && (!r.record.Leaderless || now.Sub(unsavedSince) >= period)
		if since := time.Since(saved); eventsDue || since >= idleSavePeriod || active && since >= savePeriod {
			r.save()
			saved, active, unsavedSince = time.Now(), false, time.Time{}
		}
		running = watch.awaitPoll(ctx, st)
	}
}

// electionWatch brings polls forward around an election. At the usual pace, one that takes half a second would be
// recorded as a whole period without a leader.
type electionWatch struct {
	leader func() (id, addr string)
	// known is this node's own view of who leads, which last changed at the time changed.
	known   string
	changed time.Time
}

// awaitPoll waits for the next period, or until this node knows another leader than last shows at work. A leader may
// take long to begin, so the early polls end a period after the change. It returns false if ctx ends first.
func (w *electionWatch) awaitPoll(ctx context.Context, last cluster.ClusterStatus) bool {
	due := time.Now().Add(-pollDelay).Truncate(period).Add(period + pollDelay)
	shown, _ := last.Leader()
	for wait := time.Until(due); wait > 0; wait -= tick.Idle { // It counts, because the wall clock may jump.
		if !tick.Wait(ctx, tick.Idle) {
			return false
		}
		if id, _ := w.leader(); id != w.known {
			w.known, w.changed = id, time.Now()
		}
		recorded := w.known == last.LeaderID && (w.known == "" || shown.State == nodestate.Leader)
		if !recorded && time.Since(w.changed) < period {
			break
		}
	}
	return true
}

// addEvents adds the changes that a status shows to the record, and reports whether there are any.
func (r *Recorder) addEvents(now time.Time, st cluster.ClusterStatus) (found bool) {
	if len(st.Members) == 0 {
		return false // This node is not in a cluster.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	watched := r.record.lastWatched()
	events := r.record.changes(now, st)
	if !watched.IsZero() && (r.resumed || now.Sub(watched) >= gapMin) {
		events = afterGap(watched, now, st.NodeID, events)
	}
	r.resumed, r.record.Watched = false, now.Unix()
	r.record.Events = newest(append(r.record.Events, events...), eventsMax)
	maps.DeleteFunc(r.record.Cursors, func(id string, _ cursor) bool {
		_, stays := r.record.Members[id]
		return !stays
	})
	return len(events) > 0
}

// addSamples adds the figures of a status to the record, and reports whether they show commands.
func (r *Recorder) addSamples(now time.Time, st cluster.ClusterStatus) (active bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, w := range windows {
		r.record.Points[i] = w.until(r.record.Points[i], now)
	}
	for _, m := range st.Members {
		active = r.record.addMember(now, m) || active
	}
	return active
}

func (r *Recorder) save() {
	if err := r.store.SaveHistory(&r.record); err != nil {
		r.log.Debug("failed to save the console's history", "err", err) // a full or failing disk is reported elsewhere
	}
}

// Window returns as JSON all events, and the points of the shortest window that covers span, or else of the longest.
func (r *Recorder) Window(span time.Duration) ([]byte, error) {
	i := 0
	for i < len(windows)-1 && windows[i].span < span {
		i++
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return json.Marshal(map[string]any{
		"now_s": time.Now().Unix(), "step_s": windows[i].step.Seconds(),
		"points": r.record.Points[i], "events": r.record.Events,
	})
}

func newest[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }
