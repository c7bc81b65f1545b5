package hangup

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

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

// calls receives what the Watcher asks of the backend.
type calls chan string

func (c calls) Unblock(*command.Proposal, command.UnblockReason) { c <- "unblock" }

func (c calls) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		c <- string(p.Body)
	}
}

func TestWritesToItsKeysWaitForAClientThatHasLeft(t *testing.T) {
	var wg sync.WaitGroup
	defer wg.Wait()
	asked := make(calls, 8)
	h := NewWatcher(asked, func(f func()) bool { wg.Go(f); return true })
	testenv.Must(t, h.Start())
	defer h.Close()
	expect := func(want string) {
		t.Helper()
		if got := <-asked; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	client, server := pair(t)
	var hungUp atomic.Bool
	h.Watch(Client{
		ID: 1, Socket: netpoll.SocketOf(server), HungUp: &hungUp, Wake: func() { asked <- "wake" },
		Write: new(command.Proposal), Args: bytes.Fields([]byte("blpop jobs 0")),
		Spec: &command.Spec{Name: "blpop", Keys: []command.KeySpec{{Index: 1, Step: 1}}},
	})
	testenv.Must(t, client.Close())
	expect("unblock")
	expect("wake")
	if !hungUp.Load() {
		t.Error("the client is not marked")
	}
	h.Propose(&command.Proposal{Body: []byte("lpush jobs")}, &command.Proposal{Body: []byte("lpush mail")})
	expect("lpush mail")
	h.Unwatch(1)
	expect("lpush jobs")
}
