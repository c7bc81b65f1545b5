package resp_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// deposedBackend is a follower that still takes the last leader for the present one.
type deposedBackend struct{ refusingBackend }

func (deposedBackend) Leading() bool { return false }

func (b deposedBackend) Relay(_ context.Context, p *command.Proposal) { b.Propose(p) }

// startStandalone returns a server whose backend is wrapped, and a way to connect to its standalone port.
func startStandalone(t *testing.T, wrap func(resp.Backend) resp.Backend) (*resptest.Server, func() *respclient.Conn) {
	return startStandaloneWith(t, wrap)
}

func startStandaloneWith(
	t *testing.T, wrap func(resp.Backend) resp.Backend, lines ...string,
) (*resptest.Server, func() *respclient.Conn) {
	addr := testport.Addr(t)
	_, port, _ := net.SplitHostPort(addr)
	setting := "standalone-port "
	if bothways.Secure(t) {
		setting = "tls-" + setting
	}
	s := resptest.StartWith(t, func(o *resp.Options) {
		write := command.NewProposal(command.Discard)
		write.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), []byte("v")})
		o.Backend.Propose(write)
		<-write.Done
		o.TLS = bothways.ServerConfig(t)
		o.Backend = wrap(o.Backend)
	}, append(lines, setting+port, "write-timeout-ms 20")...)
	return s, func() *respclient.Conn {
		return respclient.NewConn(bothways.Dial(t, addr))
	}
}

func (deposedBackend) ConfirmRead() error { return command.ErrNotLeader }

func (deposedBackend) Restore(string, uint64, int64, []byte) (command.Outcome, error) {
	return command.Refused, command.ErrNotLeader
}

func TestStandalonePortNeverSaysReadOnly(t *testing.T) {
	bothways.Run(t, testStandalonePortNeverSaysReadOnly)
}

func testStandalonePortNeverSaysReadOnly(t *testing.T) {
	s, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return deposedBackend{refusingBackend{b}} })
	for _, line := range []string{"SET k w", "ACL SETUSER u on", "SCRIPT LOAD return", "SCRIPT FLUSH", "PUBLISH c m"} {
		if v, err := dial().Do(strings.Fields(line)...); !errors.Is(err, io.EOF) {
			t.Errorf("%s: %q, %v", line, v.Str, err)
		}
	}
	for _, line := range []string{"REDOUBT RESTORE STATUS", "REDOUBT RESTORE BEGIN 1 100"} {
		v, _ := dial().Do(strings.Fields(line)...)
		testenv.Contains(t, v.Str, "ERR restore: connect to the leader's main port")
	}
	host, targetPort, _ := net.SplitHostPort(resptest.Start(t).Addr)
	v, _ := dial().Do("MIGRATE", host, targetPort, "k", "0", "10000")
	testenv.Contains(t, v.Str, "ERR the target has the keys", "CLUSTERDOWN")

	v, _ = s.Dial(t).Do("ACL", "SETUSER", "u", "on")
	testenv.Contains(t, v.Str, "READONLY") // The main port is a replica's.
}

// fickleBackend fails a proposal according to the names of its keys.
type fickleBackend struct{ resp.Backend }

func (b fickleBackend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		has := func(key string) bool { return bytes.Contains(p.Body, []byte(key)) }
		switch {
		case has("unknown"):
			p.Finish(command.Unknown, 0, command.ErrWriteTimeout)
		case has("refused"):
			p.Finish(command.Refused, 0, command.ErrLeaderUnknown)
		default:
			b.Backend.Propose(p)
		}
	}
}

func (fickleBackend) Unblock(p *command.Proposal, how command.UnblockReason) {
	p.Unblock.Store(uint32(how))
}

func TestPipelinesInAnOutage(t *testing.T) {
	bothways.Run(t, testPipelinesInAnOutage)
}

