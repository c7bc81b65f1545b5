package autopilot

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// fakeCluster has the members n0, n1 and so on. It records the moments at which a stop has taken the majority away.
type fakeCluster struct {
	mu      sync.Mutex
	members []cluster.MemberStatus
	size    int
	outages int
}

func newCluster(size int) *fakeCluster {
	c := &fakeCluster{size: size}
	for i := range size {
		c.members = append(c.members, cluster.MemberStatus{ID: fmt.Sprint("n", i), Voter: true, State: "follower"})
	}
	c.members[0].State = "leader"
	return c
}

func (c *fakeCluster) edit(id string, f func(*cluster.MemberStatus)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.members {
		if c.members[i].ID == id {
			f(&c.members[i])
		}
	}
	if !hasMajority(c.members) {
		c.outages++
	}
}

func hasMajority(members []cluster.MemberStatus) bool {
	answers := func(m cluster.MemberStatus) bool { return m.State != "unreachable" }
	down := slices.DeleteFunc(slices.Clone(members), answers)
	return 2*len(down) < len(members)
}

func (c *fakeCluster) setState(id, state string) {
	c.edit(id, func(m *cluster.MemberStatus) { m.State, m.Stopping = state, "" })
}

func (c *fakeCluster) ids() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for _, m := range c.members {
		ids = append(ids, m.ID)
	}
	return strings.Join(ids, " ")
}

func (c *fakeCluster) pilot(id string) *Pilot {
	size := func() int { c.mu.Lock(); defer c.mu.Unlock(); return c.size }
	return &Pilot{Node: fakeNode{c, id}, Size: size, Logger: slog.New(slog.DiscardHandler)}
}

// lead runs the leader's part until the test ends.
func (c *fakeCluster) lead(t *testing.T) {
	var running sync.WaitGroup
	running.Go(func() { c.pilot("n0").Resize(t.Context()) })
	t.Cleanup(running.Wait)
}

func (c *fakeCluster) resize(size int) { c.mu.Lock(); defer c.mu.Unlock(); c.size = size }

// stop tells nodes to stop. The channel receives their ids as they do.
func (c *fakeCluster) stop(ctx context.Context, ids ...string) chan string {
	stopped := make(chan string, len(ids))
	for _, id := range ids {
		go func() {
			c.pilot(id).AwaitStop(ctx)
			time.Sleep(time.Second) // It still answers while it finishes its clients' commands.
			c.setState(id, "unreachable")
			stopped <- id
		}()
	}
	return stopped
}

type fakeNode struct {
	*fakeCluster
	id string
}

func (n fakeNode) Leading() (leads bool) {
	n.edit(n.id, func(m *cluster.MemberStatus) { leads = m.State == "leader" })
	return leads
}

func (n fakeNode) Suffrage() (int, int) { return len(strings.Fields(n.ids())), 0 }

func (n fakeNode) SetStopping(s cluster.StopStage) {
	n.edit(n.id, func(m *cluster.MemberStatus) { m.Stopping = s })
}

func (n fakeNode) ClusterStatus(context.Context) cluster.ClusterStatus {
	defer time.Sleep(50 * time.Millisecond) // The answers are old when they arrive.
	n.mu.Lock()
	defer n.mu.Unlock()
	return cluster.ClusterStatus{NodeID: n.id, Members: slices.Clone(n.members), Quorum: len(n.members)/2 + 1}
}

func (n fakeNode) Admin(_ context.Context, req cluster.AdminRequest) error {
	if req.Op == cluster.OpTransfer {
		n.edit(n.id, func(m *cluster.MemberStatus) { m.State = "follower" })
		n.setState(req.Node, "leader")
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	rest := slices.DeleteFunc(slices.Clone(n.members), func(m cluster.MemberStatus) bool { return m.ID == req.Node })
	if !hasMajority(rest) {
		return cluster.ErrRefusedOp
	}
	n.members = rest
	return nil
}

func TestStopWaitsForMissingVoter(t *testing.T) {
	for name, harm := range map[string]func(*cluster.MemberStatus){
		"down":      func(m *cluster.MemberStatus) { m.State = "unreachable" },
		"behind":    func(m *cluster.MemberStatus) { m.Lag = lagEntriesMax + 1 },
		"starting":  func(m *cluster.MemberStatus) { m.LastContactMillis = -1 },
		"non-voter": func(m *cluster.MemberStatus) { m.Voter = false },
		"old copy":  func(m *cluster.MemberStatus) { m.OldCopy = "yes" },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(3)
			c.edit("n2", harm)
			stopped := c.stop(t.Context(), "n0")
			time.Sleep(time.Hour)
			if len(stopped) > 0 || !c.pilot("n1").Node.Leading() {
				t.Fatalf("n2 is %s, and n0 has stopped or still leads: %+v", name, c.members)
			}
			c.edit("n2", func(m *cluster.MemberStatus) { *m = newCluster(3).members[2] })
			<-stopped
		})
	}
}

func TestSimultaneousStopsTakeTurns(t *testing.T) {
	for range 50 {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(3)
			stopped := c.stop(t.Context(), "n1", "n2")
			first := <-stopped
			time.Sleep(time.Minute)
			c.setState(first, "follower")
			<-stopped
			if c.outages > 0 {
				t.Fatal("both nodes were down at once")
			}
		})
	}
}

func TestFutileWaitsEnd(t *testing.T) {
	for _, tc := range []struct {
		size       int
		down, stop []string
		within     time.Duration
	}{
		{1, nil, []string{"n0"}, 2 * time.Second},
		{2, nil, []string{"n0"}, 2 * futileAfter},
		{2, nil, []string{"n1"}, 2 * sizeDelayMax},
		{3, []string{"n1", "n2"}, []string{"n0"}, 2 * futileAfter},
		{5, nil, []string{"n0", "n1", "n2", "n3", "n4"}, 2 * futileAfter},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(tc.size)
			for _, id := range tc.down {
				c.setState(id, "unreachable")
			}
			stopped := c.stop(t.Context(), tc.stop...)
			time.Sleep(tc.within)
			if len(stopped) != len(tc.stop) {
				t.Errorf("%+v: %d nodes have stopped", tc, len(stopped))
			}
		})
	}
}

// The pods of a StatefulSet are stopped all at once, and the new size arrives a minute later.
func TestScaleDownKeepsMajority(t *testing.T) {
	for _, sizes := range [][2]int{{5, 3}, {7, 3}, {11, 9}, {3, 1}, {2, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(sizes[0])
			ids := strings.Fields(c.ids())
			c.lead(t)
			stopped := c.stop(t.Context(), ids[sizes[1]:]...)
			time.Sleep(time.Minute)
			c.resize(sizes[1])
			time.Sleep(time.Minute)
			want := strings.Join(ids[:sizes[1]], " ")
			if c.ids() != want || c.outages > 0 || len(stopped) != cap(stopped) {
				t.Errorf("%v: members %s, %d outages, %d stopped", sizes, c.ids(), c.outages, len(stopped))
			}
		})
	}
}

func TestResizeRemovesOnlySurplusThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(7)
		c.resize(3)
		c.edit("n6", func(m *cluster.MemberStatus) { m.Standby = true })
		for _, id := range []string{"n1", "n5", "n6"} {
			c.setState(id, "unreachable")
		}
		c.lead(t)
		for range 10 {
			c.setState("n4", "unreachable")
			time.Sleep(goneAfter / 2)
			c.setState("n4", "follower")
			time.Sleep(goneAfter / 2)
		}
		if got := c.ids(); got != "n0 n1 n2 n3 n4 n6" {
			t.Errorf("members: %s", got)
		}
	})
}
