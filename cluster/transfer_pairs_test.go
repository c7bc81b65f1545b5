package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// transferScene is what one request sees. The two requests of a pair have different targets.
type transferScene struct {
	sim                   *simtest.Sim
	leader, target, third *cluster.Node
}

type transferRequest struct {
	name string
	// named is set if the request succeeds only with its target, and not with any successor.
	named bool
	run   func(context.Context, transferScene) error
}

var transferRequests = []transferRequest{
	{"takeover", true, func(ctx context.Context, c transferScene) error { return c.target.AcquireLeadership(ctx) }},
	{"named-at-leader", true, func(ctx context.Context, c transferScene) error {
		return c.leader.MoveLeadership(ctx, c.target.Self().ID)
	}},
	{"named-at-follower", true, func(ctx context.Context, c transferScene) error {
		return c.third.MoveLeadership(ctx, c.target.Self().ID)
	}},
	{"any-at-follower", false, func(ctx context.Context, c transferScene) error { return c.third.MoveLeadership(ctx, "") }},
	{"resign", false, func(ctx context.Context, c transferScene) error { return c.leader.TransferLeadership(ctx, "") }},
	{"failover", true, func(ctx context.Context, c transferScene) error { return c.failover(ctx, time.Hour) }},
	{"abort", true, func(ctx context.Context, c transferScene) error { return c.failover(ctx, c.moment()) }},
	{"timeout", true, func(ctx context.Context, c transferScene) error {
		ctx, cancel := context.WithTimeout(ctx, c.moment())
		defer cancel()
		return c.target.AcquireLeadership(ctx)
	}},
}

// moment returns a time within an undisturbed transfer.
func (c transferScene) moment() time.Duration { return c.sim.Between(0, 20*time.Millisecond) }

// failover does what FAILOVER does. An abort that comes in time counts as a refusal.
func (c transferScene) failover(ctx context.Context, abortAfter time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m := c.leader.Transfers()
	if !m.Register(cancel) {
		return errors.New("already in progress")
	}
	defer m.Advance(leadership.None)
	result := make(chan error, 1)
	go func() { result <- c.leader.TransferLeadership(ctx, c.target.Self().ID) }()
	select {
	case err := <-result:
		return err
	case <-time.After(abortAfter):
	}
	_, inTime := m.Abort()
	if err := <-result; !inTime {
		return err
	}
	return errors.New("aborted")
}

type transferFault struct {
	name string
	// elects is set if the fault can move leadership by itself.
	elects bool
	inject func(s *simtest.Sim, leader, target *simtest.Member)
}

var transferFaults = []transferFault{
	{"none", false, func(*simtest.Sim, *simtest.Member, *simtest.Member) {}},
	{"slow-link", false, func(s *simtest.Sim, l, t *simtest.Member) { s.Net.SetLinkDelay(l.ID, t.ID, 400*time.Millisecond) }},
	{"target-dies", false, func(_ *simtest.Sim, _, t *simtest.Member) { t.Restart(3 * time.Second) }},
	{"target-cut-off", false, func(s *simtest.Sim, _, t *simtest.Member) { isolate(s, t) }},
	{"answers-lost", false, func(s *simtest.Sim, l, t *simtest.Member) { s.Net.CutOneWay(t.ID, l.ID) }},
	{"leader-dies", true, func(_ *simtest.Sim, l, _ *simtest.Member) { l.Restart(3 * time.Second) }},
	{"leader-cut-off", true, func(s *simtest.Sim, l, _ *simtest.Member) { isolate(s, l) }},
}

// The short run takes a fixed sample.
func TestEveryPairOfTransfersWithEveryFault(t *testing.T) {
	sample := rand.New(rand.NewPCG(1, 1))
	for _, first := range transferRequests {
		for _, second := range transferRequests {
			for _, fault := range transferFaults {
				if sample.IntN(testenv.Size(8, 1)) > 0 {
					continue
				}
				t.Run(fmt.Sprint(first.name, "+", second.name, "+", fault.name), func(t *testing.T) {
					runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
						tryTransfers(t, s, [2]transferRequest{first, second}, fault)
					})
				})
			}
		}
	}
}

