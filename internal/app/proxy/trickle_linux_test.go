package proxy

import (
	"net"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestGatheredInputIsReadBeforeTheNextEvent(t *testing.T) {
	const ping = "PING\r\n"
	silentNode := testenv.Serve(t, func(net.Conn) { <-t.Context().Done() })
	addr := testport.Addr(t)
	p, err := Start(Config{Table: new(command.Table), Nodes: []string{silentNode}, Listen: []string{addr}, Timeout: time.Hour})
	testenv.Must(t, err)
	defer p.Close()
	client, err := net.Dial("tcp", addr)
	testenv.Must(t, err)
	defer client.Close()
	testenv.Eventually(t, "the client is accepted", func() bool { return len(p.allConns()) == 1 })
	c, sent := p.allConns()[0], 0
	send := func() {
		_, err := client.Write([]byte(ping))
		testenv.Must(t, err)
		sent += len(ping)
	}
	locked := func(f func() bool) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return f()
	}
	startGathering := func() {
		testenv.Eventually(t, "input is gathered", func() bool {
			send()
			return locked(func() bool { return c.trickle.gathering })
		})
	}
	startGathering()
	send()
	c.handle(func(time.Time) {
		if got := c.router.Backlog(); got != sent {
			t.Errorf("an event has seen %d of %d bytes", got, sent)
		}
	})
	send()
	testenv.Eventually(t, "one command wakes the proxy again", func() bool {
		return locked(func() bool { return c.router.Backlog() == sent })
	})
	startGathering()
	testenv.Must(t, client.Close())
	testenv.Eventually(t, "the hang-up is seen", func() bool { return locked(func() bool { return c.client.ended }) })
}
