package resp_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// mixingBackend fails a proposal according to the names of its keys.
type mixingBackend struct {
	proxiedBackend
	follows, diskFull atomic.Bool
	// late puts the clock an hour ahead of the log, which cannot catch up.
	late atomic.Bool
}

// startMixing returns a server whose key k has the value v, and a way to connect to its standalone port.
func startMixing(t *testing.T) (*mixingBackend, *resptest.Server, func() *respclient.Conn) {
	b := new(mixingBackend)
	s, dial := startStandalone(t, func(inner resp.Backend) resp.Backend {
		b.proxiedBackend = proxiedBackend{inner, new(atomic.Int64)}
		return b
	})
	return b, s, dial
}

func (b *mixingBackend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		has := func(word string) bool { return bytes.Contains(p.Body, []byte(word)) }
		switch {
		case b.diskFull.Load() && (has("INCR") || has("HEXPIRE") || has("EVAL")):
			p.Finish(command.Refused, 0, command.ErrDiskFull)
		case b.late.Load() && !has("INCR"):
			p.Finish(command.Refused, 0, command.ErrLeaderUnknown)
		default:
			p.Forwarded = b.follows.Load()
			fickleBackend{b.Backend}.Propose(p)
		}
	}
}

func (b *mixingBackend) Leading() bool                             { return !b.follows.Load() }
func (b *mixingBackend) AdvanceTime() error                        { return command.ErrLeaderUnknown }
func (b *mixingBackend) ConfirmFollowerRead(context.Context) error { return b.ConfirmRead() }

func (b *mixingBackend) Time() time.Time {
	if b.late.Load() {
		return time.Now().Add(time.Hour)
	}
	return time.Now()
}

// expectPipeline sends commands, which are separated by commas, in one piece.
func expectPipeline(t *testing.T, c *respclient.Conn, commands, want string) {
	t.Helper()
	lines := strings.Split(commands, ", ")
	sendRaw(t, c, encode(lines...))
	c.Timeout = testTimeout
	var got []string
	for range lines {
		v, err := c.Receive()
		if err != nil {
			got = append(got, "closed")
			break
		}
		got = append(got, brief(v))
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("%s:\n got %s\nwant %s", commands, got, want)
	}
}

// variedScript reads k. Before that, it runs the command in its further arguments, and counts up to the first.
const variedScript = "EVAL if(ARGV[2])then(redis.call)(unpack(ARGV,2))end;" +
	"local--[[]]i=0;while(i<0+ARGV[1])do--[[]]i=i+1;end;return(redis.call('get','k')) 0 "

// showBriefRun makes the node expect variedScript to be brief. The first run only loads it.
func showBriefRun(t *testing.T, c *respclient.Conn) {
	expectPipeline(t, c, variedScript+"0, "+variedScript+"0", "v v")
}

func TestMixedBatchThatFails(t *testing.T) {
	const around = "GET k, MULTI, INCR %s, EXEC, PING, GET k, DEL k"
	const inDoubt = "-UNKNOWN OK QUEUED -UNKNOWN PONG -CLUSTERDOWN -UNKNOWN"
	for _, c := range []struct {
		commands, atMain, atStandalone, k string
		diskFull                          bool
	}{
		{fmt.Sprintf(around, "refused"), "v OK QUEUED -READONLY PONG v -READONLY", "closed", "v", false},
		{fmt.Sprintf(around, "unknown"), inDoubt, inDoubt, "v", false},
		{fmt.Sprintf(around, "n"), "v OK QUEUED -MISCONF PONG v 1", "v OK QUEUED -MISCONF PONG v 1", "nil", true},
		{"DEL unknown, " + variedScript + "0, DEL k", "-UNKNOWN -UNKNOWN -UNKNOWN", "-UNKNOWN -UNKNOWN -UNKNOWN", "v", false},
	} {
		for _, standalone := range []bool{false, true} {
			b, s, dial := startMixing(t)
			showBriefRun(t, dial())
			b.diskFull.Store(c.diskFull)
			if standalone {
				expectPipeline(t, dial(), c.commands, c.atStandalone)
			} else {
				expectPipeline(t, s.Dial(t), c.commands, c.atMain)
			}
			expectPipeline(t, dial(), "GET k", c.k)
		}
	}
}

func TestEntriesOfAMixedBatch(t *testing.T) {
	among := func(args string) string { return "INCR n, " + variedScript + args + ", GET n, INCR n" }
	for _, c := range []struct {
		commands, want string
		entries        int64
	}{
		{"GET n, INCR n, SELECT 1, INCR n, MULTI, GET k, EXEC, ECHO x", "nil 1 OK 1 OK QUEUED [nil] x", 1},
		{"INCR n, MULTI, INCR n, GET, EXEC, MULTI, INCR k, INCR n, EXEC", "1 OK QUEUED -ERR -EXECABORT OK QUEUED QUEUED [-ERR 2]", 1},
		{"INCR n, MULTI, INCR n, DISCARD, EXEC, INCR n", "1 OK QUEUED OK -ERR 2", 1},
		{"WATCH n, INCR n, MULTI, INCR n, EXEC, INCR n", "OK 1 OK QUEUED nil 2", 2},
		{among("0"), "1 v 1 2", 1},
		{among("50000"), "1 v 1 2", 2},
		{among("50000 INCR n"), "1 v 2 3", 1},
	} {
		_, s, dial := startMixing(t)
		showBriefRun(t, dial())
		before := s.Backend.Entries()
		expectPipeline(t, dial(), c.commands, c.want)
		if got := s.Backend.Entries() - before; got != c.entries {
			t.Errorf("%s: %d entries, want %d", c.commands, got, c.entries)
		}
	}
}

