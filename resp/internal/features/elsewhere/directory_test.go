package elsewhere

import (
	"context"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// member is a node whose only peer is to. Questions do not arrive while to is nil.
type member struct {
	id       string
	to       atomic.Pointer[Directory]
	replicas []role.Replica // nil unless it leads
	// asked counts the questions. The one with the number lost does not arrive.
	asked, lost atomic.Int64

	hub pubsub.Hub
	*Directory
}

func (m *member) Leading() bool                        { return m.replicas != nil }
func (m *member) Leadership() (string, string, uint64) { return m.id, "n1", 1 }
func (m *member) Replicas() []role.Replica             { return m.replicas }

func (m *member) EachMember(_ context.Context, talk func(ask func([]byte) ([]byte, error))) {
	talk(func(question []byte) ([]byte, error) {
		to := m.to.Load()
		if m.asked.Add(1) == m.lost.Load() || to == nil {
			return nil, io.EOF
		}
		return members.Answer(question, to.Answer)
	})
}

func start(t *testing.T, id string) *member {
	m := &member{id: id}
	m.Directory = New(m, &m.hub)
	go m.Run(t.Context())
	synctest.Wait()
	return m
}

type receiver struct{ output.Receiver }

// subscribe gives the member a new client.
func (m *member) subscribe(k pubsub.Kind, names ...string) *pubsub.Subscriptions {
	s := &pubsub.Subscriptions{Hub: &m.hub, Client: &receiver{}}
	for _, name := range names {
		s.Add(k, name)
	}
	return s
}

func (m *member) expect(t *testing.T, when string, k pubsub.Kind, channel string, want int) {
	t.Helper()
	synctest.Wait()
	if got := m.Receivers(k, channel); got != want {
		t.Errorf("%s, %s has %d receivers elsewhere, want %d", when, channel, got, want)
	}
}

func TestCountsFollowSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n1, n2 := start(t, "n1"), start(t, "n2")
		n1.to.Store(n2.Directory)
		clients := []*pubsub.Subscriptions{
			n1.subscribe(pubsub.Channel, "news\xff"), n1.subscribe(pubsub.Channel, "news\xff", "other"),
			n1.subscribe(pubsub.Pattern, "n*", "x*"), n1.subscribe(pubsub.ShardChannel, "news\xff"),
		}
		n2.expect(t, "at once", pubsub.Channel, "news\xff", 3)
		n2.expect(t, "at once", pubsub.ShardChannel, "news\xff", 1)
		if got := n2.Followers().Subscribers(pubsub.Channel, "other"); got != 0 {
			t.Errorf("the followers have %d of the leader's subscribers", got)
		}
		time.Sleep(time.Minute)
		n2.expect(t, "later", pubsub.Channel, "news\xff", 3)

		for _, c := range clients {
			c.Clear()
		}
		n2.expect(t, "in the end", pubsub.Channel, "news\xff", 0)
		asked := n1.asked.Load()
		time.Sleep(time.Minute)
		if n1.asked.Load() != asked {
			t.Error("a node without subscribers is not silent")
		}
	})
}

func TestMissedUpdatesAreMadeUpFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n1, n2 := start(t, "n1"), start(t, "n2")
		names := make([]string, 8)
		for i := range names {
			names[i] = strconv.Itoa(i) + strings.Repeat("x", pageBytesGoal/2)
		}
		n1.subscribe(pubsub.Channel, names...)
		synctest.Wait()
		n1.to.Store(n2.Directory)
		n1.lost.Store(n1.asked.Load() + 3) // the second page, behind an update that is refused and the first page
		time.Sleep(2 * refreshPeriod)
		synctest.Wait()
		for _, name := range names {
			if n2.Receivers(pubsub.Channel, name) != 1 {
				t.Errorf("the subscriber of channel %.1s is not counted", name)
			}
		}
	})
}

func TestSubscribersOfAFailedMemberAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n1, n2 := start(t, "n1"), start(t, "n2")
		n1.to.Store(n2.Directory)
		n1.subscribe(pubsub.Channel, "news")
		n2.expect(t, "at first", pubsub.Channel, "news", 1)
		n1.to.Store(nil)
		time.Sleep(silenceMax + refreshPeriod)
		n2.expect(t, "after a silence", pubsub.Channel, "news", 0)

		leader := &member{id: "n3", replicas: []role.Replica{{ID: "n1"}}}
		leader.Directory = New(leader, &leader.hub)
		n1.to.Store(leader.Directory)
		time.Sleep(refreshPeriod)
		leader.expect(t, "before the election", pubsub.Channel, "news", 1)
		leader.Prune()
		leader.expect(t, "after the election", pubsub.Channel, "news", 0)
	})
}
