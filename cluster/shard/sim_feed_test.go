package shard_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedcheck"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startFeed runs a feed of all keys, and waits so that its first scan may be over. The function that it returns stops
// and checks them.
func (s *scene) startFeed() (check func()) {
	s.feedDefinition = cmp.Or(s.feedDefinition, feedcheck.Draw(s.Rand, "64kb", "256kb"))
	feed, stop, finish := simload.StartFeed(feedcheck.Options{
		Definition: s.feedDefinition, Prefix: quarterTags[moving] + "fed:", Databases: []int{0, fixtureDB},
		Pause: 200 * time.Millisecond, Rand: s.Rand, Violation: s.Violation,
		Connect: func() feedcheck.Conn {
			return feedConn{simload.FeedConn{Shards: s.feedStreams, Writes: typedConn{newSlotClient(s.Shards)}.Write}, s}
		},
	})
	s.OnClose(stop)
	time.Sleep(s.Between(0, 2*time.Second))
	return func() {
		finish()
		counts := feed.Counts()
		s.T.Logf("%q: %+v", feed.CreateCommand(), counts)
		s.operations += counts.Writes + counts.Records
	}
}

// repeatFeedCreate does what a move asks of the operator if a recovery has cost a shard its FEED CREATE.
func (s *scene) repeatFeedCreate() {
	s.T.Helper()
	words := strings.Fields("FEED CREATE " + feedcheck.Name + " " + s.feedDefinition)
	s.target.WaitFor("every shard to have the feed", time.Minute, func() bool { return feedConn{s: s}.Everywhere(words...) })
}

// feedStreams lists the scene's source and target even while a rewind hides their states. A list that changed would
// make the consumers start over by themselves.
func (s *scene) feedStreams() map[string]*simtest.Sim {
	if s.target == nil {
		return map[string]*simtest.Sim{changefeed.StreamName(feedcheck.Name, ""): s.source.Sim}
	}
	streams := map[string]*simtest.Sim{}
	for _, each := range s.All() {
		if state := each.State(); state != nil && !state.Removed || state == nil && (each == s.source || each == s.target) {
			streams[changefeed.StreamName(feedcheck.Name, each.ID)] = each.Sim
		}
	}
	return streams
}

// feedConn changes the feed as the server does, through one node.
type feedConn struct {
	simload.FeedConn
	s *scene
}

func (c feedConn) Do(r feedcheck.Request) (respclient.Value, bool) {
	if c.s.feedLags.Load() {
		return respclient.Value{}, false
	}
	return c.FeedConn.Do(r)
}

func (c feedConn) Everywhere(words ...string) bool {
	if c.s.target == nil {
		return c.FeedConn.Everywhere(words...)
	}
	manager := newSlotClient(c.s.Shards).at.Manager()
	if manager == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	refusal := manager.ChangeIndexes(ctx, 0, simtest.Call(words...).Args)
	return refusal == "" || changefeed.ChangeIsDone(words[1], refusal)
}

func isEmpty(m *simtest.Member) bool {
	n := m.Node()
	return n == nil || n.Machine().Index() == 0
}

// A cluster without other shards goes back to an earlier state. Its consumers may have seen what is lost, or not.
func TestSimFeedFollowsLosses(t *testing.T) {
	testenv.FullOnly(t, "TestSimRewind")
	for name, prepare := range map[string]func(s *scene) (goBack func()){
		"recover": func(s *scene) func() {
			// A member that has just rejoined may still be empty, and the recover command refuses such a survivor.
			s.source.WaitFor("every member to have data", time.Minute, func() bool {
				return !slices.ContainsFunc(s.source.Members(), isEmpty)
			})
			image := s.source.CopyDisks()
			return func() { s.source.Recover(image, s.source.Members()[s.Rand(3)]) }
		},
		"restore": func(s *scene) func() {
			node := s.source.WaitLeader().Node()
			var backup bytes.Buffer
			id := node.Restoring().Restored + 1
			testenv.Must(s.T, node.WriteBackup(&backup))
			return func() {
				_, beginErr := node.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: id, Bytes: int64(backup.Len())}, nil)
				_, partErr := node.Restore(fsm.RestoreStep{Op: fsm.RestorePart, ID: id}, backup.Bytes())
				_, endErr := node.Restore(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: id}, nil)
				testenv.Must(s.T, errors.Join(beginErr, partErr, endErr))
			}
		},
	} {
		eachSeed(t, name, 3, func(t *testing.T, seed uint64) {
			simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
				s := &scene{Shards: c, source: c.NewShard(3)}
				writeFixture(c)
				checkFeed := s.startFeed()
				for range 2 {
					goBack := prepare(s)
					s.feedLags.Store(s.Rand(2) == 0)
					s.source.MustWrite("SET", "lost", "v")
					time.Sleep(s.Between(0, time.Second))
					goBack()
					s.heal()
					s.feedLags.Store(false)
					time.Sleep(s.Between(0, 2*time.Second))
				}
				checkFeed()
			})
		})
	}
}

// An addition that is interrupted after the join leaves the new shard without feeds, as this one is.
func TestSimEmptyShardFetchesTheFeedsThatItLacks(t *testing.T) {
	runScene(t, 1, simOptions(1), func(s *scene) {
		joining := s.NewShard(1)
		s.Admin(addFirstNode(joining))
		s.WaitSettled()
		for _, old := range []*simtest.Shard{s.source, s.target} {
			old.MustWrite("FEED", "CREATE", "f")
		}
		s.Migrate(s.ownerOf(moving), joining, quarter(moving))
		s.fixture.check()
	})
}
