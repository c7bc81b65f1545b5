package resp_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// The slots of the keys a and b. The server's shard starts with 0-8191, which has b and c.
const slotA, slotB = 15495, 3300

const (
	movedA    = "(error) MOVED 15495 127.0.0.1:21"
	movedB    = "(error) MOVED 3300 127.0.0.1:21"
	crossSlot = "(error) " + command.ErrCrossSlot
)

// shardBackend lets a test decide what the shard manager and Raft would.
type shardBackend struct {
	*resptest.Backend
	loading, throttlesB atomic.Bool
	// overtake runs once, after a command has been routed and before the state machine executes it.
	overtake atomic.Pointer[func()]
	status   atomic.Pointer[slots.Status]
	requests chan slots.Request
}

func (b *shardBackend) Loading() bool                     { return b.loading.Load() }
func (b *shardBackend) LeaderAddr() string                { return "127.0.0.1:12" }
func (b *shardBackend) Throttled(slot int) bool           { return slot == slotB && b.throttlesB.Load() }
func (b *shardBackend) WriteDelay(_, _ int) time.Duration { return time.Hour }

func (b *shardBackend) NodeInfo() info.Node {
	n := b.Backend.NodeInfo()
	n.RespAddr = "127.0.0.1:11"
	return n
}

func (b *shardBackend) ConfirmRead() error {
	if f := b.overtake.Swap(nil); f != nil {
		(*f)()
	}
	return nil
}

func (b *shardBackend) ConfirmReadAsync(done func(error)) { go func() { done(b.ConfirmRead()) }() }

func (b *shardBackend) Propose(ps ...*command.Proposal) {
	_ = b.ConfirmRead()
	b.Backend.Propose(ps...)
}

func (b *shardBackend) ShardsStatus(context.Context) slots.Status { return *b.status.Load() }

func (b *shardBackend) ShardsAdmin(_ context.Context, req slots.Request) (bool, error) {
	if req.Action != slots.ActionMigrate && req.Action != slots.ActionCancel {
		return req.Action == slots.ActionRemove, errors.New("no")
	}
	b.requests <- req
	return false, nil
}

// twoShards is a server of the shard "test". The test plays the shard "other", which has no keys.
type twoShards struct {
	*resptest.Server
	t       *testing.T
	backend *shardBackend
	other   *slots.State
}

func startTwoShards(t *testing.T, lines ...string) *twoShards {
	s := &twoShards{t: t, backend: &shardBackend{requests: make(chan slots.Request, 4)}}
	s.backend.status.Store(&slots.Status{Cluster: "test", Self: "test"})
	s.Server = resptest.StartWith(t, func(o *resp.Options) {
		s.backend.Backend, o.Backend = o.Backend.(*resptest.Backend), s.backend
	}, lines...)
	s.SetTimeouts(time.Hour)
	s.split()
	return s
}

// split adds the other shard, and gives it half of the slots.
func (s *twoShards) split() {
	s.here(slots.Step{Op: slots.OpFound})
	s.there(slots.Step{Op: slots.OpJoin, Report: &s.Backend.Slots().Report})
	s.exchange()
	s.complete(s.release(slots.Range(8192, 16383)))
	s.here(slots.Step{Op: slots.OpSweep})
}

func (s *twoShards) here(step slots.Step) {
	if err := s.Backend.Step(step); err != nil {
		s.t.Errorf("%s: %v", step.Op, err)
	}
}

func (s *twoShards) there(step slots.Step) { s.other = must(s.other.Apply("other", 1, step)) }

func (s *twoShards) exchange() {
	s.here(slots.Step{Op: slots.OpObserve, Report: &s.other.Report})
	s.there(slots.Step{Op: slots.OpObserve, Report: &s.Backend.Slots().Report})
	s.setRoutes(s.Backend.Slots(), false)
}

func (s *twoShards) setRoutes(own *slots.State, otherIsDown bool) {
	page := func(st *slots.State) *slots.ShardInfo {
		return &slots.ShardInfo{Shard: st.Shard, Owned: st.Owned, Epoch: st.Epoch, Releases: st.Releases, Fenced: st.Fenced}
	}
	other := page(s.other)
	other.Unreachable, other.Nodes = otherIsDown, []slots.Node{
		{ID: slots.NodeID("test", "other", "n1"), RespAddr: "127.0.0.1:21", RaftAddr: "127.0.0.1:31", Leader: true, Online: true},
		{ID: slots.NodeID("test", "other", "n2"), RespAddr: "127.0.0.1:22", RaftAddr: "127.0.0.1:32", Online: true, Offset: 7},
		{ID: slots.NodeID("test", "other", "n3"), RespAddr: "127.0.0.1:23", Witness: true, Online: true},
	}
	s.Backend.SetRoutingTable(slots.NewRoutingTable("test", "test", []*slots.ShardInfo{page(own), other}, s.Backend.RoutingTable()))
}

// prepareRelease begins a move to the other shard. The routing table is written ahead, as the release needs it for its
// replies.
func (s *twoShards) prepareRelease(set slots.Set) slots.Step {
	id := strconv.Itoa(len(s.other.Migrations))
	s.there(slots.Step{Op: slots.OpMigrate, Migration: id, Shard: "test", Slots: set})
	s.there(slots.Step{Op: slots.OpBegin, Migration: id, Report: &s.Backend.Slots().Report})
	step := slots.Step{Op: slots.OpRelease, Move: &s.other.Import.Move}
	s.setRoutes(must(s.Backend.Slots().Apply("test", 1, step)), false)
	return step
}

