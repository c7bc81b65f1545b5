// Package netfault provides a TCP proxy for tests that throttles and cuts connections. Its goroutines end with the
// test.
package netfault

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Link proxies connections to one node. Its counters may be read at any time.
type Link struct {
	net.Listener
	to       string
	cutAfter int64 // cut a connection after this many bytes towards the node; 0 for never
	rate     int64 // bytes per second and connection towards the node; 0 for unlimited

	// Conns counts the connections and Passed the bytes towards the node.
	Conns, Passed atomic.Int64

	ctx context.Context // ends with the test and closes all connections
	wg  sync.WaitGroup
}

// Start opens a link to a node. It is closed when the test ends.
func Start(t testing.TB, to string, cutAfter, bytesPerSecond int64) *Link {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &Link{Listener: ln, to: to, cutAfter: cutAfter, rate: bytesPerSecond, ctx: ctx}
	l.wg.Go(l.accept)
	t.Cleanup(func() {
		_ = l.Close()
		cancel()
		l.wg.Wait()
	})
	return l
}

func (l *Link) accept() {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		l.Conns.Add(1)
		l.wg.Go(func() { l.proxy(in) })
	}
}

// proxy proxies one connection until either side closes or the link cuts it.
func (l *Link) proxy(in net.Conn) {
	defer in.Close()
	out, err := net.Dial("tcp", l.to)
	if err != nil {
		return
	}
	defer out.Close()
	defer context.AfterFunc(l.ctx, func() { _, _ = in.Close(), out.Close() })()
	l.wg.Go(func() {
		_, _ = io.Copy(in, out)
		_ = in.Close() // ends the other direction
	})
	l.forward(out, in)
}

// forward copies towards the node at the configured rate.
func (l *Link) forward(out io.Writer, in io.Reader) {
	if l.cutAfter > 0 {
		in = io.LimitReader(in, l.cutAfter)
	}
	for part := make([]byte, 16<<10); ; {
		n, err := in.Read(part)
		if n > 0 {
			if l.rate > 0 {
				time.Sleep(time.Duration(int64(n) * int64(time.Second) / l.rate))
			}
			if _, err := out.Write(part[:n]); err != nil {
				return
			}
			l.Passed.Add(int64(n))
		}
		if err != nil {
			return
		}
	}
}
