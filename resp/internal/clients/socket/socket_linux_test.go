package socket

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// tcp-keepalive 0 disables probes, and the setting also applies to TLS connections.
func TestKeepAlive(t *testing.T) {
	for _, seconds := range []time.Duration{0, 300} {
		for _, secured := range []bool{false, true} {
			_, accepted := pair(t)
			nc := net.Conn(accepted)
			if secured {
				nc = tls.Server(sockio.UnderTLS(accepted), &tls.Config{})
			}
			var s Socket
			s.Init(nc, nil, nil, nil)
			s.KeepAlive(seconds * time.Second)
			on := socketOption(t, accepted, syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
			idle := socketOption(t, accepted, syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
			if on != 0 != (seconds == 300) || on != 0 && idle != 300 {
				t.Errorf("tcp-keepalive %d, TLS %v: probes %d, after %d s", seconds, secured, on, idle)
			}
		}
	}
}

func TestStartKeepAliveKeepsEarlierProbes(t *testing.T) {
	_, accepted := pair(t)
	var s Socket
	s.Init(accepted, nil, nil, nil)
	s.KeepAlive(6 * time.Second)
	s.StartKeepAlive(300 * time.Second)
	if idle := socketOption(t, accepted, syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE); idle != 6 {
		t.Errorf("probes begin after %d s", idle)
	}
}

func socketOption(t *testing.T, nc net.Conn, level, option int) (value int) {
	t.Helper()
	raw, err := nc.(*net.TCPConn).SyscallConn()
	testenv.Must(t, err)
	cerr := raw.Control(func(fd uintptr) { value, err = syscall.GetsockoptInt(int(fd), level, option) })
	if cerr != nil || err != nil {
		t.Fatal(cerr, err)
	}
	return value
}

// pair returns both ends of a new connection.
func pair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	server, err = l.Accept()
	testenv.Must(t, err)
	t.Cleanup(func() { _ = errors.Join(client.Close(), server.Close()) })
	return client, server
}

func open(t *testing.T) (net.Conn, *Socket) {
	client, server := pair(t)
	table, s := command.NewTable(), new(Socket)
	table.Add(&command.Spec{Name: "set", Flags: command.Write})
	counters := stats.NewCounters(func() stats.KeyCounters { return stats.KeyCounters{} },
		config.New().Live("latency-tracking"))
	s.Init(server, table, counters, new(atomic.Int64))
	return client, s
}

func send(t *testing.T, client net.Conn, s *Socket, text string) {
	t.Helper()
	_, err := client.Write([]byte(text))
	testenv.Must(t, err)
	testenv.Eventually(t, "the input has arrived", func() bool { return netpoll.Unread(s.Raw) == len(text) })
}

// A client that reads nothing is held back until it sends something that others can see.
func TestBackpressureEndsForWrites(t *testing.T) {
	client, s := open(t)
	s.Out.Put(make([]byte, 2*backpressureBytes), true) // No sender runs, so there is no progress.
	testenv.Eventually(t, "the client has stalled", func() bool { return s.Out.Stalled() >= stallTime })
	send(t, client, s, "get k\r\n")
	if !s.Backpressured() {
		t.Error("a read is executed")
	}
	send(t, client, s, "set k v\r\n")
	if s.Backpressured() {
		t.Error("a write is held back")
	}
	for _, want := range []string{"get", "set"} {
		if args, err := s.Reader.Next(); err != nil || string(args[0]) != want {
			t.Fatalf("the input that was read ahead: %q, %v", args, err)
		}
	}
}

func TestLingerDeliversQueuedRepliesDespiteUnreadInput(t *testing.T) {
	client, s := open(t)
	send(t, client, s, "ping\r\n")
	const bytes = 8 << 20
	s.Out.Put(make([]byte, bytes), true)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.SendQueued(func() { t.Error("a write has failed") }) })
	wg.Go(func() { s.Linger(); _ = s.Conn.Close() })
	if n, err := io.Copy(io.Discard, client); n != bytes || err != nil {
		t.Errorf("%d bytes, %v", n, err)
	}
	_ = client.Close()
}

// Input that is still unread would turn the close into a reset, even if the client has already closed its side.
func TestOnlyUnreadInputNeedsLingering(t *testing.T) {
	for _, readToEnd := range []bool{false, true} {
		client, s := open(t)
		s.Poll()
		send(t, client, s, "ping\r\n")
		testenv.Must(t, client.(*net.TCPConn).CloseWrite())
		testenv.Eventually(t, "the input has been read", func() bool {
			s.BeginTurn(true)
			_, err := s.Read(make([]byte, 4))
			return !readToEnd || err == io.EOF
		})
		_, err := io.WriteString(s.Conn, "+PONG\r\n")
		testenv.Must(t, err)
		s.CloseWrite()
		if closed := netpoll.Descriptor(s.Raw) < 0; closed != readToEnd {
			t.Errorf("read to the end: %v, closed: %v", readToEnd, closed)
		}
		if reply, err := io.ReadAll(client); string(reply) != "+PONG\r\n" || err != nil {
			t.Errorf("read to the end: %v, the client gets %q, %v", readToEnd, reply, err)
		}
	}
}
