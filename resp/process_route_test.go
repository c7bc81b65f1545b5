package resp_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// The replies are those of Valkey 9.1, and for SUNSUBSCRIBE that of Redis 8.8.
func TestRouting(t *testing.T) {
	expectAll(t, startTwoShards(t, "cluster-enabled yes").Dial(t), strings.NewReplacer("MOVED", movedA, "CROSS", crossSlot).Replace(`
		MSET b 1 {b}x 2 => OK
		SET a 1 => MOVED
		GET a => MOVED
		BLPOP a 0 => MOVED
		EVAL return 1 a => MOVED
		WATCH a => MOVED
		SSUBSCRIBE a => MOVED
		SPUBLISH a 1 => MOVED
		MIGRATE 127.0.0.1 0 a 0 1 => MOVED
		MGET b c => CROSS
		MGET a b => CROSS
		WATCH b c => CROSS
		SSUBSCRIBE b c => CROSS
		SUNSUBSCRIBE a => ["sunsubscribe", "a", 0]
		PUBLISH a 1 => (integer) 0
		MULTI => OK
		SET b 3 => QUEUED
		SET c 3 => QUEUED
		EXEC => CROSS
		MULTI => OK
		SET a 1 => MOVED
		EXEC => (error) EXECABORT Transaction discarded because of previous errors.
		WATCH b => OK
		MULTI => OK
		INCR c => QUEUED
		EXEC => [1]
		SWAPDB 0 1 => (error) ERR SWAPDB is not allowed in cluster mode
		COPY b b DB 2 => (integer) 1
		MOVE b 1 => (integer) 1
		SELECT 1 => OK
		GET b => "1"`))
}

func TestRoutingAtFollower(t *testing.T) {
	s := startTwoShards(t, "follower-writes forward")
	s.Backend.Follow(true)
	c := s.Dial(t)
	expectAll(t, c, `
		SET b 1 => (error) MOVED 3300 127.0.0.1:12
		EXISTS b => (error) MOVED 3300 127.0.0.1:12
		FLUSHALL => (error) READONLY You can't write against a read only replica.
		SPUBLISH b 1 => (integer) 0
		READONLY => OK
		EXISTS b => (integer) 0
		SET b 1 => (error) MOVED 3300 127.0.0.1:12
		EXISTS a => `+movedA)
	expectAll(t, s.Dial(t), `SSUBSCRIBE b => ["ssubscribe", "b", 1]`)

	// Only the leader knows how these moves have ended.
	s.importA()
	s.release(only(slotB))
	expectAll(t, c, `
		EXISTS a => (error) MOVED 15495 127.0.0.1:12
		EXISTS b => (error) MOVED 3300 127.0.0.1:12
		EXISTS c => (integer) 0`)

	s.backend.loading.Store(true)
	expectAll(t, c, `
		EXISTS c => (error) MOVED 7365 127.0.0.1:12
		CLUSTER SLOTS => (error) LOADING Redis is loading the dataset in memory`)
}

func TestTargetHoldsCommands(t *testing.T) {
	s := startTwoShards(t)
	last := s.importA()
	c, gone := s.pipeline("INCR b", "INCR a", "INCR b", "MULTI", "INCR a", "EXEC"), s.pipeline("INCR a")
	expectReplies(t, c, "(integer) 1")
	s.awaitHeld(2)
	expectAll(t, s.Dial(t), `GET b => "1"`)
	_ = gone.Close() // Its write must not run, because the client may repeat it.
	s.awaitHeld(1)
	s.here(last)
	expectReplies(t, c, "(integer) 1", "(integer) 2", "OK", "QUEUED", "[2]")
}

func TestTargetRedirectsAfterAbandon(t *testing.T) {
	s := startTwoShards(t)
	move := s.importA().Move
	c := s.pipeline("INCR a")
	s.awaitHeld(1)
	s.here(slots.Step{Op: slots.OpAbandon, Move: move})
	expectReplies(t, c, movedA)
}

// A target that has abandoned a move sends clients to the source, so the source must not send them back.
func TestSourceHoldsCommands(t *testing.T) {
	s := startTwoShards(t)
	move := s.release(only(slotB))
	c := s.pipeline("INCR b")
	s.awaitHeld(1)
	s.there(slots.Step{Op: slots.OpCancel, Migration: s.other.Import.Migration})
	s.there(slots.Step{Op: slots.OpSweep, Slots: move.Slots})
	s.exchange()
	expectReplies(t, c, "(integer) 1")

	expectAll(t, c, "MULTI => OK\nINCR b => QUEUED")
	move = s.release(only(slotB))
	sendRaw(t, c, encode("EXEC", "EXEC"))
	s.awaitHeld(1)
	s.complete(move)
	expectReplies(t, c, movedB, "(error) ERR EXEC without MULTI")
}

