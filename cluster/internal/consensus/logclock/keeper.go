package logclock

import (
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

const (
	// probeAge is the age at which a voter's clock sample is refreshed. Reads and the leader's reconciler probe
	// more often anyway.
	probeAge = time.Second
	// sampleAgeMax is the age at which a sample is ignored. The stricter startupAgeMax applies until a majority has
	// agreed once. That first agreement is adopted immediately, so a clock that was wrong a moment ago must not form a
	// majority with one that is wrong now.
	sampleAgeMax  = 5 * time.Second
	startupAgeMax = 3 * Period / 2
	// warnPeriod limits how often a wrong clock is logged.
	warnPeriod = time.Minute
)

// Host is the node whose time a Keeper keeps. Any goroutine may call it.
type Host interface {
	// Leading reports whether the node serves as the leader. Elected is true earlier, once it has won the election.
	Leading() bool
	Elected() bool
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
}

// Peers supplies the samples of other nodes' clocks.
type Peers interface {
	// Sample returns a node's newest sample, and when it was taken.
	Sample(id string) (r Range, at time.Time, ok bool)
	// ProbeEach samples the other servers in the background, and calls done once for each response or failure.
	ProbeEach(servers []raft.Server, done func())
}

// Config configures a Keeper. All fields are required.
type Config struct {
	Host   Host
	Peers  Peers
	Self   string // the node's ID
	Clock  api.Clock
	Logged func() int64 // the newest timestamp in the log, in Unix milliseconds
	Group  *lifecycle.Group
	Log    *slog.Logger
}

// Keeper feeds a Clock with the voters' clocks, and warns about wrong ones. It is safe for concurrent use.
type Keeper struct {
	cfg         Config
	clock       *Clock
	estimate    Estimate
	corrections atomic.Uint32 // see Corrections

	// The remaining fields belong to Run.
	probedAt time.Time
	warnedAt map[string]time.Time // when each warning was last logged
}

// NewKeeper returns a Keeper that starts from the local wall clock.
func NewKeeper(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, warnedAt: make(map[string]time.Time)}
	k.clock = New(k.ownClock().Earliest)
	return k
}

// BeginTerm makes timestamps continue from the newest one in the log.
func (k *Keeper) BeginTerm() {
	k.clock.BeginTerm(time.UnixMilli(k.cfg.Logged()), k.cfg.Clock.Elapsed())
}

// Majority is Clock.Majority.
func (k *Keeper) Majority() (agreed Range, ok bool) { return k.clock.Majority() }

// Upcoming returns Time in Unix milliseconds, or the time of the voters' clocks if they were set ahead and the log has
// yet to follow them.
func (k *Keeper) Upcoming() int64 {
	now := k.Time().UnixMilli()
	if clocks, ok := k.clock.Majority(); ok {
		return max(now, clocks.Earliest.Add(k.cfg.Clock.Elapsed()).UnixMilli())
	}
	return now
}

// Time returns the log time on the leader, and the time of a majority of the voters elsewhere.
func (k *Keeper) Time() time.Time {
	elapsed := k.cfg.Clock.Elapsed()
	if k.cfg.Host.Leading() {
		return k.clock.Stamp(elapsed)
	}
	return k.clock.Time(elapsed)
}

// Applied must be called whenever the node has applied entries or loaded a snapshot, and before reads are told so.
// corrections is how often log time has been corrected up to there.
func (k *Keeper) Applied(corrections uint8) {
	logged, elapsed := k.cfg.Logged(), k.cfg.Clock.Elapsed()
	if corrections != k.Corrections() {
		k.clock.Corrected(time.UnixMilli(logged), elapsed, k.cfg.Host.Leading())
		k.estimate.Forget()
		defer k.corrections.Store(uint32(corrections))
	}
	k.estimate.Applied(logged, elapsed)
}

// Corrections returns how many corrections of log time the Keeper has followed. A time that is read after this call
// has followed at least that many.
func (k *Keeper) Corrections() uint8 { return uint8(k.corrections.Load()) }

// Target is Clock.Target.
func (k *Keeper) Target() (time.Time, error) { return k.clock.Target(k.cfg.Clock.Elapsed()) }

// Jumped is Clock.Jumped.
func (k *Keeper) Jumped() bool { return k.clock.Jumped() }

// Resync is Sync for a node that may have applied a correction since, and so forgotten what the clocks said.
func (k *Keeper) Resync(timeout time.Duration, cancel <-chan struct{}) {
	if k.Corrections() > 0 && !k.clock.Synced() {
		k.Sync(timeout, cancel)
	}
}

// Estimate returns what log time has probably become, in Unix milliseconds.
func (k *Keeper) Estimate() int64 {
	elapsed := k.cfg.Clock.Elapsed()
	return k.estimate.At(elapsed, k.clock.Time(elapsed))
}

// TermStartStamp returns the timestamp for a term's first entry. The local clock alone must not enter the log, so log
// time stays where it is until a majority has been sampled.
func (k *Keeper) TermStartStamp() int64 {
	if _, heard := k.clock.Majority(); !heard {
		return k.cfg.Logged()
	}
	return k.Time().UnixMilli()
}

