package resp_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestWaitAOF(t *testing.T) {
	expectAll(t, resptest.Start(t, "appendonly no", "appendfsync no").Dial(t), `
		CONFIG GET appendonly => ["appendonly", "yes"]
		SET k v => OK
		WAITAOF 1 0 0 => [1, 0]
		WAITAOF 0 1 1 => [1, 0]
		WAITAOF 2 0 0 => (error) ERR value is out of range, value must between 0 and 1
		WAITAOF 0 -1 0 => (error) ERR value is out of range, must be positive
		WAITAOF 0 0 -1 => (error) ERR timeout is negative
		EVAL return(redis.call('waitaof',1,1,0)) 0 => [1, 0]
		EVAL redis.call('incr','n')return{redis.call('wait',1,0),redis.call('incr','n')} 0 => [0, 2]
		MULTI => OK
		WAITAOF 1 1 0 => QUEUED
		EXEC => [[1, 0]]`)
}

func TestCommandLog(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		expectAll(t, s.Dial(t), `
			CONFIG SET commandlog-request-larger-than 37 commandlog-reply-larger-than 17 => OK
			SET k 0123456789 => OK
			SET l 012345678 => OK
			MULTI => OK
			GET l => QUEUED
			GET k => QUEUED
			PING => QUEUED
			EXEC => ["012345678", "0123456789", PONG]
			COMMANDLOG GET 1 large-request => [[1, ~, 37, ["SET", "k", "0123456789"], "127.0.0.1:~", ""]]
			COMMANDLOG LEN large-reply => (integer) 2
			COMMANDLOG RESET large-reply => OK
			GET k => "0123456789"
			COMMANDLOG GET -1 large-reply => [[2, ~, 17, ["GET", "k"], "127.0.0.1:~", ""]]
			CONFIG SET commandlog-large-request-max-len 1 slowlog-max-len 1 slowlog-log-slower-than 0 => OK
			AUTH default secret-word => OK
			COMMANDLOG GET 9 large-request => [[~, ~, 45, ["AUTH", "(redacted)", "(redacted)"], "127.0.0.1:~", ""]]
			COMMANDLOG LEN slow => (integer) 1
			COMMANDLOG LEN x => (error) ERR type should be one of the following: slow, large-request, large-reply`)
	})
}

func TestSlotStats(t *testing.T) {
	expectAll(t, resptest.Start(t, "cluster-enabled yes").Dial(t), `
		MSET a 1 {a}2 2 b 3 => OK
		CLUSTER SLOT-STATS ORDERBY key-count LIMIT 2 => [[15495, ["key-count", 2]], [3300, ["key-count", 1]]]
		CLUSTER SLOT-STATS ORDERBY key-count ASC LIMIT 1 => [[0, ["key-count", 0]]]
		CLUSTER SLOT-STATS ORDERBY cpu-usec => (error) ERR Unrecognized sort metric for ORDERBY.
		CLUSTER SLOT-STATS SLOTSRANGE 2 1 => (error) ERR Start slot number 2 is greater than end slot number 1
		CONFIG SET cluster-slot-stats-enabled yes => OK
		SET b x => OK
		GET b => "x"
		CLUSTER SLOT-STATS ORDERBY network-bytes-in LIMIT 1 => [[3300, ["key-count", 1, "cpu-usec", ~, "network-bytes-in", 47, "network-bytes-out", 12]]]
		CONFIG RESETSTAT => OK
		CLUSTER SLOT-STATS SLOTSRANGE 3300 3300 => [[3300, ["key-count", 1, "cpu-usec", 0, "network-bytes-in", 0, "network-bytes-out", 0]]]`)
}