func TestFencedShardHoldsCommands(t *testing.T) {
	s := startTwoShards(t)
	s.here(slots.Step{Op: slots.OpFence})
	c := s.pipeline("INCR a", "INCR b")
	expectReplies(t, c, movedA)
	s.awaitHeld(1)
	s.exchange()
	s.exchange()
	expectReplies(t, c, "(integer) 1")
}

func TestHoldTimesOut(t *testing.T) {
	s := startTwoShards(t)
	s.SetTimeouts(50 * time.Millisecond)
	s.importA()
	expectAll(t, s.Dial(t), "INCR a => "+movedA)
	s.exchange()
	expectAll(t, s.Dial(t), "INCR a => (error) TRYAGAIN the slot is passing from one shard to another; nothing was done")
	s.here(slots.Step{Op: slots.OpFence})
	testenv.Contains(t, text(t, s.Dial(t), "INCR", "b"), "-CLUSTERDOWN this shard was recovered")
}

func TestPipelineIsHeldOnce(t *testing.T) {
	bothways.Run(t, testPipelineIsHeldOnce)
}

func testPipelineIsHeldOnce(t *testing.T) {
	s := startTwoShards(t)
	s.importA()
	c := respclient.NewConn(dialEitherWay(t, s.Server))
	id := text(t, c, "CLIENT", "ID")
	for range 2 { // A retry is held again.
		sendRaw(t, c, encode(slices.Repeat([]string{"INCR a"}, 500)...))
		s.awaitHeld(1)
		expect(t, s.Dial(t), "1", "CLIENT", "UNBLOCK", id)
		expectReplies(t, c, slices.Repeat([]string{movedA}, 500)...)
	}
}

func TestOnlyWritesToTheSlotAreThrottled(t *testing.T) {
	s := startTwoShards(t)
	s.backend.throttlesB.Store(true)
	c, txn := s.pipeline("INCR c", "EXISTS b", "SPUBLISH b 1", "INCR b"), s.pipeline("MULTI", "INCR b", "EXEC")
	expectReplies(t, c, "(integer) 1", "(integer) 0", "(integer) 0")
	expectReplies(t, txn, "OK", "QUEUED")
	s.awaitHeld(2)
	s.complete(s.release(only(slotB)))
	expectReplies(t, c, movedB)
	expectReplies(t, txn, movedB)
}

// The last command of each case has been routed when its slot leaves.
func TestReleaseOvertakesCommand(t *testing.T) {
	for _, commands := range []string{
		"INCR b", "GET b", "EVAL return 1 b", "BLPOP b 0", "XREAD BLOCK 0 STREAMS b $", "SPUBLISH b 1",
		"MIGRATE 127.0.0.1 0 b 0 1", "MULTI;SELECT 1;HELLO 3;INCR b;EXEC", "MULTI;SELECT 1;GET b;EXEC",
	} {
		t.Run(commands, func(t *testing.T) {
			s := startTwoShards(t)
			step, lines := s.prepareRelease(only(slotB)), strings.Split(commands, ";")
			s.backend.overtake.Store(new(func() { s.here(step) }))
			c := s.pipeline(lines...)
			for range lines[1:] {
				receive(t, c)
			}
			expectReplies(t, c, movedB)
			testenv.Contains(t, text(t, c, "CLIENT", "INFO"), " db=0 ", " multi=-1 ", " resp=2")
			testenv.Contains(t, text(t, c, "INFO", "errorstats"), "errorstat_MOVED:count=1\r")
		})
	}
}

func TestSlotLeavesUnderClients(t *testing.T) {
	s := startTwoShards(t)
	pop, read, watcher := s.pipeline("BLPOP b 0"), s.pipeline("XREAD BLOCK 0 STREAMS b $"), s.pipeline("WATCH b")
	expectReplies(t, watcher, "OK")
	s.awaitHeld(2)
	s.complete(s.release(only(slotB)))
	expectReplies(t, pop, movedB)
	expectReplies(t, read, movedB)
	expectAll(t, watcher, "MULTI => OK\nINCR c => QUEUED\nEXEC => (nil array)")
}

func TestSlotLeavesDuringMigrate(t *testing.T) {
	s := startTwoShards(t)
	step := s.prepareRelease(only(slotB))
	host, port, _ := strings.Cut(resptest.Fake(t, func([]string) string { s.here(step); return "+OK\r\n" }), ":")
	c := s.Dial(t)
	expect(t, c, "OK", "SET", "b", "1")
	testenv.Contains(t, text(t, c, "MIGRATE", host, port, "b", "0", "30000"), "-ERR the target has the keys")
}
