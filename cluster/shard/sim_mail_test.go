package shard_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// mailRoute is two shards, and the messages that the first has acknowledged.
type mailRoute struct {
	*simtest.Shards
	from, to *simtest.Shard
	sent     []string
}

func runMailRoute(t *testing.T, seed uint64, opts simtest.Options, f func(r *mailRoute)) {
	simtest.RunShards(t, seed, opts, func(c *simtest.Shards) {
		shards := c.Start(2, 3)
		for _, s := range shards {
			for _, m := range s.Members() {
				subscribe(m) // Only a node that listens passes messages on.
			}
		}
		f(&mailRoute{Shards: c, from: shards[0], to: shards[1]})
	})
}

func (r *mailRoute) publish() {
	for range 5 {
		text := fmt.Sprint(len(r.sent))
		r.from.MustWrite("PUBLISH", "news", text)
		r.sent = append(r.sent, text)
	}
}

// follower returns a member of the receiving shard that does not lead.
func (r *mailRoute) follower() *simtest.Member {
	leader := r.to.WaitLeader()
	return r.to.Members()[slices.IndexFunc(r.to.Members(), func(m *simtest.Member) bool { return m != leader })]
}

func (r *mailRoute) expect(in *inbox, want ...string) {
	r.T.Helper()
	time.Sleep(10 * time.Second)
	if got := in.get("news"); !slices.Equal(got, want) {
		r.T.Errorf("heard %v, want %v", got, want)
	}
}

// The leaders of both shards die while messages are under way. None is lost or repeated, and no subscriber is closed.
func TestSimMailSurvivesFailovers(t *testing.T) {
	eachSeed(t, "seed", testenv.Size(1, 5), func(t *testing.T, seed uint64) {
		runMailRoute(t, seed, simtest.Options{}, func(r *mailRoute) {
			in := subscribe(r.follower())
			r.publish()
			time.Sleep(time.Second)
			r.Cut(r.from, r.to)
			r.publish()
			for _, s := range []*simtest.Shard{r.from, r.to} {
				leader := s.WaitLeader()
				leader.Crash()
				s.WaitOtherLeader(leader)
			}
			r.Net.Heal()
			r.expect(in, r.sent...)
		})
	})
}

// Messages that have waited too long are lost. The subscribers hear of that, even if no message follows and the leader
// that knew of it has died.
func TestSimLostMailIsAGap(t *testing.T) {
	runMailRoute(t, 1, simtest.Options{}, func(r *mailRoute) {
		in := subscribe(r.follower())
		r.Cut(r.from, r.to)
		r.publish()
		time.Sleep(shard.MailKeepFor + 2*time.Second)
		r.from.WaitLeader().Crash()
		r.Net.Heal()
		r.expect(in, gapMark)
		r.publish()
		r.expect(in, append([]string{gapMark}, r.sent[5:]...)...)
	})
}
