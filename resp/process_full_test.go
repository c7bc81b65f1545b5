package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWriteThatFullMemoryRefusesKeepsItsPosition(t *testing.T) {
	for _, c := range []struct {
		n                       int
		commands, want, settled string
	}{
		{5, "RPUSH q x, LPOP q, RPUSH q x, GET k, LPOP q", "-OOM a -OOM v b", "[-OOM a -OOM v b]"},
		{3, "RPUSH q x, PING, LPOP q", "-OOM PONG a", "[-OOM a]"},
		{3, "LPOP q, MULTI, RPUSH q x, EXEC, LPOP q", "a OK -OOM -EXECABORT b", "[a -OOM b]"},
		{3, "DEL none, RPUSH q x, LPOP q", "0 -OOM a", "[0 -OOM a]"},
		// No later command needs the position of the last.
		{2, "LPOP q, RPUSH q x", "a -OOM", "[a]"},
		{1, "RPUSH q x", "-OOM", "[]"},
		// A position cannot be taken behind a command that has stayed outside the log.
		{3, "NO-SUCH, RPUSH q x, LPOP q", "-ERR -OOM -SKIPPED", "[]"},
		{3, "KEYS k, RPUSH q x, LPOP q", "[k] -SKIPPED -SKIPPED", "[]"},
		{2, "MULTI, NO-SUCH, EXEC, LPOP q", "OK -ERR -EXECABORT -SKIPPED", "[]"},
	} {
		_, s, dial := startMixing(t)
		expect(t, s.Dial(t), "3", "RPUSH", "q", "a", "b", "c")
		s.Backend.SetEviction(fsm.Eviction{Limit: 1})
		l := openLink(t, dial())
		l.expectMixed(c.n, c.commands, c.want)
		l.expectSettled(dial(), c.settled)
	}
}

func TestStandInOfASettledBatchIsSkipped(t *testing.T) {
	_, s, dial := startMixing(t)
	s.Backend.SetEviction(fsm.Eviction{Limit: 1})
	l := openLink(t, dial())
	expectPipeline(t, dial(), "REDOUBT LINK SETTLE "+l.id+" 1", "[]")
	l.expectMixed(2, "RPUSH q x, LPOP q", "-SKIPPED -SKIPPED")
}

func TestStandInCountsAsItsRefusedWrite(t *testing.T) {
	_, s, dial := startMixing(t)
	s.Backend.SetEviction(fsm.Eviction{Limit: 1})
	openLink(t, dial()).expectMixed(3, "INCR n, INCR n, LPOP k", "-OOM -OOM -WRONGTYPE")
	stats := text(t, s.Dial(t), "INFO", "commandstats", "errorstats")
	testenv.Contains(t, stats, "rejected_calls=2,failed_calls=0")
	testenv.Contains(t, stats, "rejected_calls=0,failed_calls=1")
	testenv.Contains(t, stats, "errorstat_OOM:count=2")
	if strings.Contains(stats, "feed") {
		t.Error(stats)
	}
}

func TestWriteThatAFullDiskRefusesKeepsItsPosition(t *testing.T) {
	b, s, dial := startMixing(t)
	expectPipeline(t, s.Dial(t), "RPUSH q a b c, CONFIG SET write-timeout-ms 100", "3 OK")
	l := openLink(t, dial())
	b.diskFull.Store(true)
	l.expectMixed(6, "INCR n, LPOP q, GET k, MULTI, INCR n, EXEC, LPOP q, INCR n", "-MISCONF a v OK QUEUED -MISCONF b -MISCONF")
	l.expectSettled(dial(), "[-OOM a v -OOM b]")

	// After a sealed refusal, a proxy would send the pop to another node without settling the batch.
	text(t, l.Conn, "REDOUBT", "LINK", "HELLO")
	l.begin(3, "INCR n, LPOP q, INCR n")
	first, _, last := receive(t, l.Conn), receive(t, l.Conn), receive(t, l.Conn)
	if strings.Contains(first.Str, "#") || !strings.Contains(last.Str, "#") {
		t.Errorf("only a refusal without a position may have a seal: %q, %q", first.Str, last.Str)
	}
}
