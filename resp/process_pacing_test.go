package resp_test

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// stoppedReads counts reads, and holds them until open is closed.
type stoppedReads struct {
	resp.Backend
	begun atomic.Int64
	open  chan struct{}
}

func (b *stoppedReads) View(calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	b.begun.Add(1)
	<-b.open
	return b.Backend.View(calls, o, r)
}

func TestReadsOfACrowdTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &stoppedReads{Backend: resptest.NewBackend(), open: make(chan struct{})}
		s := resp.NewServer(resp.Options{Config: config.New(), Backend: b, Table: resptest.Table(), EntryBytesMax: 1 << 20})
		defer s.Close(0)
		connect := func() *respclient.Conn {
			return respclient.NewConn(must(s.Connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})))
		}
		crowd := make([]*respclient.Conn, 10*runtime.GOMAXPROCS(0))
		for i := range crowd {
			crowd[i] = connect()
			send(t, crowd[i], "EXISTS", "k")
		}
		synctest.Wait()
		expect(t, connect(), "1", "INCR", "n")
		if n := int(b.begun.Load()); n > len(crowd)/2 {
			t.Errorf("%d of %d reads run at once", n, len(crowd))
		}
		close(b.open)
		for _, c := range crowd {
			if v := receive(t, c); v.Text() != "0" {
				t.Errorf("got %v", v)
			}
		}
	})
}
