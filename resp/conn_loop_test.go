package resp_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// conversation returns random commands that cover every path through an event loop. Each client has its own keys, so
// its replies do not depend on the others.
func conversation(rng *rand.Rand, client int) string {
	var b strings.Builder
	key := func() string { return fmt.Sprintf("c%d:k%d", client, rng.IntN(5)) }
	for range 100 + rng.IntN(200) {
		switch rng.IntN(16) {
		case 0, 1, 2, 3:
			fmt.Fprintf(&b, "SET %s v%d\r\n", key(), rng.IntN(1000))
		case 4, 5, 6:
			fmt.Fprintf(&b, "GET %s\r\n", key())
		case 7:
			fmt.Fprintf(&b, "APPEND %s x\r\n", key())
		case 8:
			fmt.Fprintf(&b, "PING\r\nECHO %d\r\n", rng.IntN(100))
		case 9:
			fmt.Fprintf(&b, "MULTI\r\nSET %[1]s t\r\nGET %[1]s\r\nEXEC\r\n", key())
		case 10:
			b.WriteString("NOSUCH command\r\nSET too few arguments here\r\n")
		case 11:
			fmt.Fprintf(&b, "CLIENT REPLY SKIP\r\nSET %s skipped\r\n", key())
		case 12:
			fmt.Fprintf(&b, "SETRANGE %[1]s 100000 end\r\nGET %[1]s\r\nDEL %[1]s\r\n", key())
		case 13:
			for range 50 {
				fmt.Fprintf(&b, "STRLEN %s\r\n", key())
			}
		case 14:
			fmt.Fprintf(&b, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$70000\r\n%s\r\n", len("c0:big"), fmt.Sprintf("c%d:big", client%10), strings.Repeat("y", 70000))
		default:
			fmt.Fprintf(&b, "\r\nWATCH %[1]s\r\nUNWATCH\r\nSELECT %[2]d\r\nSELECT 0\r\nTOUCH %[1]s\r\n", key(), rng.IntN(20))
		}
	}
	return b.String()
}

// talk sends a conversation in packets cut at random, closes its side, and returns all that was answered.
func talk(nc net.Conn, rng *rand.Rand, text string) (string, error) {
	if err := nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return "", err
	}
	sent := make(chan error, 1)
	go func() {
		for rest := text; rest != ""; {
			n := min(len(rest), 1+rng.IntN(1<<(1+rng.IntN(14))))
			if _, err := io.WriteString(nc, rest[:n]); err != nil {
				sent <- err
				return
			}
			rest = rest[n:]
		}
		sent <- nc.(interface{ CloseWrite() error }).CloseWrite()
	}()
	var got bytes.Buffer
	_, err := io.Copy(&got, nc)
	if werr := <-sent; err == nil {
		err = werr
	}
	return got.String(), err
}

// Concurrent clients of event loops, with and without TLS, get the same replies as from a server that uses goroutines.
func TestLoopAnswersAsGoroutines(t *testing.T) {
	seed := testenv.Size(1, rand.Uint64())
	t.Logf("seed %d", seed)
	loops := resptest.Start(t)
	plain := resptest.StartWith(t, func(o *resp.Options) { o.NoEventLoops = true })
	var all sync.WaitGroup
	for client := range testenv.Size(4, 10) {
		rng := rand.New(rand.NewPCG(seed, uint64(client)))
		text := conversation(rng, client)
		want, err := talk(plain.DialRaw(t), rng, text)
		testenv.Must(t, err)
		var secure *tls.Config
		if client%2 == 1 {
			secure = serverTLS(t)
		}
		nc := dialSmall(t, loops, secure)
		all.Go(func() {
			got, err := talk(nc, rng, text)
			if err != nil {
				t.Errorf("client %d: %v", client, err)
				return
			}
			if got != want {
				at := 0
				for at < min(len(got), len(want)) && got[at] == want[at] {
					at++
				}
				t.Errorf("client %d: %d bytes, want %d; from byte %d on %.80q, want %.80q", client, len(got), len(want), at, got[at:], want[at:])
			}
		})
	}
	all.Wait()
}