func TestTentativeScriptPublishesOnce(t *testing.T) {
	_, _, dial := startMixing(t)
	c, subscriber := dial(), dial()
	expectPipeline(t, subscriber, "SUBSCRIBE c", "[subscribe c 1]")
	showBriefRun(t, c)
	expectPipeline(t, c, variedScript+"0 PUBLISH c brief, "+variedScript+"50000 PUBLISH c long, PUBLISH c last", "v v 1")
	for _, want := range []string{"brief", "long", "last"} {
		if got := receive(t, subscriber).Elems[2].Str; got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func TestOneConfirmationServesOnlyWhatHadArrived(t *testing.T) {
	const apart = "EVAL_RO return(7) 0" // It takes a step of its own.
	for _, c := range []struct {
		commands, want string
		rounds         int64
		follows        bool
	}{
		{"GET k, " + apart + ", MULTI, GET k, EXEC", "v 7 OK QUEUED [v]", 1, false},
		{"GET k, " + apart + ", GET k", "v 7 v", 1, true},
		{"SET k v, " + apart, "OK 7", 0, false},
		{"SET k v, " + apart, "OK 7", 0, true},
		{"PUBLISH c m, " + apart, "0 7", 1, false},
		{"GET k, WAIT 0 0, GET k", "v 0 v", 2, false},
		{"REDOUBT LINK READ 9 1, GET k, REDOUBT LINK READ 8 1, GET k", "OK v OK v", 1, false},
	} {
		b, _, dial := startMixing(t)
		b.follows.Store(c.follows)
		conn := dial()
		expectPipeline(t, conn, "GET k", "v") // A new connection takes a round to learn of the latest users.
		b.rounds.Store(0)
		expectPipeline(t, conn, c.commands, c.want)
		if got := b.rounds.Swap(0); got != c.rounds {
			t.Errorf("%s: %d rounds, want %d", c.commands, got, c.rounds)
		}
		expectPipeline(t, conn, apart, "7")
		if b.rounds.Load() != 1 {
			t.Errorf("%s: later input has no round of its own", c.commands)
		}
	}
}

func TestExpiredKeyIsNotServedIfTheTimeCannotBeLogged(t *testing.T) {
	for _, c := range []struct {
		digest  string
		follows bool
	}{{"8", false}, {"9", false}, {"8", true}} {
		b, _, dial := startMixing(t)
		expectPipeline(t, dial(), "SET lock mine EX 600", "OK")
		b.follows.Store(c.follows)
		b.late.Store(true)
		// Behind a write, the read waits only for the write timeout. CLIENT ends the confirmation that the write gives.
		commands := "INCR n, CLIENT GETNAME, REDOUBT LINK READ " + c.digest + " 1, GET lock"
		expectPipeline(t, dial(), commands, "1 nil OK -CLUSTERDOWN")
	}
}

func TestPostponedReadIsTrackedBeforeLaterWrites(t *testing.T) {
	const elements = 50_000
	_, s, _ := startMixing(t)
	c := s.Dial(t)
	elems(t, c, append([]string{"RPUSH", "long"}, slices.Repeat([]string{"e"}, elements)...)...)
	elems(t, c, "HELLO", "3")
	expect(t, c, "OK", "CLIENT", "TRACKING", "ON")
	// The estimate does not see the renamed list, so the read joins the entry.
	sendRaw(t, c, encode("RENAME long q", "LRANGE q 0 -1", "DEL q"))
	receive(t, c)
	if got := len(receive(t, c).Elems); got != elements {
		t.Fatalf("%d elements", got)
	}
	receive(t, c)
	send(t, c, "PING")
	if push := receive(t, c); len(push.Elems) != 2 || brief(push.Elems[1]) != "[q]" {
		t.Errorf("got %+v in place of the invalidation", push)
	}
}

// expectMixed is expect for a batch with the option MIXED.
func (l *linkConn) expectMixed(n int, commands, want string) {
	l.t.Helper()
	l.batch++
	expectPipeline(l.t, l.Conn, fmt.Sprintf("REDOUBT LINK NEXT %s %d %d MIXED, %s", l.id, l.batch, n, commands), "OK "+want)
}

func TestMixedNumberedCommands(t *testing.T) {
	for _, c := range []struct {
		n                       int
		commands, want, settled string
	}{
		{5, "PING, INCR n, SELECT 1, ECHO x, INCR n, GET k", "PONG 1 OK x 1 nil", "[1 1]"},
		{3, "INCR n, SELECT 99, INCR n", "1 -ERR -SKIPPED", "[1]"},
		{2, "CLIENT CACHING YES, INCR n", "-ERR -SKIPPED", "[]"},
		{2, "MULTI, GET k, EXEC, INCR n", "OK QUEUED [v] 1", "[[v] 1]"},
		{3, "SCAN 0, XREAD STREAMS s 0, INCR n", "[0 [k]] nil 1", "[[0 [k]] nil 1]"},
		{5, "KEYS k, INCR n, SELECT 1, GET k, INCR n, GET k", "[k] -SKIPPED OK -SKIPPED -SKIPPED nil", "[]"},
		{3, "INCR n, " + variedScript + "0, INCR n", "1 v 2", "[1 v 2]"},
		{3, "INCR n, " + variedScript + "50000, INCR n", "1 v -SKIPPED", "[1]"},
	} {
		_, _, dial := startMixing(t)
		showBriefRun(t, dial())
		l := openLink(t, dial())
		l.expectMixed(c.n, c.commands, c.want)
		l.expectSettled(dial(), c.settled)
	}
}
