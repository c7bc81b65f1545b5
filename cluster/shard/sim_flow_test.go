package shard_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// inbox collects the messages that a node's subscribers would get, by channel.
type inbox struct {
	mu       sync.Mutex
	messages map[string][]string
}

// gapMark stands for the news of a gap, among the messages of the channel "news".
const gapMark = "gap"

func subscribe(m *simtest.Member) *inbox {
	in := &inbox{messages: map[string][]string{}}
	m.Node().Machine().OnEvents(command.EventMessage|command.EventGap, func(_ uint64, events []command.Event) {
		in.mu.Lock()
		defer in.mu.Unlock()
		for _, e := range events {
			if e.Class == command.EventGap {
				e.Key = "news"
				e.Message = gapMark
			}
			in.messages[e.Key] = append(in.messages[e.Key], e.Message)
		}
	})
	return in
}

func (in *inbox) get(channel string) []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.messages[channel])
}

// Every node of every shard gets each message once and in order, even if requests arrive twice and leaders change
// between messages.
func TestSimPublish(t *testing.T) {
	eachSeed(t, "seed", testenv.Size(1, 3), func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simtest.Options{}, func(c *simtest.Shards) {
			shards, inboxes := c.Start(3, 2), map[string]*inbox{}
			for _, s := range shards {
				for _, m := range s.Members() {
					inboxes[m.Host()] = subscribe(m)
				}
			}
			var want []string
			publish := func() {
				for range 15 {
					want = append(want, fmt.Sprint(len(want)))
					for _, s := range shards {
						s.MustWrite("PUBLISH", s.Name, want[len(want)-1])
					}
				}
			}
			publish()
			testenv.Must(c.T, shards[0].WaitLeader().Node().TransferLeadership(c.T.Context(), ""))
			c.Net.SetDuplicates(0.5)
			publish()
			time.Sleep(4 * time.Second) // The last duplicates arrive.
			for host, in := range inboxes {
				for _, s := range shards {
					if got := in.get(s.Name); !slices.Equal(got, want) {
						c.T.Errorf("%s got %v from shard %s, want %d messages in order", host, got, s.Name, len(want))
					}
				}
			}
		})
	})
}

// If clients write faster than the target can follow, the source slows the moving slots and no others, and the move
// ends.
func TestSimThrottle(t *testing.T) {
	testenv.FullOnly(t, "TestSimCut")
	eachSeed(t, "seed", 2, func(t *testing.T, seed uint64) {
		runScene(t, seed, simOptions(seed), func(s *scene) {
			leader, key, value := s.source.WaitLeader(), quarterTags[moving]+"hot", strings.Repeat("v", 300)
			manager, slot, other := leader.Manager(), slots.Of([]byte(key)), slots.Of([]byte(quarterTags[staying]))
			s.target.Net.SetDelay(20*time.Millisecond, 30*time.Millisecond)
			s.Admin(s.request)
			var delayed time.Duration
			s.source.WaitFor("the slots to move", time.Minute, func() bool {
				if manager.Throttled(other) || manager.WriteDelay(other, len(value)) > 0 {
					s.T.Fatal("a slot that stays is throttled")
				}
				if manager.Throttled(slot) {
					delay := manager.WriteDelay(slot, len(value))
					delayed += delay
					time.Sleep(delay)
				}
				leader.Write("SET", key, value)
				return s.ownerOf(moving) == s.target
			})
			if delayed == 0 || manager.Throttled(slot) {
				s.T.Errorf("writes were delayed by %s; still throttled: %v", delayed, manager.Throttled(slot))
			}
			s.heal()
			s.fixture.check()
		})
	})
}
