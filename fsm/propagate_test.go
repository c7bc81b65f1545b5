package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
)

// effectsOf returns a machine and a string that receives the commands propagated by its last entry, joined by " | ".
// RESTORE payloads are shown as "...".
func effectsOf(t *testing.T) (*machine, *string) {
	m, emitted := newMachine(), new(string)
	m.OnPropagate(func(_ uint64, stream []byte) {
		var lines []string
		for len(stream) > 0 {
			var args [][]byte
			args, stream = nextCommand(t, stream)
			if string(args[0]) == "RESTORE" {
				args[3] = []byte("...")
			}
			lines = append(lines, string(bytes.Join(args, []byte(" "))))
		}
		*emitted = strings.Join(lines, " | ")
	})
	return m, emitted
}

// Commands are propagated as deterministic Redis 7.0 commands. testTime is 1700000000000.
func TestPropagationRules(t *testing.T) {
	m, emitted := effectsOf(t)
	for _, tc := range []struct{ line, want string }{
		{"SET k v", "SELECT 0 | SET k v"},
		{"GET k", ""},
		{"SET k v NX", ""},
		{"SET k v EX 100", "SET k v PXAT 1700000100000"},
		{"SET k w KEEPTTL", "SET k w PXAT 1700000100000"},
		{"SET k x IFEQ w", "SET k x"},
		{"SETEX k 10 v", "SET k v PXAT 1700000010000"},
		{"GETEX k PERSIST", "PERSIST k"},
		{"EXPIRE k 5", "PEXPIREAT k 1700000005000"},
		{"EXPIRE k -1", "DEL k"},
		{"GETDEL k", ""},
		{"INCR n", "INCR n"},
		{"INCRBYFLOAT n 0.5", "SET n 1.5"},
		{"APPEND n x", "APPEND n x"},
		{"GETDEL n", "DEL n"},
		{"MSET a 1 b 2", "MSET a 1 b 2"},
		{"RENAME a c", "RENAME a c"},
		{"BITOP NOT c b", "SET c \xcd"},
		{"SADD s x", "SADD s x"},
		{"SADD s x", ""},
		{"SPOP s", "DEL s"},
		{"SADD s x", "SADD s x"},
		{"SUNIONSTORE t s", "RESTORE t 0 ... REPLACE ABSTTL"},
		{"SPOP t 5", "DEL t"},
		{"RPUSH l 1 2 3 4 5 6", "RPUSH l 1 2 3 4 5 6"},
		{"BLPOP none l 1", "LPOP l"},
		{"BRPOP l 1", "RPOP l"},
		{"BLMPOP 1 2 none l LEFT COUNT 2", "LMPOP 1 l LEFT COUNT 2"},
		{"BLMOVE l l LEFT RIGHT 1", "LMOVE l l LEFT RIGHT"},
		{"BRPOPLPUSH l l 1", "RPOPLPUSH l l"},
		{"ZADD z 1 a 2 b 3 c", "ZADD z 1 a 2 b 3 c"},
		{"BZPOPMAX z 1", "ZPOPMAX z"},
		{"BZMPOP 1 1 z MIN", "ZMPOP 1 z MIN"},
		{"HSET h f 1", "HSET h f 1"},
		{"HINCRBYFLOAT h f 0.5", "HSET h f 1.5"},
		{"HSETNX h f 2", ""},
		{"HSETEX h EX 5 FIELDS 2 f 1 g 2", "MULTI | HSET h f 1 | HSET h g 2 | EXEC"},
		{"HEXPIRE h 5 FIELDS 1 f", ""},
		{"HEXPIRE h 0 FIELDS 1 f", "HDEL h f"},
		{"COPY h i", "RESTORE i 0 ... REPLACE ABSTTL"},
		{"HGETDEL h FIELDS 1 g", "DEL h"},
		{"XADD x * f v", "XADD x 1700000000000-0 f v"},
		{"XADD x MAXLEN ~ 10 * f v", "XADD x MAXLEN 2 1700000000000-1 f v"},
		{"XTRIM x MAXLEN 1", "XTRIM x MAXLEN 1"},
		{"XGROUP CREATE x g 0", "XGROUP CREATE x g 0"},
		{"XREADGROUP GROUP g c STREAMS x >", "MULTI | XGROUP CREATECONSUMER x g c | " +
			"XCLAIM x g c 0 1700000000000-1 TIME 1700000000000 RETRYCOUNT 1 FORCE JUSTID | XGROUP SETID x g 1700000000000-1 ENTRIESREAD 2 | EXEC"},
		{"XCLAIM x g d 0 1700000000000-1", "MULTI | XGROUP CREATECONSUMER x g d | " +
			"XCLAIM x g d 0 1700000000000-1 TIME 1700000000000 RETRYCOUNT 2 FORCE JUSTID | EXEC"},
		{"XACK x g 1700000000000-1", "XACK x g 1700000000000-1"},
		{"XDELEX x IDS 1 1700000000000-1", "XDEL x 1700000000000-1"},
		{"PUBLISH ch text", "PUBLISH ch text"},
		{"EVAL redis.call('incr','n')redis.call('incr','n')return(redis.call('get','n')) 0", "MULTI | incr n | incr n | EXEC"},
		{"MOVE n 1", "MOVE n 1"},
		{"SWAPDB 0 1", "SWAPDB 0 1"},
		{"FLUSHALL", "MULTI | FLUSHDB | SELECT 1 | FLUSHDB | EXEC"},
	} {
		*emitted = ""
		execute(t, m, tc.line)
		if *emitted != tc.want {
			t.Errorf("%s\n  emits %q\n  want  %q", tc.line, *emitted, tc.want)
		}
	}
}

