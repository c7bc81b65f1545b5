package nodesim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/testkit/registers"
	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// world is the state of one scenario.
type world struct {
	root        string // holds the volumes
	volumesMade atomic.Int64
	began       time.Time
	random      *rand.Rand // for the scenario's goroutine
	board       *switchboard
	outside     *host          // where the operator and the clients are
	running     sync.WaitGroup // processes, clients and kills
	turn        chan struct{}  // held by stopTheWorld
	ctx         context.Context
	history     *registers.History
	shards      []*shard
	hasSnapshot bool
	archiveDir  string // is empty unless the nodes have an archive
	// undisturbed is set if the scenario has one move and no kill. Then the operator's commands must succeed.
	undisturbed bool
	pauseLength time.Duration
	// move names the move that is under way. way, if set, has the words of the advice that the operator prefers.
	move, way string
	// afterBeginning, if set, runs just before the first move.
	afterBeginning func()
	// proxied is nil unless the scenario has a proxy. Only the scenario's goroutine uses the field.
	proxied *proxied

	mu          sync.Mutex
	machines    []*machine
	shelf       []*volume // what the operator has taken out and not thrown away, apart from machine.unmounted
	ledger      ledger
	application application
	faults      []*fault
	steps       *steps // nil unless the last move is under way
	// needsPerson says why the cluster may not become healthy again by itself, or is empty.
	needsPerson string

	traceMu    sync.Mutex // may be taken under mu
	trace      []string
	violations []string
}

// shard is the machines that are meant to form one Raft cluster.
type shard struct {
	apart bool // as in machine
	// main are the machines of the voters at the beginning, and far those of the standbys.
	main, far []*machine
	// spare keeps away the clients that connect to its nodes themselves.
	spare bool
	// newest is the acknowledged write of the latest leader, and voters has that leader's instance of each voter.
	newest *write
	voters map[string]string
	// held has the keys that were seen on its volumes. In a cluster of shards, other shards may have taken their
	// writes.
	held keySet
	// excuse is nil unless the shard is beyond help, and excusedUntil is when that last ended.
	excuse       *excuse
	excusedUntil time.Time
	// catchesUpBy is when a node whose fault has ended must be up to date, or else be called unhealthy.
	catchesUpBy time.Time
}

func (s *shard) all() []*machine { return slices.Concat(s.main, s.far) }

func (w *world) must(err error) {
	if err != nil {
		panic(err) // Other goroutines than the test's get here too.
	}
}

// printsTrace shows the trace as it grows, so that a panic does not take it along.
var printsTrace = os.Getenv("REDOUBT_SIM_LOG") != ""

// ownPID is part of the error about a locked directory. Like the root, it differs between two runs of one seed.
var ownPID = fmt.Sprintf("(pid %d)", os.Getpid())

func (w *world) notef(format string, args ...any) {
	line := fmt.Sprintf("%8.3f ", time.Since(w.began).Seconds()) + fmt.Sprintf(format, args...)
	w.traceMu.Lock()
	defer w.traceMu.Unlock()
	w.trace = append(w.trace, line)
	replay.Notef("%s", strings.ReplaceAll(strings.ReplaceAll(line, w.root, ""), ownPID, ""))
	if printsTrace {
		_, _ = os.Stderr.WriteString(line + "\n")
	}
}

// violatef records the first violation of each kind, which the words before the colon name.
func (w *world) violatef(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	kind, _, _ := strings.Cut(text, ":")
	w.traceMu.Lock()
	isNew := !slices.ContainsFunc(w.violations, func(v string) bool { return strings.HasPrefix(v, kind) })
	if isNew {
		w.violations = append(w.violations, text)
	}
	w.traceMu.Unlock()
	if isNew {
		w.notef("VIOLATION: %s", text)
	}
}

// stopTheWorld runs f under mu while all other goroutines wait, so that no volume changes.
func (w *world) stopTheWorld(f func()) {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// addMachine adds a machine that is off, with an empty volume. settings are pairs of a name and a value.
func (w *world) addMachine(s *shard, settings ...string) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &machine{number: len(w.machines) + 1, shard: s, volume: w.newVolume(), apart: s.apart}
	m.settings = map[string]string{"node-id": m.String()}
	if m.apart {
		m.settings["masterauth"] = "shared"
	}
	if w.ledger.guard != nil {
		w.guardLocked(m)
	}
	if w.hasSnapshot {
		m.settings["trailing-logs"] = "4"
	}
	for pair := range slices.Chunk(settings, 2) {
		m.settings[pair[0]] = pair[1]
	}
	w.machines = append(w.machines, m)
	w.running.Go(func() { w.runClient(m) })
	w.running.Go(func() { w.runFollowerClient(m) })
	w.running.Go(func() { w.watchLink(m) })
	w.running.Go(func() { w.runWorker(m) })
	w.running.Go(func() { w.runListener(m) })
	return m
}

