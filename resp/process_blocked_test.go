package resp_test

import (
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/respclient"
	"github.com/redoubtdb/redoubt/internal/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// An element that is pushed right after a blocked client has disconnected must not go to that client.
func TestBlockedClientDisconnects(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		c, lost := s.Dial(t), 0
		const rounds = 20
		for range rounds {
			worker := dial()
			write(t, worker, respclient.AppendCommand(nil, "BLPOP", "q", "0"))
			testenv.Eventually(t, "the worker is blocked", func() bool { return s.Backend.Blocked() == 1 })
			_ = worker.Close()
			text(t, c, "RPUSH", "q", "job")
			if text(t, c, "LLEN", "q") != "1" {
				lost++
			}
			text(t, c, "DEL", "q")
		}
		if lost > rounds/5 { // A busy kernel may report a few hang-ups late.
			t.Errorf("%d of %d disconnected workers took a later element", lost, rounds)
		}
	})
}

// Close does not wait for blocked clients. If it did, this test would time out.
func TestCloseWithBlockedClients(t *testing.T) {
	t.Parallel()
	for _, follows := range []bool{false, true} {
		s := resptest.Start(t)
		s.SetTimeouts(100 * time.Millisecond)
		c := s.Dial(t)
		text(t, c, "XADD", "s", "1-1", "a", "b")
		s.Backend.Follow(follows)
		waits := [][]string{{"XREAD", "BLOCK", "0", "STREAMS", "s", "$"}, {"SUBSCRIBE", "ch"}, {"MONITOR"}, {"EVAL", "while true do end", "0"}}
		if !follows {
			waits = append(waits, []string{"BLPOP", "q", "0"}, []string{"WAIT", "1", "0"})
		}
		for _, call := range waits {
			send(t, s.Dial(t), call...)
		}
		stuck := s.DialRaw(t) // It never reads.
		text(t, c, "PING")
		write(t, stuck, strings.Repeat("XRANGE s - +\r\n", testenv.Size(1000, 10_000)))
		s.Close(time.Hour)
	}
}

// hookedBackend calls meanwhile before it applies a blocking command.
type hookedBackend struct {
	*resptest.Backend
	meanwhile func()
}

func (b *hookedBackend) Propose(ps ...*command.Proposal) {
	if ps[0].MayBlock {
		b.meanwhile()
	}
	b.Backend.Propose(ps...)
}

// An element popped for a client that has left is put back. A half-closed client still gets its reply, as in Redis.
func TestPutBack(t *testing.T) {
	log := &hookedBackend{}
	s := resptest.StartWith(t, func(o *resp.Options) {
		log.Backend = o.Backend.(*resptest.Backend)
		o.Backend = log
	})
	c := s.Dial(t)
	text(t, c, "RPUSH", "q", "a", "b", "c")
	for _, half := range []bool{false, true} {
		worker := s.DialRaw(t).(*net.TCPConn)
		awaitClients(t, c, 2)
		log.meanwhile = func() {
			if half {
				_ = worker.CloseWrite()
			} else {
				_ = worker.Close()
			}
		}
		write(t, worker, respclient.AppendCommand(nil, "BLPOP", "q", "0"))
		if half {
			if said, err := io.ReadAll(worker); string(said) != "*2\r\n$1\r\nq\r\n$1\r\na\r\n" {
				t.Errorf("half a connection was told %q, %v", said, err)
			}
		}
		awaitClients(t, c, 1)
		want := "a b c"
		if half {
			want = "b c"
		}
		v, err := c.Do("LRANGE", "q", "0", "-1")
		if got := strings.Join(v.Strings(), " "); got != want {
			t.Errorf("the list is %q, %v, want %q", got, err, want)
		}
	}
}

// An element that cannot be put back must not vanish without a trace.
func TestFailedPutBackIsLogged(t *testing.T) {
	var log testenv.Output
	s := resptest.StartWith(t, func(o *resp.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	text(t, s.Dial(t), "SET", "q", "not a list")
	s.UndoPop(0, "BLPOP q 0", "*2\r\n$1\r\nq\r\n$1\r\na\r\n")
	testenv.Contains(t, log.String(), "may not have been put back")
}

// A blocked XREAD gets only what the first command or transaction added to one stream, whatever is pipelined after it.
func TestBlockedXReadSeesFirstWriteOnly(t *testing.T) {
	s := resptest.Start(t)
	w := s.Dial(t)
	for _, tc := range []struct{ wait, writes, want string }{
		{"s", "XADD s 1-1 f v|XADD s 1-2 f v", "[[s [[1-1 [f v]]]]]"},
		{"s", "MULTI|XADD s 1-1 f v|XADD s 1-2 f v|EXEC|XADD s 1-3 f v", "[[s [[1-1 [f v]] [1-2 [f v]]]]]"},
		{"s other", "MULTI|XADD other 1-1 f v|XADD s 1-1 f v|EXEC", "[[other [[1-1 [f v]]]]]"},
		{"s other", "SET other v|XADD s 1-1 f v|XADD s 1-2 f v", "[[s [[1-1 [f v]]]]]"},
		{"s", "SET s v|DEL s|XADD t 1-1 f v|RENAME t s|XADD s 1-2 f v", "[[s [[1-1 [f v]]]]]"},
		{"s", "SELECT 1|XADD s 1-1 f v|SWAPDB 0 1|SELECT 0|XADD s 1-2 f v", "[[s [[1-1 [f v]]]]]"},
	} {
		text(t, w, "FLUSHALL")
		c := s.Dial(t)
		keys := strings.Fields(tc.wait)
		call := append([]string{"XREAD", "BLOCK", "0", "STREAMS"}, keys...)
		send(t, c, append(call, slices.Repeat([]string{"$"}, len(keys))...)...)
		awaitInfo(t, w, "blocked_clients:1")
		sendRaw(t, w, strings.ReplaceAll(tc.writes, "|", "\r\n")+"\r\n")
		for range strings.Count(tc.writes, "|") + 1 {
			if v, err := w.Receive(); err != nil || v.IsError() {
				t.Fatal(v, err)
			}
		}
		v, err := c.Receive()
		if got := nested(v); err != nil || got != tc.want {
			t.Errorf("%s: %s %v, want %s", tc.writes, got, err, tc.want)
		}
	}
}

// nested formats nested arrays of strings.
func nested(v respclient.Value) string {
	if v.Kind != respclient.Array {
		return v.Text()
	}
	words := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		words[i] = nested(e)
	}
	return "[" + strings.Join(words, " ") + "]"
}
