package simtest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// SeedEnv is the environment variable that chooses the seed; LogEnv, if set, prints the nodes' logs.
const (
	SeedEnv = "REDOUBT_SIM_SEED"
	LogEnv  = "REDOUBT_SIM_LOG"
)

// Options configures a Sim.
type Options struct {
	// Tune changes a node's configuration before it starts.
	Tune func(id string, c *cluster.Config)
	// TuneShard does the same for its shard.Manager, which runs only under RunShards.
	TuneShard func(c *shard.Config)
	// PersistAddressBooks persists address books across restarts, as data directories do.
	PersistAddressBooks bool
	// ServerIDs gives each member a server id with its instance. All members must support release.LevelServerIDs.
	ServerIDs bool
	// RaftTimeout bounds one raft RPC. Default 1 s.
	RaftTimeout time.Duration
	// KeepFailed keeps a process running after a fatal error. By default it exits, as the real server does.
	KeepFailed bool
	// DiskDelay is the upper bound of a random delay of every disk write.
	DiskDelay time.Duration
	// DiskBytes, if not 0, is the size of every disk.
	DiskBytes int
	// OnFault is called for each fault that is injected.
	OnFault func(name string)
	// FastHeartbeats enables the heartbeat fast path that our transport disables (hashicorp/raft #695).
	FastHeartbeats bool
	// AllowStuckTransfers tolerates goroutines leaked by hung leadership transfers (hashicorp/raft #696).
	AllowStuckTransfers bool
	// Supervised restarts a process after a fatal error, as a service manager would.
	Supervised bool
	// Forward makes all members forward writes, as with follower-writes forward. ForwardSome makes every second one do
	// so.
	Forward, ForwardSome bool
	// Expected has parts of the texts of those violations that the test causes on purpose. Any other still fails it.
	Expected []string
	// ExpectViolations keeps all violations from failing the test. It turns off every checker, so prefer Expected.
	ExpectViolations bool
}

// Sim is a cluster under virtual time.
type Sim struct {
	T       testing.TB
	Net     *Network
	opts    Options
	trace   *trace
	checker *checker
	done    chan struct{} // closed when the Sim shuts down
	shard   *Shard        // nil unless the Sim is one of Shards

	mu               sync.Mutex // guards the fields below
	rng              *rand.Rand
	members          []*Member
	retired          []*Member // machines that are gone for good
	lost             string    // id of a member that lost its disk and is not yet removed
	bootstrapper     *Member   // the member that bootstrapped the first cluster
	onClose          []func()
	soleVoterAheadAt time.Time // when a sole voter last had a fast clock
}

// OnClose registers f to run before the Sim shuts down, even if the test fails. Use it to stop the test's goroutines.
func (s *Sim) OnClose(f func()) { s.onClose = append(s.onClose, f) }

// Seeds returns the seed in SeedEnv if that is set. Otherwise it returns n seeds, fixed under -short and random
// without.
func Seeds(n int) []uint64 {
	if v, err := strconv.ParseUint(os.Getenv(SeedEnv), 10, 64); err == nil {
		return []uint64{v}
	}
	out := make([]uint64, n)
	for i := range out {
		out[i] = rand.Uint64N(1 << 32)
		if testing.Short() {
			out[i] = uint64(i + 1)
		}
	}
	return out
}

// Forwards reports whether any followers forward writes.
func (s *Sim) Forwards() bool { return s.opts.Forward || s.opts.ForwardSome }

// Run runs f on a new Sim in its own bubble and shuts it down afterwards. On failure it logs the seed.
func Run(t *testing.T, opts Options, f func(s *Sim)) {
	t.Helper()
	RunSeed(t, Seeds(1)[0], opts, f)
}

// RunSeed is like Run but uses the given seed.
func RunSeed(t *testing.T, seed uint64, opts Options, f func(s *Sim)) {
	t.Helper()
	runBubble(t, seed, opts, "one", func(t *testing.T) {
		s := newSim(t, seed, opts, newTrace())
		defer s.close()
		f(s)
	})
}

// runBubble runs f in a bubble. On failure it logs how to run the test, which belongs to the simulation sim, again.
func runBubble(t *testing.T, seed uint64, opts Options, sim string, f func(t *testing.T)) {
	t.Helper()
	if replay.Listing {
		fmt.Println(replay.ListLine + t.Name())
		t.SkipNow()
	}
	defer replay.Report()
	defer func() {
		if t.Failed() && !replay.Active {
			t.Log(replay.Run{Sim: sim, Test: t.Name(), Seed: seed, Minutes: os.Getenv("REDOUBT_SIM_MINUTES")}.Hint())
		}
	}()
	bubble.Run(t, opts.AllowStuckTransfers, f)
}

func newSim(t testing.TB, seed uint64, opts Options, events *trace) *Sim {
	opts.RaftTimeout = cmp.Or(opts.RaftTimeout, time.Second)
	s := &Sim{
		T: t, opts: opts, rng: rand.New(rand.NewPCG(seed, 2)), trace: events, done: make(chan struct{}),
	}
	events.expect(opts.Expected)
	s.checker = newChecker(s.trace.violation)
	s.checker.beforeWrite = s.checkApplied
	s.Net = newNetwork(seed, s.checker)
	s.Net.spawn(func() { s.monitor(s.done) })
	return s
}

// close ends every process, waits for all goroutines and fails the test if an invariant did not hold.
func (s *Sim) close() {
	s.stop()
	if !s.opts.ExpectViolations {
		s.trace.report(s.T)
	}
}

func (s *Sim) stop() {
	for _, f := range s.onClose {
		f()
	}
	close(s.done)
	s.CrashAll()
	s.Net.close()
}