func (s *twoShards) release(set slots.Set) *slots.Move {
	step := s.prepareRelease(set)
	s.here(step)
	return step.Move
}

// complete makes the other shard the owner of released slots.
func (s *twoShards) complete(move *slots.Move) {
	proof, _ := s.Backend.Slots().Released(move)
	s.there(slots.Step{Op: slots.OpBatch, Move: move, Batch: slots.Batch{Seq: 1, Synced: true, Release: proof}})
	s.exchange()
}

// importA brings a move of slotA up to its release, and returns the step that would complete it.
func (s *twoShards) importA() slots.Step {
	s.here(slots.Step{Op: slots.OpMigrate, Migration: "a", Shard: "other", Slots: only(slotA)})
	s.here(slots.Step{Op: slots.OpBegin, Migration: "a", Report: &s.other.Report})
	move := &s.Backend.Slots().Import.Move
	s.here(slots.Step{Op: slots.OpBatch, Move: move, Batch: slots.Batch{Seq: 1, Synced: true}})
	s.there(slots.Step{Op: slots.OpRelease, Move: move})
	proof, _ := s.other.Released(move)
	return slots.Step{Op: slots.OpBatch, Move: move, Batch: slots.Batch{Seq: 2, Synced: true, Release: proof}}
}

func (s *twoShards) awaitHeld(clients int) {
	s.t.Helper()
	awaitInfo(s.t, s.Dial(s.t), "blocked_clients:"+strconv.Itoa(clients))
}

// pipeline sends commands on a new connection.
func (s *twoShards) pipeline(lines ...string) *respclient.Conn {
	c := s.Dial(s.t)
	sendRaw(s.t, c, encode(lines...))
	return c
}

func only(slot int) slots.Set { return slots.Range(slot, slot) }

func expectReplies(t *testing.T, c *respclient.Conn, replies ...string) {
	t.Helper()
	for i, want := range replies {
		if got := replytest.Render(receive(t, c)); got != want {
			t.Fatalf("reply %d: %s, want %s", i, got, want)
		}
	}
}

func TestShardIsInClusterMode(t *testing.T) {
	c := startTwoShards(t).Dial(t)
	expectAll(t, c, `
		CONFIG GET cluster-enabled => ["cluster-enabled", "yes"]
		READONLY => OK
		REPLICAOF 127.0.0.1 0 => (error) ERR 127.0.0.1:0 is not a member of this shard; use 'redoubt import' to import from a Redis server into all shards`)
	testenv.Contains(t, text(t, c, "INFO"), "redis_mode:cluster", "cluster_enabled:1", "cluster_shards:2", "shard_slots:8192")
	testenv.Contains(t, rendered(t, c, "HELLO"), `"mode", "cluster"`)
}

func TestShardSubscriptionsEndWithTheirSlot(t *testing.T) {
	s := startTwoShards(t)
	c := s.pipeline("SSUBSCRIBE b", "SSUBSCRIBE c", "SUBSCRIBE b")
	expectReplies(t, c, `["ssubscribe", "b", 1]`, `["ssubscribe", "c", 2]`, `["subscribe", "b", 1]`)
	expectAll(t, s.Dial(t), "SPUBLISH b last => (integer) 1")
	s.complete(s.release(only(slotB)))
	expectReplies(t, c, `["smessage", "b", "last"]`, `["sunsubscribe", "b", 1]`)
	expectAll(t, s.Dial(t), `
		PUBSUB SHARDCHANNELS => ["c"]
		PUBLISH b still => (integer) 1`)
	expectReplies(t, c, `["message", "b", "still"]`)
}

func TestShardsCommand(t *testing.T) {
	c := startTwoShards(t).Dial(t)
	expectAll(t, c, `
		REDOUBT SHARDS USAGE => "[]"
		REDOUBT SHARDS ADMIN {"action":"cancel"} => OK
		REDOUBT SHARDS ADMIN {"action":"remove"} => (error) TRYAGAIN no
		REDOUBT SHARDS ADMIN {} => (error) ERR no
		REDOUBT SHARDS ADMIN { => (error) ERR invalid request: unexpected end of JSON input
		REDOUBT SHARDS ADMIN => (error) ERR syntax error
		SET b 1 => OK`)
	testenv.Contains(t, text(t, c, "REDOUBT", "SHARDS", "USAGE"), `[{"slot":3300,"keys":1,`)
	testenv.Contains(t, text(t, c, "REDOUBT", "SHARDS", "STATUS"), `"self":"test"`)
}

func TestRemovedShardSendsSubscribersAway(t *testing.T) {
	s := startTwoShards(t)
	subscriber, c := s.Dial(t), s.Dial(t)
	must(subscriber.Do("SUBSCRIBE", "news"))
	s.complete(s.release(slots.Range(0, 8191)))
	s.here(slots.Step{Op: slots.OpLeave})
	expectClosed(t, subscriber)
	const removed = "-CLUSTERDOWN this shard was removed from its cluster; nothing was done"
	expect(t, c, removed, "PUBLISH", "news", "x")
	expect(t, c, removed, "SUBSCRIBE", "news")
}
