package resp_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// An element that is pushed right after a blocked client has disconnected must not go to that client.
//
//test:portable
func TestBlockedClientDisconnects(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		c, lost := s.Dial(t), 0
		const rounds = 20
		for round := range rounds {
			worker := dial()
			write(t, worker, respclient.AppendCommand(nil, "BLPOP", "q", "0"))
			testenv.Eventually(t, "the worker is blocked", func() bool { return s.Backend.Blocked() == 1 })
			if round%2 == 1 { // Unread input must not hide the hang-up.
				write(t, worker, "PING\r\n")
			}
			if round%4 < 2 {
				_ = worker.Close()
			} else {
				_ = worker.(bothways.Conn).CloseWrite()
			}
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

// The time that a call is blocked is not part of its duration, whether it is served or times out.
func TestSlowlogLeavesOutBlockedTime(t *testing.T) {
	t.Parallel()
	const wait = time.Second
	s := resptest.Start(t, "slowlog-log-slower-than 0")
	c := s.Dial(t)
	var workers []*respclient.Conn
	block := func(line string) {
		worker := s.Dial(t)
		send(t, worker, strings.Fields(line)...)
		workers = append(workers, worker)
	}
	block("BLPOP q 0")
	block("XREAD BLOCK 0 STREAMS s $")
	awaitInfo(t, c, "blocked_clients:2")
	block("XREAD BLOCK 1000 STREAMS none $")
	text(t, c, "BLPOP", "none", "1")
	text(t, c, "RPUSH", "q", "job")
	text(t, c, "XADD", "s", "*", "a", "b")
	for _, worker := range workers {
		receive(t, worker)
	}
	logged := 0
	for _, e := range elems(t, c, "SLOWLOG", "GET", "-1") {
		name := e.Elems[3].Elems[0].Str
		if name != "BLPOP" && name != "XREAD" {
			continue
		}
		logged++
		if took := time.Duration(e.Elems[2].Int) * time.Microsecond; took >= wait {
			t.Errorf("%s is logged with %s, which includes its wait", name, took)
		}
	}
	if logged != 4 {
		t.Errorf("%d of 4 blocking calls are logged", logged)
	}
}

// Close does not wait for blocked clients. If it did, this test would time out.
//
//test:portable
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

// hookedBackend calls meanwhile before it applies a blocking command. It reports put-backs instead of making them.
type hookedBackend struct {
	*resptest.Backend
	meanwhile atomic.Pointer[func(*command.Proposal) (handled bool)]
	// unblocking runs before the wait of a client that has left is ended.
	unblocking atomic.Pointer[func()]
	// The watcher and the connection both unblock a client. unblockMu keeps one from overtaking the other's hook.
	unblockMu sync.Mutex
}

func startHooked(t *testing.T) (*resptest.Server, *hookedBackend, *testenv.Output) {
	b, log := &hookedBackend{}, &testenv.Output{}
	return resptest.StartWith(t, func(o *resp.Options) {
		b.Backend = o.Backend.(*resptest.Backend)
		o.Backend, o.Logger = b, slog.New(slog.NewTextHandler(log, nil))
	}), b, log
}

func (b *hookedBackend) Propose(ps ...*command.Proposal) {
	if ps[0].MayBlock || bytes.Contains(ps[0].Body, []byte("POP")) {
		if f := b.meanwhile.Swap(nil); f != nil && (*f)(ps[0]) {
			return
		}
	}
	b.Backend.Propose(ps...)
}

func (b *hookedBackend) Unblock(p *command.Proposal, how command.UnblockReason) {
	b.unblockMu.Lock()
	defer b.unblockMu.Unlock()
	if f := b.unblocking.Swap(nil); f != nil {
		(*f)()
	}
	b.Backend.Unblock(p, how)
}

const poppedA = "*2\r\n$1\r\nq\r\n$1\r\na\r\n"

// A pop that finds its element is put back only for a client that cannot have read it.
func TestPutBackOfImmediatePop(t *testing.T) {
	bothways.Run(t, testPutBackOfImmediatePop)
}

func testPutBackOfImmediatePop(t *testing.T) {
	if _, err := netpoll.New(); err != nil {
		t.Skip("this platform cannot tell a closed connection from a half-closed one")
	}
	s, b, _ := startHooked(t)
	c := s.Dial(t)
	for _, half := range []bool{false, true} {
		text(t, c, "RPUSH", "q", "a")
		worker := dialEitherWay(t, s)
		awaitClients(t, c, 2)
		b.meanwhile.Store(new(func(*command.Proposal) bool {
			if half {
				_ = worker.CloseWrite()
			} else {
				_ = worker.Close()
			}
			return false
		}))
		write(t, worker, respclient.AppendCommand(nil, "BLPOP", "q", "0"))
		want := "a"
		if half {
			said := make([]byte, len(poppedA))
			if _, err := io.ReadFull(worker, said); string(said) != poppedA {
				t.Errorf("half a connection was told %q, %v", said, err)
			}
			bothways.Reset(worker)
			want = ""
		}
		awaitClients(t, c, 1)
		if got := text(t, c, "LPOP", "q"); got != want {
			t.Errorf("half-closed %v: the list has %q, want %q", half, got, want)
		}
	}
}

// The client closes while its pipeline is being committed.
func TestPutBackOfPlainPops(t *testing.T) {
	if _, err := netpoll.New(); err != nil {
		t.Skip("this platform cannot tell a closed connection from a half-closed one")
	}
	s, b, _ := startHooked(t)
	c, inFlight := s.Dial(t), make(chan *command.Proposal)
	for pipeline, want := range map[string]string{
		"LPOP q\r\nINCR n\r\nRPOP q 2\r\n": "4",
		"MULTI\r\nLPOP q\r\nEXEC\r\n":      "3",
		"CLIENT REPLY OFF\r\nLPOP q\r\n":   "3",
	} {
		text(t, c, "DEL", "q")
		text(t, c, "RPUSH", "q", "a", "b", "c", "d")
		worker := dialEitherWay(t, s)
		b.meanwhile.Store(new(func(p *command.Proposal) bool { inFlight <- p; return true }))
		write(t, worker, pipeline)
		pops := <-inFlight
		_ = worker.Close()
		text(t, c, "PING") // The event loop has seen the hang-up, which came first.
		b.Backend.Propose(pops)
		awaitClients(t, c, 1)
		if got := text(t, c, "LLEN", "q"); got != want {
			t.Errorf("%q leaves %s elements, want %s", pipeline, got, want)
		}
	}
}

// A waiting client that is served while it hangs up is sent the element only if that is not put back.
//
//test:portable
func TestPutBackOfServedWait(t *testing.T) {
	bothways.Run(t, testPutBackOfServedWait)
}

func testPutBackOfServedWait(t *testing.T) {
	s, b, _ := startHooked(t)
	c := s.Dial(t)
	for _, tc := range []struct{ wait, left, said string }{
		{"BLPOP q 0", "a", ""},
		{"BLMOVE q busy LEFT LEFT 0", "", "$1\r\na\r\n"},
	} {
		b.unblocking.Store(new(func() {
			push := command.NewProposal(command.Discard)
			push.AddCall(0, bytes.Fields([]byte("RPUSH q a")))
			b.Backend.Propose(push)
		}))
		worker := dialEitherWay(t, s)
		write(t, worker, tc.wait+"\r\n")
		testenv.Eventually(t, "the worker is blocked", func() bool { return b.Blocked() == 1 })
		_ = worker.CloseWrite()
		said, err := io.ReadAll(worker)
		if left := text(t, c, "LPOP", "q"); string(said) != tc.said || left != tc.left {
			t.Errorf("%+v: the client was told %q, %v, and the list has %q", tc, said, err, left)
		}
	}
}

// A push must not serve a client that has hung up while its call was still on the way into the log.
//
//test:portable
func TestPushWaitsForDeparture(t *testing.T) {
	bothways.Run(t, testPushWaitsForDeparture)
}

func testPushWaitsForDeparture(t *testing.T) {
	t.Run("hung up", func(t *testing.T) { checkPushWaitsForDeparture(t, false) })
	t.Run("killed", func(t *testing.T) { checkPushWaitsForDeparture(t, true) })
}

func checkPushWaitsForDeparture(t *testing.T, killed bool) {
	s, b, _ := startHooked(t)
	s.SetDepartureTimeout(time.Hour) // The test holds the pop back, and a busy machine may take long meanwhile.
	c, other, worker := s.Dial(t), s.Dial(t), dialEitherWay(t, s)
	inFlight := make(chan *command.Proposal)
	b.meanwhile.Store(new(func(p *command.Proposal) bool { inFlight <- p; return true }))
	write(t, worker, "BLPOP jobs 0\r\n")
	pop, noticed := <-inFlight, make(chan struct{})
	b.unblocking.Store(new(func() { close(noticed) }))
	if killed {
		text(t, other, "CLIENT", "KILL", "ADDR", worker.LocalAddr().String())
	} else {
		_ = worker.Close()
	}
	<-noticed
	send(t, c, "RPUSH", "jobs", "a")
	for range 10 { // Other keys are not delayed.
		text(t, other, "SET", "k", "v")
	}
	_ = worker.Close() // A second departure must not replace the one that the push waits for.
	text(t, other, "SET", "k", "v")
	b.Backend.Propose(pop)
	b.Backend.Unblock(pop, command.UnblockGone)
	_, err := c.Receive()
	testenv.Must(t, err)
	if got := text(t, c, "LLEN", "jobs"); got != "1" {
		t.Errorf("the list has %s elements", got)
	}
}

// A wait that a new term has ended goes on if the client can stay. Otherwise it ends as a timeout does.
//
//test:portable
func TestWaitOutlastsNewTerm(t *testing.T) {
	bothways.Run(t, testWaitOutlastsNewTerm)
}

func testWaitOutlastsNewTerm(t *testing.T) {
	s, b, _ := startHooked(t)
	newTerm := func(follows bool) {
		b.meanwhile.Store(new(func(p *command.Proposal) bool {
			b.Follow(follows)
			p.Waiter = 1
			engine.RejectCall(p.Reply, "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
			p.Finish(command.Applied, 1, nil)
			return true
		}))
	}
	worker := dialEitherWay(t, s)
	newTerm(false)
	write(t, worker, "BLPOP q 0\r\n")
	testenv.Eventually(t, "the worker is blocked again", func() bool { return b.Blocked() == 1 })
	newTerm(true)
	write(t, worker, "BLPOP q 600\r\nPING\r\n")
	text(t, s.Dial(t), "RPUSH", "q", "a")
	if said, err := io.ReadAll(worker); string(said) != poppedA+"*-1\r\n" || err != nil {
		t.Errorf("the worker was told %q, %v", said, err)
	}
}

// Of two clients that block one right after the other, the first is served first.
func TestWaitersKeepTheirOrder(t *testing.T) {
	if _, err := netpoll.New(); err != nil {
		t.Skip("without an event loop, connections are read in no particular order")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // one event loop
	s := resptest.Start(t)
	c, first, second := s.Dial(t), s.Dial(t), s.Dial(t)
	swapped := 0
	const rounds = 100
	for range rounds {
		for _, w := range []*respclient.Conn{first, second} {
			text(t, w, "PING") // The loop has the connection back.
		}
		send(t, first, "BLPOP", "q", "0")
		send(t, second, "BLPOP", "q", "0")
		testenv.Eventually(t, "both are blocked", func() bool { return s.Backend.Blocked() == 2 })
		text(t, c, "RPUSH", "q", "1", "2")
		v, err := first.Receive()
		testenv.Must(t, err)
		if nested(v) != "[q 1]" {
			swapped++
		}
		_, err = second.Receive()
		testenv.Must(t, err)
	}
	if swapped > rounds/10 { // A connection that is still busy with its last reply is read later.
		t.Errorf("the later client was served first %d of %d times", swapped, rounds)
	}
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

// The end may be read together with the command, so that no event tells of it.
func TestHalfCloseRightBehindAWait(t *testing.T) {
	inAllModes(t, func(t *testing.T, _ *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		for _, wait := range []string{"BLPOP q 0", "XREAD BLOCK 0 STREAMS s $"} {
			worker := dial().(bothways.Conn)
			write(t, worker, encode(wait))
			testenv.Must(t, worker.CloseWrite())
			testenv.Must(t, worker.SetReadDeadline(time.Now().Add(testTimeout)))
			if said, err := io.ReadAll(worker); len(said) > 0 || err != nil {
				t.Errorf("%s: %q, %v", wait, said, err)
			}
		}
	})
}

// Looking for a hang-up takes TLS records out of the socket, after which no event tells of them.
func TestInputDuringAWaitIsAnswered(t *testing.T) {
	inAllModes(t, func(t *testing.T, s *resptest.Server, dial func() net.Conn, _ *testenv.Output) {
		c, worker := s.Dial(t), respclient.NewConn(dial())
		for range 10 {
			send(t, worker, "BLMOVE", "q", "done", "LEFT", "LEFT", "0")
			testenv.Eventually(t, "the worker is blocked", func() bool { return s.Backend.Blocked() == 1 })
			send(t, worker, "PING")
			text(t, c, "RPUSH", "q", "job")
			expectReplies(t, worker, `"job"`, "PONG")
		}
	})
}

// The worker reads one byte, so the kernel takes only the first replies, and the others wait in the output buffer.
func TestPutBackOfQueuedReplies(t *testing.T) {
	const jobs, jobBytes = 40, 1 << 20
	s, _, _ := startHooked(t)
	c := s.Dial(t)
	for i := range jobs {
		text(t, c, "RPUSH", "q", fmt.Sprintf("%02d", i)+strings.Repeat("x", jobBytes))
	}
	worker := dialEitherWay(t, s)
	write(t, worker, "LPOP q 30\r\nLPOP q 5\r\nLPOP q 5\r\n")
	testenv.Eventually(t, "all jobs are popped", func() bool { return text(t, c, "LLEN", "q") == "0" })
	_, err := worker.Read(make([]byte, 1))
	testenv.Must(t, err)
	bothways.Reset(worker)
	testenv.Eventually(t, "the unsent jobs are back", func() bool { return text(t, c, "LLEN", "q") == "10" })
	if first := text(t, c, "LPOP", "q"); first[:2] != "30" {
		t.Errorf("the list begins with job %s", first[:2])
	}
}