func testPipelinesInAnOutage(t *testing.T) {
	// CLIENT SETNAME ends a batch, so the commands around it are proposed apart. n counts the writes that were applied.
	for _, c := range []struct{ pipeline, replies, n string }{
		{"INCR refused; CLIENT SETNAME x; INCR n", "closed", ""},
		{"GET k; CLIENT SETNAME x; INCR refused; INCR n", "v OK closed", ""},
		{"MULTI; INCR refused; EXEC; INCR n", "OK QUEUED closed", ""},
		{"INCR n; CLIENT SETNAME x; INCR refused; CLIENT SETNAME y; INCR n", "1 OK CLUSTERDOWN OK CLUSTERDOWN", "1"},
		{"INCR unknown; CLIENT SETNAME x; INCR n; MULTI; INCR n; EXEC", "UNKNOWN OK CLUSTERDOWN OK QUEUED CLUSTERDOWN", ""},
		{"MULTI; INCR unknown; EXEC", "OK QUEUED UNKNOWN", ""},
		{"BLPOP refused 0.01; INCR n", "closed", ""}, // Nobody has found the list empty.
		{"BLPOP unknown 0; INCR n", "closed", ""},
	} {
		_, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return fickleBackend{b} })
		var raw []byte
		lines := strings.Split(c.pipeline, "; ")
		for _, line := range lines {
			raw = respclient.AppendCommand(raw, strings.Fields(line)...)
		}
		conn := dial()
		testenv.Must(t, conn.SendRaw(raw))
		got := firstWords(conn, len(lines))
		if n, _ := dial().Do("GET", "n"); got != c.replies || n.Str != c.n {
			t.Errorf("%s: got %q, and n is %q", c.pipeline, got, n.Str)
		}
	}
}

// electingBackend refuses a blocking call until its timeout has passed, as a node does whose leader hangs.
type electingBackend struct {
	resp.Backend
	elected *atomic.Bool
}

func (b electingBackend) Propose(proposals ...*command.Proposal) {
	for _, p := range proposals {
		if p.MayBlock && (!b.elected.Load() || p.Unblock.Load() != 0) {
			p.Finish(command.Refused, 0, command.ErrLeaderUnknown)
		} else {
			b.Backend.Propose(p)
		}
	}
}

func (b electingBackend) Unblock(p *command.Proposal, how command.UnblockReason) {
	p.Unblock.Store(uint32(how))
	b.elected.Store(true)
}

func TestPopThatTimesOutInAFailoverStillGetsItsJob(t *testing.T) {
	_, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return electingBackend{b, new(atomic.Bool)} })
	c := dial()
	text(t, c, "CONFIG", "SET", "write-timeout-ms", "60000")
	text(t, c, "RPUSH", "q", "job")
	if got, err := c.Do("BLPOP", "q", "0.01"); err != nil || len(got.Elems) != 2 {
		t.Errorf("got %v, %v", got, err)
	}
}

// firstWords returns the first word of each of the next replies.
func firstWords(c *respclient.Conn, replies int) string {
	var words []string
	for range replies {
		v, err := c.Receive()
		word, _, _ := strings.Cut(v.Text(), " ")
		switch {
		case err != nil:
			return strings.Join(append(words, "closed"), " ")
		case v.IsNull():
			word = "nil"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// slowBackend ends a proposal as unknown when the test says so.
type slowBackend struct {
	resp.Backend
	proposed chan *command.Proposal
}

func (b slowBackend) Propose(ps ...*command.Proposal) { b.proposed <- ps[0] }

// A client that is closed without a reply sends its write again, so the reply must outlast the time for a shutdown.
func TestUnknownOutlastsAShutdown(t *testing.T) {
	bothways.RunParallel(t, testUnknownOutlastsAShutdown)
}

func testUnknownOutlastsAShutdown(t *testing.T) {
	t.Parallel()
	proposed := make(chan *command.Proposal, 1)
	s := resptest.StartWith(t, func(o *resp.Options) { o.Backend = slowBackend{o.Backend, proposed} })
	c, idle := respclient.NewConn(dialEitherWay(t, s)), s.Dial(t)
	testenv.Must(t, c.Send("INCR", "n"))
	p := <-proposed
	go s.Server.Close(0)
	_, _ = idle.Receive()
	time.Sleep(1200 * time.Millisecond) // No event tells that the deadline of a socket has passed.
	p.Finish(command.Unknown, 0, command.ErrWriteTimeout)
	if got := firstWords(c, 2); got != "UNKNOWN closed" {
		t.Errorf("got %q", got)
	}
}
