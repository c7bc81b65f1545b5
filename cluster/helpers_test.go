package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// runCluster runs f on a new simulated cluster with the given number of voters.
func runCluster(t *testing.T, voters int, opts simtest.Options, f func(t testing.TB, s *simtest.Sim)) {
	t.Helper()
	simtest.Run(t, opts, func(sim *simtest.Sim) {
		sim.Start(voters)
		f(sim.T, sim)
	})
}

// restOf returns all members but the given ones.
func restOf(s *simtest.Sim, except ...*simtest.Member) []*simtest.Member {
	return others(s.Members(), except...)
}

// isolate cuts a member off from all others.
func isolate(s *simtest.Sim, m *simtest.Member) {
	for _, peer := range restOf(s, m) {
		s.Net.Cut(m.ID, peer.ID)
	}
}

// startAll starts the members that are down.
func startAll(s *simtest.Sim) {
	for _, member := range others(s.Members(), s.Up()...) {
		member.Start()
	}
}

// others returns all nodes but the given ones.
func others[T comparable](all []T, except ...T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(n T) bool { return slices.Contains(except, n) })
}

func follower(s *simtest.Sim) *simtest.Member {
	l := s.WaitLeader()
	for _, m := range s.Up() {
		if m != l {
			return m
		}
	}
	s.T.Fatal("no follower")
	return nil
}

// within returns a context that ends after d, or with the test.
func within(s *simtest.Sim, d time.Duration) context.Context {
	ctx, cancel := ctxFor(d)
	s.T.Cleanup(cancel)
	return ctx
}

func ctxFor(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}

func fill(s *simtest.Sim, prefix string, n int) {
	s.T.Helper()
	for i := range n {
		s.MustWrite("SET", fmt.Sprint(prefix, i), strings.Repeat("v", i%50))
	}
}

func op(op, node string) cluster.AdminRequest { return cluster.AdminRequest{Op: op, Node: node} }

// adminOnce runs an operation without retrying.
func adminOnce(s *simtest.Sim, req cluster.AdminRequest) error {
	return s.WaitLeader().Node().Admin(within(s, 10*time.Second), req)
}

func waitWrite(s *simtest.Sim) {
	s.T.Helper()
	s.WaitFor("a write", 20*time.Second, func() bool {
		l := s.Leader()
		return l != nil && l.Write("SET", "k", "w").Outcome == command.Applied
	})
}

// skipUnderRace skips a test that moves nodes; `make unit` also runs it without the race detector. When a peer's
// address changes, hashicorp/raft v1.7.3 reads the peer's ID without its lock (updateLastAppended). That is harmless,
// because the ID stays the same.
func skipUnderRace(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector finds raft's own race here; run without it")
	}
}

// smallLogs makes snapshots, truncation and InstallSnapshot happen within a short run.
func smallLogs(_ string, c *cluster.Config) {
	c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = 300, 100, 2*time.Second
	c.WriteTimeout, c.StallLimit = func() time.Duration { return 4 * time.Second }, 4*time.Second
	c.Profile = cluster.ProfileLAN
	c.Profile.Commit = 40 * time.Millisecond // fewer idle messages make the simulation faster
}

// shortReplays is smallLogs with snapshots that only the time of a replay triggers. Applying takes no virtual time, so
// the estimate for reading the entries decides.
func shortReplays(id string, c *cluster.Config) {
	smallLogs(id, c)
	c.SnapshotThreshold = 10
	c.SnapshotInterval = 24 * time.Hour
}

func value(s *simtest.Sim, m *simtest.Member, how simtest.Consistency) string {
	s.T.Helper()
	got, err := m.Read(how, "GET", "k")
	testenv.Must(s.T, err)
	return got[0]
}

func TestMain(m *testing.M) {
	// Raft leaves futures unresolved on shutdown; see Node.wait.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*deferError).Error"),
		// Two tests deliberately get a transfer stuck (hashicorp/raft #696).
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leadershipTransfer"),
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leaderLoop.func2"))
}
