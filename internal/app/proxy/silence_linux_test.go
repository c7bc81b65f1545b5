package proxy

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// watchedStream takes all output, and counts how often the kernel is asked about it. The answers are those for tcp, or
// say that all was delivered if that is nil.
type watchedStream struct {
	sockio.Stream
	tcp    net.Conn
	checks atomic.Int64
}

func (*watchedStream) WriteNow(b []byte) (int, error) { return len(b), nil }

func (s *watchedStream) NetConn() net.Conn {
	s.checks.Add(1)
	return s.tcp
}

// noNodes refuses all connections.
type noNodes struct{ network.Network }

func (noNodes) Dial(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

// countChecks writes twice to a dedicated connection, and lets that many periods pass after each write.
func countChecks(t *testing.T, tcp net.Conn, periods time.Duration) int64 {
	stream := &watchedStream{tcp: tcp}
	synctest.Test(t, func(t *testing.T) {
		p, err := Start(Config{Table: new(command.Table), Nodes: []string{"127.0.0.1:1"}, Dial: clusterclient.Options{Network: noNodes{}}})
		testenv.Must(t, err)
		defer p.Close()
		client, err := p.Connect(&net.UnixAddr{})
		testenv.Must(t, err)
		defer client.Close()
		c := p.allConns()[0]
		s := &socket{conn: c, transport: c.transports[0], nc: stream, polled: stream}
		for range 2 {
			c.handle(func(time.Time) {
				s.out.Append([]byte("PING\r\n"))
				s.flush()
			})
			time.Sleep(periods * mux.PingPeriod)
			synctest.Wait()
		}
		c.handle(func(time.Time) { s.stopReading() })
	})
	return stream.checks.Load()
}

// cloggedConn returns a connection with output that its peer never takes.
func cloggedConn(t *testing.T) net.Conn {
	nc, err := net.Dial("tcp", testenv.Serve(t, func(net.Conn) { <-t.Context().Done() }))
	testenv.Must(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	raw, err := nc.(*net.TCPConn).SyscallConn()
	testenv.Must(t, err)
	testenv.Must(t, raw.Control(func(fd uintptr) {
		for chunk := make([]byte, 64<<10); err == nil; {
			_, err = syscall.Write(int(fd), chunk)
		}
	}))
	return nc
}

func TestDedicatedConnectionIsWatchedUntilEachWriteIsDelivered(t *testing.T) {
	const periods = 3
	if n := countChecks(t, nil, periods); n != 2 {
		t.Errorf("%d checks of two delivered writes, want one for each", n)
	}
	if n := countChecks(t, cloggedConn(t), periods); n != 2*periods {
		t.Errorf("%d checks of undelivered output, want one in each of %d periods", n, 2*periods)
	}
}