// Clients that stop in the middle of a handshake or of a record hold up nobody. Idle ones need no goroutine.
func TestTLSInEventLoops(t *testing.T) {
	const clients = 40
	s := resptest.StartWith(t, func(o *resp.Options) { o.TLS = serverTLS(t) })
	silent := must(net.Dial("tcp", s.TLSAddr))
	defer silent.Close()
	write(t, silent, "\x16\x03")
	before := runtime.NumGoroutine()
	for range clients {
		nc := must(tls.Dial("tcp", s.TLSAddr, &tls.Config{InsecureSkipVerify: true}))
		defer nc.Close()
		expect(t, respclient.NewConn(nc), "OK", "SET", "k", "v")
		write(t, nc.NetConn(), "\x17\x03\x03\x01\x00the beginning of a record")
	}
	if more := runtime.NumGoroutine() - before; runtime.GOOS == "linux" && more > clients/2 {
		t.Errorf("%d more goroutines for %d connections", more, clients)
	}
	write(t, silent, "and the rest is no handshake")
	testenv.Must(t, silent.Close())
	testenv.Eventually(t, "the failed connection is released", func() bool { return s.OpenConns() == clients })
}

// Connections whose clients keep their end open linger without a goroutine each, and are released in the end.
func TestClosingConnectionsNeedNoGoroutines(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("event loops need Linux")
	}
	const clients = 100
	s := resptest.Start(t)
	admin := s.Dial(t)
	var conns []net.Conn
	for range clients {
		conns = append(conns, s.DialRaw(t))
	}
	awaitClients(t, admin, clients+1)
	before := runtime.NumGoroutine()
	expect(t, admin, fmt.Sprint(clients), "CLIENT", "KILL", "TYPE", "normal")
	for _, nc := range conns {
		readToEOF(t, nc)
	}
	if more := runtime.NumGoroutine() - before; more > clients/4 {
		t.Errorf("%d more goroutines for %d closing connections", more, clients)
	}
	write(t, conns[0], "SET k v\r\n")
	testenv.Eventually(t, "the connections are released", func() bool { return s.OpenConns() == 1 })
	expect(t, admin, "0", "EXISTS", "k")
}

type refusingBackend struct{ resp.Backend }

func (refusingBackend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		p.Finish(command.Refused, 0, command.ErrNotLeader)
	}
}

func TestRefusedWriteKeepsEarlierReplies(t *testing.T) {
	c := resptest.StartWith(t, func(o *resp.Options) { o.Backend = refusingBackend{o.Backend} }).Dial(t)
	sendRaw(t, c, "PING\r\nSET k v\r\n")
	for _, want := range []string{"PONG", "CLUSTERDOWN the cluster has no leader at the moment; nothing was done"} {
		if got := receive(t, c).Str; got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// lockedBackend is a backend whose state machine stays locked until a confirmation's callback has returned.
type lockedBackend struct {
	resp.Backend
	lock sync.RWMutex
}

func (b *lockedBackend) ConfirmReadAsync(done func(error)) {
	b.lock.Lock()
	defer b.lock.Unlock()
	done(nil)
}

func (b *lockedBackend) View(calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	if !o.NoWait {
		b.lock.RLock()
	} else if !b.lock.TryRLock() {
		return false
	}
	defer b.lock.RUnlock()
	return b.Backend.View(calls, o, r)
}

// The goroutine that confirms a read has other work, so it must not wait for the state machine.
func TestConfirmationDoesNotWaitForTheStateMachine(t *testing.T) {
	c := resptest.StartWith(t, func(o *resp.Options) { o.Backend = &lockedBackend{Backend: o.Backend} }).Dial(t)
	expect(t, c, "OK", "SET", "k", "v")
	expect(t, c, "v", "GET", "k")
}