func tryTransfers(t testing.TB, s *simtest.Sim, pair [2]transferRequest, fault transferFault) {
	s.WaitConverged()
	s.Net.SetDelay(time.Millisecond/2, 2*time.Millisecond)
	leader := s.WaitLeader()
	rest := restOf(s, leader)
	_, _, term := leader.Node().Leadership()
	var results [2]error
	var asking sync.WaitGroup
	for i, request := range pair {
		scene := transferScene{s, leader.Node(), rest[i].Node(), rest[1-i].Node()}
		ctx := within(s, 5*time.Second)
		asking.Go(func() {
			time.Sleep(time.Duration(i) * scene.moment())
			results[i] = request.run(ctx, scene)
			if results[i] == nil && !hasServed(rest[i], scene.target) && (request.named || !hasServed(rest[1-i], scene.third)) {
				t.Errorf("%s is done, but its target has not served", request.name)
			}
		})
	}
	time.Sleep(transferScene{sim: s}.moment())
	fault.inject(s, leader, rest[0])
	asking.Wait()
	s.Net.Heal()
	time.Sleep(3 * time.Second) // A delayed request or TimeoutNow takes effect meanwhile.
	s.MustWrite("SET", "k", "v")
	refused := func(err error) bool { return err != nil && !errors.Is(err, leadership.ErrUnknown) }
	if _, _, now := s.WaitLeader().Node().Leadership(); now != term && !fault.elects && refused(results[0]) && refused(results[1]) {
		t.Errorf("leadership has moved after two refusals: %v", results)
	}
	if fault.name == "none" && pair[0].name != "abort" && pair[0].name != "timeout" && results[0] != nil && results[1] != nil {
		t.Errorf("neither request is done: %v", results)
	}
	testenv.Must(t, follower(s).Node().AcquireLeadership(within(s, 10*time.Second)))
}

// hasServed reports whether a member has led, in its first process or in its present one.
func hasServed(m *simtest.Member, first *cluster.Node) bool {
	now := m.Node()
	return first.Stats().Leaderships > 0 || now != nil && now.Stats().Leaderships > 0
}

func TestTransferToAMemberOutlastsAnElection(t *testing.T) {
	for target := range 2 {
		runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			s.WaitConverged()
			rest := restOf(s, s.WaitLeader())
			isolate(s, s.WaitLeader())
			if err := rest[1-target].Node().MoveLeadership(within(s, 5*time.Second), rest[target].ID); err != nil || !rest[target].Node().Leading() {
				t.Errorf("%s does not serve: %v", rest[target].ID, err)
			}
		})
	}
}

func TestDrainedNodeIsRefusedAtOnce(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		drained := follower(s)
		s.Admin(op(cluster.OpDrain, drained.ID))
		began := time.Now()
		err := drained.Node().AcquireLeadership(within(s, 5*time.Second))
		if took := time.Since(began); leadership.AnswerOf(err) != leadership.Never || took > cluster.ProfileLAN.Suspicion {
			t.Errorf("%v, after %s of virtual time", err, took)
		}
	})
}

func TestStoppingNodeIsGivenNoLeadership(t *testing.T) {
	runCluster(t, 2, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		leader, other := s.WaitLeader(), follower(s).Node()
		other.SetStopping(cluster.StopLeaving)
		if err := leader.Node().TransferLeadership(within(s, 5*time.Second), ""); !errors.Is(err, cluster.ErrRefusedOp) {
			t.Errorf("got %v", err)
		}
		other.SetStopping("")
		testenv.Must(t, adminOnce(s, op(cluster.OpDrain, leader.ID)))
	})
}
