package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/logclock"
)

// SystemClock is the machine's clock. DEBUG CLOCK-OFFSET shifts its wall reading, as a faulty time server would. The
// monotonic reading is unchanged, so timeouts and leases are not affected.
type SystemClock struct{ offset atomic.Int64 } // nanoseconds

// Now implements Clock.
func (c *SystemClock) Now() time.Time {
	now := time.Now()
	if d := time.Duration(c.offset.Load()); d != 0 {
		return shiftWall(now, d)
	}
	return now
}

// clockOffsetMax keeps the wall clock within the range of a time.Time with a monotonic reading, 1885 to 2157.
const clockOffsetMax = 50 * 365 * 24 * time.Hour

var errNoShift = errors.New("this build's package time does not let the wall clock be shifted alone")

// SetOffset sets the difference between the wall clock and the system's.
func (c *SystemClock) SetOffset(d time.Duration) error {
	if d.Abs() > clockOffsetMax {
		return fmt.Errorf("the offset is more than %d days", int64(clockOffsetMax/(24*time.Hour)))
	}
	now := time.Now()
	if s := shiftWall(now, d); s.Sub(now) != 0 || s.UnixNano()-now.UnixNano() != int64(d) {
		return errNoShift
	}
	c.offset.Store(int64(d))
	return nil
}

// wallEpoch is the origin of the wall seconds in a time.Time with a monotonic reading.
var wallEpoch = time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// shiftWall moves only the wall reading of t; Add would move the monotonic one too. It relies on the first word of a
// time.Time holding a flag bit, 33 bits of seconds and 30 bits of nanoseconds. SetOffset verifies that layout.
func shiftWall(t time.Time, d time.Duration) time.Time {
	wall, out := t.Round(0).Add(d), t
	*(*uint64)(unsafe.Pointer(&out)) = 1<<63 | uint64(wall.Unix()-wallEpoch)<<30 | uint64(wall.Nanosecond())
	return out
}

const (
	// clockProbeAge is the age at which a voter's clock sample is refreshed. Reads and the leader's reconciler probe
	// more often anyway.
	clockProbeAge = time.Second
	// clockAgeMax is the age at which a sample is ignored. The stricter clockStartupAgeMax applies until a majority has
	// agreed once. That first agreement is adopted immediately, so a clock that was wrong a moment ago must not form a
	// majority with one that is wrong now.
	clockAgeMax        = 5 * time.Second
	clockStartupAgeMax = 3 * logclock.Period / 2
	// clockLogPeriod limits how often a wrong clock is logged.
	clockLogPeriod = time.Minute
)

// Time returns the log time on the leader, and the time of a majority of the voters elsewhere.
func (n *Node) Time() time.Time {
	elapsed := n.cfg.Clock.Elapsed()
	if n.Leading() {
		return n.clock.Stamp(elapsed)
	}
	return n.clock.Time(elapsed)
}

// termStartStamp returns the timestamp for a term's first entry. The local clock alone must not enter the log, so log
// time stays where it is until a majority has been sampled.
func (n *Node) termStartStamp() int64 {
	if _, heard := n.clock.Majority(); !heard {
		return n.machine.Now()
	}
	return n.LogTime()
}

// LogTime returns Time in Unix milliseconds. Linearizable reads compare expiry times with it.
func (n *Node) LogTime() int64 { return n.Time().UnixMilli() }

// ownClock samples the local wall clock.
func (n *Node) ownClock() logclock.Range {
	zero := n.cfg.Clock.Now().Round(0).Add(-n.cfg.Clock.Elapsed()) // Round strips the monotonic reading
	return logclock.Range{Earliest: zero, Latest: zero}
}

// peerClock derives a clock sample from a probe that was sent at elapsed time began and has just returned.
func (n *Node) peerClock(p probeResponse, began time.Duration) logclock.Range {
	wall := time.UnixMilli(p.wallMillis)
	return logclock.Range{Earliest: wall.Add(-n.cfg.Clock.Elapsed()), Latest: wall.Add(time.Millisecond - began)}
}

