package resp_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// heldLog holds large proposals until open is closed, and refuses those that do not fit into its queue.
type heldLog struct {
	resp.Backend
	open   chan struct{}
	queued atomic.Int64
}

const heldQueueBytes = 1 << 20

func (b *heldLog) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		switch size := int64(len(p.Body)); {
		case size < 1000:
			b.Backend.Propose(p)
		case b.queued.Add(size) > heldQueueBytes:
			b.queued.Add(-size)
			p.Finish(command.Refused, 0, command.ErrQueueFull)
		default:
			go func() {
				<-b.open
				b.queued.Add(-size)
				b.Backend.Propose(p)
			}()
		}
	}
}

// Together the clients send several times what the queue holds, and what maxmemory-clients allows.
func TestLargeWritesWaitInTheirSockets(t *testing.T) {
	const clients = 60
	value := strings.Repeat("v", 200_000)
	set := fmt.Sprintf("$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value)
	kinds := []struct{ request, reply string }{
		{"*3\r\n" + set + "*3\r\n" + set, "+OK\r\n+OK\r\n"},
		{"*5\r\n" + set + "$2\r\nEX\r\n$2\r\n99\r\n*3\r\n" + set, "+OK\r\n+OK\r\n"},
		{"MULTI\r\n*3\r\n" + set + "*3\r\n" + set + "EXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n"},
		{encode("EVAL return(redis.call('set','k',ARGV[1])) 0 " + value), "+OK\r\n"},
	}
	for _, way := range []string{"loop", "goroutine", "TLS"} {
		t.Run(way, func(t *testing.T) {
			log, secure := &heldLog{open: make(chan struct{})}, serverTLS(t)
			if way != "TLS" {
				secure = nil
			}
			s := resptest.StartWith(t, func(o *resp.Options) {
				log.Backend, o.Backend, o.NoEventLoops = o.Backend, log, way == "goroutine"
			}, "proposal-queue-bytes 1mb", "maxmemory-clients 8mb", "write-timeout-ms 60000")
			var all sync.WaitGroup
			for i := range clients {
				nc, kind := dialSmall(t, s, secure), kinds[i%len(kinds)]
				all.Go(func() { exchangeLarge(t, nc, kind.request, kind.reply) })
			}
			testenv.Eventually(t, "writers wait", func() bool { return s.Throttled() >= clients/2 })
			other := s.Dial(t)
			expect(t, other, "OK", "SET", "small", "1")
			expect(t, other, "PONG", "PING")
			expect(t, other, "0", "EXISTS", value)
			close(log.open)
			all.Wait()
			awaitInfo(t, other, "evicted_clients:0")
		})
	}
}

func exchangeLarge(t *testing.T, nc net.Conn, request, want string) {
	testenv.Must(t, nc.SetDeadline(time.Now().Add(time.Minute)))
	if _, err := io.WriteString(nc, request); err != nil {
		t.Error(err)
		return
	}
	in := bufio.NewReader(nc)
	for line := range strings.Lines(want) {
		if got, err := in.ReadString('\n'); got != line {
			t.Errorf("got %q, %v, want %q", got, err, line)
			return
		}
	}
}