// ownClock samples the local wall clock.
func (k *Keeper) ownClock() Range {
	zero := k.cfg.Clock.Now().Round(0).Add(-k.cfg.Clock.Elapsed()) // Round strips the monotonic reading
	return Range{Earliest: zero, Latest: zero}
}

// voterClocks returns the recent clock samples of the voters, and whether any should be refreshed.
func (k *Keeper) voterClocks(servers []raft.Server) (clocks map[string]Range, stale bool) {
	clocks = make(map[string]Range, len(servers))
	now, ageMax := k.cfg.Clock.Now(), sampleAgeMax
	if !k.clock.Synced() {
		ageMax = startupAgeMax
	}
	for _, s := range servers {
		id := string(s.ID)
		switch sample, at, ok := k.cfg.Peers.Sample(id); {
		case s.Suffrage != raft.Voter:
		case id == k.cfg.Self:
			clocks[id] = k.ownClock()
		default:
			age := now.Sub(at)
			stale = stale || !ok || age > probeAge
			if ok && age <= ageMax {
				clocks[id] = sample
			}
		}
	}
	return clocks, stale
}

// readClocks feeds the current samples to the log clock.
func (k *Keeper) readClocks(servers []raft.Server) (clocks map[string]Range, stale bool) {
	clocks, stale = k.voterClocks(servers)
	if len(clocks) > 0 {
		// A node that catches up passes through old configurations, the first of which has one voter.
		k.clock.SetProvisional(api.CountVoters(servers) == 1 && !k.cfg.Host.Elected())
		k.clock.Observe(slices.Collect(maps.Values(clocks)), api.CountVoters(servers),
			time.UnixMilli(k.cfg.Logged()), k.cfg.Clock.Elapsed())
	}
	return clocks, stale
}

// Sync probes the other nodes and, since this process may have started with a wrong clock, waits until a majority
// has agreed on the time at least once. It gives up after timeout or if cancel is closed; later samples correct the
// time.
func (k *Keeper) Sync(timeout time.Duration, cancel <-chan struct{}) {
	servers := k.cfg.Host.Servers()
	answered := make(chan struct{}, len(servers))
	k.cfg.Peers.ProbeEach(servers, func() { answered <- struct{}{} })
	limit := time.NewTimer(timeout)
	defer limit.Stop()
	for k.readClocks(servers); !k.clock.Synced(); k.readClocks(servers) {
		select {
		case <-answered:
		case <-limit.C:
			return
		case <-cancel:
			return
		case <-k.cfg.Group.Closing():
			return
		}
	}
}

// Run samples the voters' clocks until the node closes.
func (k *Keeper) Run() { k.cfg.Group.Every(func() time.Duration { return Period }, k.check) }

func (k *Keeper) check() {
	servers := k.cfg.Host.Servers()
	clocks, stale := k.readClocks(servers)
	if now := k.cfg.Clock.Now(); stale && now.Sub(k.probedAt) >= probeAge {
		k.probedAt = now
		k.cfg.Peers.ProbeEach(servers, func() {})
	}
	agreed, ok := k.clock.Majority()
	if !ok {
		return
	}
	leading := k.cfg.Host.Leading()
	for id, c := range clocks {
		if leading || id == k.cfg.Self {
			k.warn(id, agreed.Offset(c.Earliest), "a node's clock disagrees with the majority of voters", "member", id)
		}
	}
	if leading && k.Jumped() {
		k.warn("jump", -k.LogTimeAhead(), "this node's clock has jumped by more than a day, and log time does not follow it; "+
			"see "+finding.LogTimePage)
	} else if leading {
		k.warn("", agreed.Spread(), "no majority of voters agrees on the time")
		k.warn("log", k.LogTimeAhead(), "log time differs from the wall clocks; keys expire by log time")
	}
}

// warn logs an offset that exceeds the tolerance, at most once per warnPeriod for each subject.
func (k *Keeper) warn(what string, off time.Duration, text string, args ...any) {
	now := k.cfg.Clock.Now()
	if last, ok := k.warnedAt[what]; off.Abs() <= Tolerance || ok && now.Sub(last) < warnPeriod {
		return
	}
	k.warnedAt[what] = now
	k.cfg.Log.Warn(text, append(args, "ahead", off.Round(time.Millisecond))...)
}

// LogTimeAhead returns how far log time is ahead of the majority's clocks. It can be negative only on the leader,
// because followers know log time only as of the last entry.
func (k *Keeper) LogTimeAhead() time.Duration {
	if k.cfg.Host.Leading() {
		return k.Ahead(k.Time())
	}
	return max(0, k.Ahead(time.UnixMilli(k.cfg.Logged())))
}

// Ahead returns how far t is ahead of the majority's clocks.
func (k *Keeper) Ahead(t time.Time) time.Duration {
	agreed, ok := k.clock.Majority()
	if !ok {
		return 0
	}
	return agreed.Offset(t.Add(-k.cfg.Clock.Elapsed()))
}

// Skew is the largest difference between this node's wall clock and that of another voter.
func (k *Keeper) Skew() time.Duration {
	own, worst := k.ownClock(), time.Duration(0)
	clocks, _ := k.voterClocks(k.cfg.Host.Servers())
	for _, c := range clocks {
		worst = max(worst, c.Offset(own.Earliest).Abs())
	}
	return worst
}
