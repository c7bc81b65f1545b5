package fault

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// crowdKinds connect many clients at once, as after the restart of a load balancer. They leave at once too.
var crowdKinds = []*Kind{{Name: "crowd", inject: crowd}}

const crowdMin, crowdMax = 500, 2000

type dialer func(ctx context.Context, addr string) (net.Conn, error)

func dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// crowd goes to a node. If the run has a proxy, half of it goes there.
func crowd(ctx context.Context, f *Fault) (string, error) {
	c, s := f.c, f.c.shards
	victims, err := leaderMostly(ctx, c, f.r)
	if err != nil {
		return "", err
	}
	habits := commands{{"PING"}, {"INFO"}, {"SUBSCRIBE", "crowd"}, {"BLPOP", "{" + c.fillerKey + "}crowd", "0"}, nil}
	size := crowdMin + f.r.IntN(crowdMax-crowdMin)
	staying, leave := context.WithCancel(c.ctx)
	var wg sync.WaitGroup
	var answered atomic.Int64
	for i := range size {
		dial, addr := dialer(s.Dial), victims[0].RespAddr
		if s.ProxyAddr != nil && i%2 == 1 {
			dial, addr = dialPlain, s.ProxyAddr()
		}
		var request []byte
		if habit := habits[i%len(habits)]; habit != nil {
			request = respclient.AppendCommand(s.greeting(), habit...)
		} else {
			dial = dialPlain // This client does not even begin its handshake.
		}
		wg.Go(func() {
			if visit(staying, dial, addr, request) {
				answered.Add(1)
			}
		})
	}
	f.onEnd(func() error {
		leave()
		wg.Wait()
		c.o.Log("crowd: %d of %d clients were answered, and a fifth was silent", answered.Load(), size)
		return nil
	})
	what := fmt.Sprintf("%d clients at %s", size, victims[0].ID)
	if s.ProxyAddr != nil {
		what += " and the proxy"
	}
	return what, nil
}

func (s *Shards) greeting() []byte {
	if s.o.Secured {
		return respclient.AppendCommand(nil, "HELLO", "3", "AUTH", AppUser, AppPassword)
	}
	return respclient.AppendCommand(nil, "HELLO", "3")
}

// visit sends a request, and stays until ctx ends. Errors are no failure, because other faults may be active.
func visit(ctx context.Context, dial dialer, addr string, request []byte) (answered bool) {
	nc, err := dial(ctx, addr)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	_, _ = nc.Write(request)
	n, _ := io.Copy(io.Discard, nc)
	return n > 0
}