// voterClocks returns the recent clock samples of the voters, and whether any should be refreshed.
func (n *Node) voterClocks(servers []raft.Server) (clocks map[string]logclock.Range, stale bool) {
	clocks = make(map[string]logclock.Range, len(servers))
	now, ageMax := n.cfg.Clock.Now(), clockAgeMax
	if !n.clock.Synced() {
		ageMax = clockStartupAgeMax
	}
	for _, s := range servers {
		id := string(s.ID)
		switch seen, ok := n.peers.get(id); {
		case s.Suffrage != raft.Voter:
		case id == n.cfg.NodeID:
			clocks[id] = n.ownClock()
		default:
			age := now.Sub(seen.at)
			stale = stale || !ok || age > clockProbeAge
			if ok && age <= ageMax {
				clocks[id] = seen.clock
			}
		}
	}
	return clocks, stale
}

// readClocks feeds the current samples to the log clock.
func (n *Node) readClocks(servers []raft.Server) (clocks map[string]logclock.Range, stale bool) {
	clocks, stale = n.voterClocks(servers)
	if len(clocks) > 0 {
		// A node that catches up passes through old configurations, the first of which has one voter.
		n.clock.SetProvisional(countVoters(servers) == 1 && n.raft.State() != raft.Leader)
		n.clock.Observe(slices.Collect(maps.Values(clocks)), countVoters(servers), time.UnixMilli(n.machine.Now()), n.cfg.Clock.Elapsed())
	}
	return clocks, stale
}

// syncClock probes the other nodes and, since this process may have started with a wrong clock, waits until a majority
// has agreed on the time at least once. It gives up after Profile.Suspicion; later samples correct the time.
func (n *Node) syncClock(l *leaderTerm) {
	servers := n.configuration().Servers
	answered := make(chan struct{}, len(servers))
	n.probeEach(servers, func() { answered <- struct{}{} })
	limit := time.NewTimer(n.cfg.Profile.Suspicion)
	defer limit.Stop()
	for n.readClocks(servers); !n.clock.Synced(); n.readClocks(servers) {
		select {
		case <-answered:
		case <-limit.C:
			return
		case <-l.done:
			return
		case <-n.closing:
			return
		}
	}
}

// clockMonitor samples the voters' clocks and warns about wrong ones. It belongs to one goroutine.
type clockMonitor struct {
	n        *Node
	probedAt time.Time
	warnedAt map[string]time.Time // when each warning was last logged
}

func (w *clockMonitor) check() {
	n := w.n
	servers := n.configuration().Servers
	clocks, stale := n.readClocks(servers)
	if now := n.cfg.Clock.Now(); stale && now.Sub(w.probedAt) >= clockProbeAge {
		w.probedAt = now
		n.probePeers(servers)
	}
	agreed, ok := n.clock.Majority()
	if !ok {
		return
	}
	leading := n.Leading()
	for id, c := range clocks {
		if leading || id == n.cfg.NodeID {
			w.warn(id, agreed.Offset(c.Earliest), "a node's clock disagrees with the majority of voters", "member", id)
		}
	}
	if leading {
		w.warn("", agreed.Spread(), "no majority of voters agrees on the time")
		w.warn("log", n.LogTimeAhead(), "log time differs from the wall clocks; keys expire by log time")
	}
}

// warn logs an offset that exceeds the tolerance, at most once per clockLogPeriod for each subject.
func (w *clockMonitor) warn(what string, off time.Duration, text string, args ...any) {
	now := w.n.cfg.Clock.Now()
	if last, ok := w.warnedAt[what]; off.Abs() <= logclock.Tolerance || ok && now.Sub(last) < clockLogPeriod {
		return
	}
	w.warnedAt[what] = now
	w.n.log.Warn(text, append(args, "ahead", off.Round(time.Millisecond))...)
}

// LogTimeAhead returns how far log time is ahead of the majority's clocks. It can be negative only on the leader,
// because followers know log time only as of the last entry.
func (n *Node) LogTimeAhead() time.Duration {
	if n.Leading() {
		return n.timeAhead(n.Time())
	}
	return max(0, n.timeAhead(time.UnixMilli(n.machine.Now())))
}

// timeAhead returns how far t is ahead of the majority's clocks.
func (n *Node) timeAhead(t time.Time) time.Duration {
	agreed, ok := n.clock.Majority()
	if !ok {
		return 0
	}
	return agreed.Offset(t.Add(-n.cfg.Clock.Elapsed()))
}

// ClockSkew is the largest difference between this node's wall clock and that of another voter.
func (n *Node) ClockSkew() time.Duration {
	own, worst := n.ownClock(), time.Duration(0)
	clocks, _ := n.voterClocks(n.configuration().Servers)
	for _, c := range clocks {
		worst = max(worst, c.Offset(own.Earliest).Abs())
	}
	return worst
}