func (w *world) admin(m *machine) *clusterclient.Admin {
	return &clusterclient.Admin{Addr: m.respAddr(), Options: w.login().options(w.outside)}
}

const pollPeriod = 250 * time.Millisecond

// await reports whether holds becomes true in time.
func (w *world) await(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); time.Sleep(pollPeriod) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// leader returns the machine that took the shard's newest write, if it still leads, and otherwise nil.
func (w *world) leader(s *shard) *machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.leaderLocked()
}

func (s *shard) leaderLocked() *machine {
	if s.newest == nil {
		return nil
	}
	if n := s.newest.machine.nodeLocked(); n != nil && n.Leading() {
		return s.newest.machine
	}
	return nil
}

// healthy reports whether every shard takes writes and passes "redoubt cluster check", with a member on each machine
// that is on.
func (w *world) healthy() bool {
	for _, s := range w.shards {
		lead := w.leader(s)
		if lead == nil || len(w.outsiders(lead)) > 0 {
			return false
		}
		if _, err := (clusteradmin.Check{}).Run(w.ctx, w.admin(lead)); err != nil {
			return false
		}
	}
	return true
}

// isMember reports whether a machine's node is a member of the cluster that the node on another machine is in.
func (w *world) isMember(m, other *machine) bool {
	n, judge := w.nodeOf(m), w.nodeOf(other)
	if n == nil || judge == nil {
		return false
	}
	rec, _ := judge.Machine().Member(n.ID())
	return rec.Instance == n.Self().Instance && n.Status().ClusterID == judge.Status().ClusterID
}

func (w *world) machinesOn(s *shard) []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.on || m.shard != s })
}

// settleLimit is enough for a node to replace its former self, even after a kill.
const settleLimit = 30 * time.Second

// settle gives the cluster time to repair itself, and reports whether it has.
func (w *world) settle() bool {
	time.Sleep(pollPeriod)
	if !w.await(settleLimit, w.healthy) {
		return false
	}
	w.endExcuses()
	return true
}

// steps counts the steps of a move, and kills a node at one of them.
type steps struct {
	mover  *machine
	kill   Kill
	seen   map[string]bool
	count  int
	killed bool
	kills  []Kill    // the ones that are worth trying
	last   time.Time // of the newest step
}

// countStepsOf makes another machine the one whose steps count, and which a kill hits.
func (w *world) countStepsOf(m *machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.steps != nil {
		w.steps.mover = m
	}
}

// killsLeader reports whether a leader may be killed during this move.
func (w *world) killsLeader() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.steps != nil && w.steps.kill.Leader
}

// suspendSteps keeps steps from being counted, and so from killing, until resume is called.
func (w *world) suspendSteps() (resume func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	suspended := w.steps
	w.steps = nil
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.steps = suspended
	}
}

// step is called when a node does something new. Only the steps of the mover and of leaders count.
func (w *world) step(m *machine, what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.steps
	what = m.String() + " " + what
	if s == nil || s.seen[what] {
		return
	}
	lead := s.mover.shard.leaderLocked()
	if m != s.mover && m != lead {
		return
	}
	s.seen[what] = true
	if time.Now().After(s.last) { // A kill takes the node off the network, where nothing happens within one moment.
		s.last, s.count = time.Now(), s.count+1
		s.kills = append(s.kills, Kill{Step: s.count})
		if lead != nil && lead != s.mover {
			s.kills = append(s.kills, Kill{Step: s.count, Leader: true})
		}
	}
	victim := s.mover
	if s.kill.Leader {
		victim = lead
	}
	if s.count != s.kill.Step && what != s.kill.At || s.killed || victim == nil || victim.process == nil {
		return
	}
	s.killed = true
	w.notef("%s is killed at step %d, %q", victim, s.count, what)
	p := victim.process
	p.host.die() // The caller may hold locks, so it must not wait.
	w.running.Go(func() { w.bury(victim, p, errKilled) })
}
