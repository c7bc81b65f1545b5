package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// entries runs a command and returns the number of log entries that it took.
func entries(t *testing.T, s *resptest.Server, c *respclient.Conn, want string, args ...string) int64 {
	t.Helper()
	before := s.Backend.Entries()
	expect(t, c, want, args...)
	return s.Backend.Entries() - before
}

// A read-only script takes no log entry once it is cached. A script that writes takes one.
func TestScriptsThatRead(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		expect(t, c, "OK", "SET", "k", "v")
		expect(t, c, "l", "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('get', function(k) return redis.call('get', k[1]) end)\n"+
			"redis.register_function('incr', function(k) redis.call('get', 'k') return redis.call('incr', k[1]) end)")
		const reads, writes = `return redis.call("get", KEYS[1])`, `redis.call("get", "k") return redis.call("incr", KEYS[1])`
		for i, step := range []struct {
			args []string
			want string
			took int64
		}{
			{[]string{"EVAL", reads, "1", "k"}, "v", 1}, // it is loaded on all nodes
			{[]string{"EVAL", reads, "1", "k"}, "v", 0},
			{[]string{"EVALSHA", "97bb2e23f4f0f8e3f5d0bbd3bb8ba2a2fbee07ea", "1", "k"}, "-NOSCRIPT No matching script. Please use EVAL.", 0},
			{[]string{"FCALL", "get", "1", "k"}, "v", 0},
			{[]string{"EVAL", writes, "1", "n"}, "1", 1},
			{[]string{"EVAL", writes, "1", "n"}, "2", 1},
			{[]string{"FCALL", "incr", "1", "n"}, "3", 1},
			{[]string{"EVAL", `return redis.call("publish", "c", "m")`, "0"}, "0", 1},
			{[]string{"EVAL_RO", `return 1`, "0"}, "1", 1},
			{[]string{"EVAL", `return 1`, "0"}, "1", 0},
		} {
			if took := entries(t, s, c, step.want, step.args...); took != step.took {
				t.Errorf("%d: %q took %d entries, want %d", i, step.args, took, step.took)
			}
		}
		stats := text(t, c, "INFO", "commandstats")
		testenv.Contains(t, stats, "cmdstat_eval:calls=6,", "cmdstat_incr:calls=3,", "cmdstat_get:calls=6,", "cmdstat_fcall:calls=2,")
	})
}

// A transaction of read-only scripts takes no entry. One that turns out to write is applied once, with its watches.
func TestScriptsInTransactions(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, other := s.Dial(t), s.Dial(t)
		run := func(want, source string) {
			t.Helper()
			expect(t, c, "OK", "MULTI")
			expect(t, c, "QUEUED", "EVAL", source, "0")
			expect(t, c, "QUEUED", "PING")
			if got := rendered(t, c, "EXEC"); got != want {
				t.Errorf("%s: %s, want %s", source, got, want)
			}
		}
		const incr = `return redis.call("incr", "n")`
		expect(t, c, "OK", "WATCH", "w")
		expect(t, other, "OK", "SET", "w", "1")
		run("(nil array)", incr)
		expect(t, c, "", "GET", "n")
		expect(t, c, "OK", "WATCH", "w")
		run("[1, PONG]", incr)
		run("[2, PONG]", incr)
		run(`["2", PONG]`, `return redis.call("get", "n")`)
		before := s.Backend.Entries()
		run(`["2", PONG]`, `return redis.call("get", "n")`)
		if took := s.Backend.Entries() - before; took != 0 {
			t.Errorf("%d entries", took)
		}
	})
}

// An endless read-only script makes other clients get BUSY until it is killed.
func TestKillScript(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		s.SetTimeouts(testTimeout)
		c, other := s.Dial(t), s.Dial(t)
		expect(t, c, "l", "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() while true do end end)")
		for _, k := range []struct{ kill, wrong, busy, name string }{
			{"SCRIPT", "FUNCTION", "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.", "EVAL"},
			{"FUNCTION", "SCRIPT", "-BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.", "FCALL"},
		} {
			expect(t, other, "-NOTBUSY No scripts in execution right now.", k.kill, "KILL")
			what := map[string]string{"EVAL": "local f = function() while true do end end while true do pcall(f) end", "FCALL": "f"}[k.name]
			send(t, c, k.name, what, "0")
			testenv.Eventually(t, "others are refused", func() bool { return text(t, other, "PING") == k.busy })
			expect(t, other, k.busy, "SHUTDOWN")
			expect(t, other, "OK", "MULTI")
			expect(t, other, k.busy, "GET", "k")
			expect(t, other, "-EXECABORT Transaction discarded because of: "+k.busy[1:], "EXEC")
			expect(t, other, k.busy, k.wrong, "KILL")
			if stats := rendered(t, other, "FUNCTION", "STATS"); !strings.Contains(stats, `"command", ["`+k.name+`", "`+what+`", "0"]`) {
				t.Errorf("FUNCTION STATS: %s", stats)
			}
			expect(t, other, "OK", k.kill, "KILL")
			if v, err := c.Receive(); err != nil || !strings.HasPrefix(v.Str, "ERR Script killed by user") {
				t.Errorf("%v %v", v, err)
			}
			expect(t, other, "PONG", "PING")
		}
	}, "busy-reply-threshold 20")
}

// CLIENT PAUSE WRITE holds scripts unless they are declared read-only.
func TestScriptsDuringAPause(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, other := s.Dial(t), s.Dial(t)
		expect(t, other, "OK", "CLIENT", "PAUSE", "100000", "WRITE")
		expect(t, c, "1", "EVAL", "#!lua flags=no-writes\nreturn 1", "0")
		expect(t, c, "1", "EVAL_RO", "return 1", "0")
		send(t, c, "EVAL", "return 2", "0")
		awaitInfo(t, other, "blocked_clients:1")
		expect(t, other, "OK", "CLIENT", "UNPAUSE")
		if v, err := c.Receive(); err != nil || v.Int != 2 {
			t.Errorf("%v %v", v, err)
		}
	})
}

// An event loop tries a script whose last run was a brief read. If the next run needs more, it must have the same
// effects as on a goroutine, and each of them once.
func TestBriefScriptThatNeedsMore(t *testing.T) {
	const source = `local v = redis.call("get", "k")
		if ARGV[1] == "write" then redis.call("incr", "n") end
		if ARGV[1] == "node" then redis.call("slowlog", "len") redis.call("info", "memory") end
		if ARGV[1] == "long" then for i = 1, 100000 do end end
		return v`
	for need, wantEntries := range map[string]int64{"nothing": 0, "write": 1, "node": 0, "long": 0, "cache": 1} {
		t.Run(need, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, s *resptest.Server) {
				c := s.Dial(t)
				expect(t, c, "OK", "SET", "k", "v")
				for range 3 {
					expect(t, c, "v", "EVAL", source, "0")
				}
				if need == "cache" {
					expect(t, c, "OK", "SCRIPT", "FLUSH")
				}
				if took := entries(t, s, c, "v", "EVAL", source, "0", need); took != wantEntries {
					t.Errorf("it took %d entries, want %d", took, wantEntries)
				}
				testenv.Contains(t, text(t, c, "INFO", "all"), "cmdstat_eval:calls=4,", "cmdstat_get:calls=4,", "keyspace_hits:4\r")
			})
		})
	}
}