// CrashAll kills all processes.
func (s *Sim) CrashAll() {
	for _, m := range s.Members() {
		m.Crash()
	}
}

// Violation records a violated invariant, which fails the test when the Sim is closed. Any goroutine may call it.
func (s *Sim) Violation(format string, args ...any) { s.trace.violation(format, args...) }

// Violations returns the first violationsMax violations.
func (s *Sim) Violations() []string { return s.trace.violationTexts() }

// Counts returns how much has been checked so far.
func (s *Sim) Counts() Counts { return load(&s.checker.mu, &s.checker.counts) }

// Rand returns a random number in [0, n). Any goroutine may call it.
func (s *Sim) Rand(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.IntN(n)
}

// Between returns a random duration in [least, most). Any goroutine may call it.
func (s *Sim) Between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.Rand(int(most-least)))
}

func (s *Sim) entropy() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.Uint64()
}

// Members returns all members, those that are down too, in the order of their creation. Any goroutine may call it.
func (s *Sim) Members() []*Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.members)
}

func (s *Sim) membersCreated() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.members) + len(s.retired)
}

// Up returns the members whose process runs.
func (s *Sim) Up() []*Member {
	return slices.DeleteFunc(s.Members(), func(m *Member) bool { return m.Node() == nil })
}

// Member returns the member called id.
func (s *Sim) Member(id string) *Member {
	for _, m := range s.Members() {
		if m.ID == id {
			return m
		}
	}
	s.T.Fatalf("no member %s", id)
	return nil
}

// NewMember creates a member with an empty disk but does not start it.
func (s *Sim) NewMember(id string) *Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newMemberLocked(id)
}

func (s *Sim) newMemberLocked(id string) *Member {
	m := &Member{ID: id, sim: s, lifecycle: make(chan struct{}, 1), Clock: &Clock{}}
	m.raftAddr, m.respAddr = m.Host()+":raft", m.Host()+":resp"
	m.disk = s.newDiskLocked(id)
	m.Forwards = s.opts.Forward || s.opts.ForwardSome && len(s.members)%2 == 1
	s.members = append(s.members, m)
	return m
}

// claimBootstrap reports whether m is the first member to have bootstrapped a cluster in this Sim.
func (s *Sim) claimBootstrap(m *Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bootstrapper == nil {
		s.bootstrapper = m
	}
	return s.bootstrapper == m
}

func (s *Sim) newDisk(owner string) *Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newDiskLocked(owner)
}

func (s *Sim) newDiskLocked(owner string) *Disk {
	instance, rng := fmt.Sprintf("%032x", s.rng.Uint64()), rand.New(rand.NewPCG(s.rng.Uint64(), 3))
	return simdisk.New(owner, instance, s.opts.DiskBytes, s.opts.DiskDelay, rng, s.checker)
}

// Start creates a cluster of n voters named n1, n2 and so on.
func (s *Sim) Start(n int) {
	s.T.Helper()
	first := s.NewMember("n1")
	first.Bootstrap = true
	first.Start()
	s.WaitLeader()
	for i := 2; i <= n; i++ {
		s.Join("n" + strconv.Itoa(i))
	}
	s.WaitVoters(n)
}

// Join starts a new member and adds it to the cluster.
func (s *Sim) Join(id string) *Member {
	s.T.Helper()
	m := s.NewMember(id)
	m.Start()
	s.Admit(m)
	return m
}

// Admit adds a running member to the cluster.
func (s *Sim) Admit(m *Member) {
	s.T.Helper()
	s.Admin(cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Self()})
}

const adminTimeout = 20 * time.Second

// Admin runs an operation on the leader, with retries, and fails the test after adminTimeout.
func (s *Sim) Admin(req cluster.AdminRequest) {
	s.T.Helper()
	if err := s.TryAdmin(req, adminTimeout); err != nil {
		s.T.Fatalf("%s of %q%s: %v", req.Op, req.Node, req.Member.ID, err)
	}
}

// TryAdmin retries an operation on the leader until timeout and returns the last error. Any goroutine may call it.
func (s *Sim) TryAdmin(req cluster.AdminRequest, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := command.ErrLeaderUnknown
	for {
		if m, n := s.leaderNode(); n != nil {
			err = n.Admin(ctx, req)
			if m.Node() != n {
				err = command.ErrClosed // A killed sole voter still commits, to a disk that no longer counts.
			}
			if err == nil {
				return nil
			}
		}
		if sleep(100*time.Millisecond, nil, ctx.Done()) != nil {
			return err
		}
	}
}

// Leader returns the serving leader with the highest term, or nil. Any goroutine may call it.
func (s *Sim) Leader() *Member {
	m, _ := s.leaderNode()
	return m
}

// leaderNode returns the leader together with its node, because Member.Node may return nil a moment later.
func (s *Sim) leaderNode() (best *Member, node *cluster.Node) {
	var term uint64
	for _, m := range s.Members() {
		n := m.Node()
		if n == nil || !n.Leading() {
			continue
		}
		// A serving leader has applied the first entry of its term.
		if t := n.Machine().Cluster().LeadTerm; t > term {
			best, node, term = m, n, t
		}
	}
	return best, node
}

func loggers(id string) (*slog.Logger, hclog.Logger) {
	out := logOutput()
	if out == nil {
		return nil, nil
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug})),
		hclog.New(&hclog.LoggerOptions{Name: id, Level: hclog.Debug, Output: out})
}

// load reads a field that mu guards.
func load[T any](mu *sync.Mutex, field *T) T {
	mu.Lock()
	defer mu.Unlock()
	return *field
}

// store writes a field that mu guards.
func store[T any](mu *sync.Mutex, field *T, v T) {
	mu.Lock()
	defer mu.Unlock()
	*field = v
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