func TestHotKeys(t *testing.T) {
	var seconds atomic.Int64
	clock := func(o *resp.Options) { o.Now = func() time.Time { return time.Unix(1+seconds.Load(), 0) } }
	c := resptest.StartWith(t, clock, "cluster-enabled yes").Dial(t)
	expectAll(t, c, `
		HOTKEYS STOP => (nil)
		HOTKEYS START METRICS 1 NET SLOTS 2 1 1 => (error) ERR duplicate slot number
		HOTKEYS START METRICS 2 CPU NET SLOTS 4 15495 3 1 2 DURATION 5 => OK
		HOTKEYS START METRICS 1 NET => (error) ERR hotkey tracking session already in progress
		HOTKEYS RESET => (error) ERR hotkey tracking session in progress, stop tracking first
		SET a 1 => OK
		SET b 1 => OK`)
	seconds.Store(5)
	testenv.Eventually(t, "the session ends", func() bool { return strings.Contains(rendered(t, c, "HOTKEYS", "GET"), `active", 0`) })
	expectAll(t, c, `
		SET a 1 => OK
		HOTKEYS GET => [["tracking-active", 0, "sample-ratio", 1, "selected-slots", [[1, 3], [15495]], `+
		`"all-commands-selected-slots-us", ~, "all-commands-all-slots-us", ~, "net-bytes-all-commands-selected-slots", 32, `+
		`"net-bytes-all-commands-all-slots", 64, "collection-start-time-unix-ms", 1000, "collection-duration-ms", 5000, `+
		`"total-cpu-time-user-ms", ~, "total-cpu-time-sys-ms", ~, "total-net-bytes", 32, "by-cpu-time-us", ["a", ~], `+
		`"by-net-bytes", ["a", 32]]]
		HOTKEYS RESET => OK
		HOTKEYS GET => (nil)`)
}

// stallingBackend takes an hour of the server's clock for INFO, all of it behind a slow entry. Its commits and reads
// really wait, and it adds up for how long they have not.
type stallingBackend struct {
	resp.Backend
	times writetime.Tracker
	busy  atomic.Int64
}

func (b *stallingBackend) WriteTimes() *writetime.Tracker { return &b.times }

func (b *stallingBackend) afterWait(work func()) {
	time.Sleep(2 * time.Millisecond)
	start := time.Now()
	work()
	b.busy.Add(int64(time.Since(start)))
}

func (b *stallingBackend) Propose(ps ...*command.Proposal) {
	b.afterWait(func() { b.Backend.Propose(ps...) })
}

func (b *stallingBackend) View(calls []command.Call, o command.ReadOptions, r command.Reply) (valid bool) {
	b.afterWait(func() { valid = b.Backend.View(calls, o, r) })
	return valid
}

func (b *stallingBackend) KeyspaceInfo() []info.Keyspace {
	b.times.Applied(1, 1, time.Hour)
	return nil
}

func TestSlowLogCountsNoWait(t *testing.T) {
	b := new(stallingBackend)
	c := resptest.StartWith(t, func(o *resp.Options) {
		b.Backend, o.Backend = o.Backend, b
		o.Now = func() time.Time { return time.Unix(1, 0).Add(b.times.Stalled()) }
		o.NoEventLoops = true // Each reply then follows the return of the backend's method.
	}, "slowlog-log-slower-than 0").Dial(t)
	expectAll(t, c, `
		SET k v => OK
		GET k => "v"
		MULTI => OK
		INCR n => QUEUED
		EXEC => [1]`)
	text(t, c, "XREAD", "BLOCK", "5", "STREAMS", "s", "$")
	text(t, c, "INFO", "keyspace")
	text(t, c, "EVAL", "redis.call('incr', 'n') for i = 1, 10000 do end", "0")
	entries := must(c.Do("SLOWLOG", "GET", "7")).Elems
	var logged time.Duration
	for _, entry := range entries {
		logged += time.Duration(entry.Elems[2].Int) * time.Microsecond
	}
	if busy := time.Duration(b.busy.Load()); logged > busy || entries[0].Elems[2].Int == 0 {
		t.Errorf("the backend has worked for %v, but the log is %v", busy, entries)
	}
}