// The removal of an expired key or field is propagated, ahead of the call that triggered it.
func TestPropagateExpiry(t *testing.T) {
	m, emitted := effectsOf(t)
	now := int64(testTime)
	apply := func(k EntryKind, after int64, body []byte) string {
		t.Helper()
		*emitted = ""
		now += after
		applyNext(t, m, rawEntry(k, now, body))
		return *emitted
	}
	calls := func(after int64, lines ...string) string {
		t.Helper()
		b, _ := encodeCalls(lines...)
		return apply(EntryCalls, after, b)
	}
	calls(0, "SET a 1 PX 5", "SET b 1 PX 5", "HSET h f 1 g 1", "HPEXPIRE h 5 FIELDS 1 f", "RPUSH l x")
	if got := calls(10, "INCR a"); got != "MULTI | DEL a | INCR a | EXEC" {
		t.Errorf("a call that meets an expired key emits %q", got)
	}
	if got := apply(EntryExpire, 0, []byte{9, 0, 0, 0}); got != "DEL b | HDEL h f" {
		t.Errorf("the removal emits %q", got)
	}
	m.Snapshot()
	if got := calls(0, "LPOP l"); got != "SELECT 0 | LPOP l" {
		t.Errorf("after a snapshot the stream has %q", got)
	}
	if got := calls(0, "BLPOP l 0"); got != "" {
		t.Errorf("a wait emits %q", got)
	}
	if got := calls(0, "RPUSH l y"); got != "RPUSH l y | LPOP l" {
		t.Errorf("a push to a blocked call emits %q", got)
	}
	m.OnPropagate(nil)
	if got := calls(0, "SET a 1"); got != "" || len(m.core.Propagation.Modified) > 0 {
		t.Errorf("without a listener the stream has %q", got)
	}
}

// A panic in a rule does not affect the reply, and forces replicas to resynchronize.
func TestPropagationPanic(t *testing.T) {
	m := newMachine()
	begun := 0
	m.OnPropagate(func(_ uint64, stream []byte) {
		if stream == nil {
			begun++
		}
	})
	c := engine.CommandOf(engine.Table.Get("append"))
	was := c.Propagate
	defer func() { c.Propagate = was }()
	c.Propagate = func(*engine.Tx, *command.Call) { panic("a fault") }
	if got := execute(t, m, "APPEND k abc"); got != "(integer) 3" || begun != 1 || m.TakePanic() == "" {
		t.Errorf("replied %s, %d resynchronizations", got, begun)
	}
	execute(t, m, "SET k v")
	if begun != 1 {
		t.Error("a second resynchronization")
	}
}

// Restoring a snapshot forces replicas to resynchronize.
func TestPropagateAfterRestore(t *testing.T) {
	m := newMachine()
	execute(t, m, "SET k v")
	file := snapshotOf(t, m)
	begun := 0
	m.OnPropagate(func(index uint64, stream []byte) {
		if stream == nil && index == 1 {
			begun++
		}
	})
	if err := m.Restore(bytes.NewReader(file)); err != nil || begun != 1 {
		t.Errorf("notified %d times, %v", begun, err)
	}
}

// An eviction that wakes a blocked call is propagated, regardless of that call's rule.
func TestPropagateEviction(t *testing.T) {
	m, emitted := effectsOf(t)
	for _, line := range []string{"XGROUP CREATE x g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"} {
		applyNext(t, m, entryOf(testTime, 0, strings.Fields(line)))
	}
	x := itemOf(m, "x")
	body := evict.Append(nil, 0, x.Version, "x")
	applyNext(t, m, rawEntry(EntryEvict, testTime, body))
	if *emitted != "DEL x" || m.BlockedCount() != 0 {
		t.Errorf("%q, %d wait", *emitted, m.BlockedCount())
	}
}

// BenchmarkEffects measures SET with and without a replica.
func BenchmarkEffects(b *testing.B) {
	for name, listen := range map[string]func(uint64, []byte){"nobody follows": nil, "followed": func(uint64, []byte) {}} {
		b.Run(name, func(b *testing.B) {
			m := filled(b, setOf(100))
			m.OnPropagate(listen)
			benchEntriesOn(b, m, benchEntries(setOf(100)))
		})
	}
}
