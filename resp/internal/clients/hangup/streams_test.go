package hangup

import (
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
)

// No event loop reads the shared connection here, so only a proposal can find the close.
func TestProposalFindsTheCloseOfAStream(t *testing.T) {
	near, far := pair(t)
	var accepted *mux.Stream
	server := mux.New(sockio.Wrap(far), mux.Config{Polled: true, Accept: func(s *mux.Stream) { accepted = s }})
	worker, err := mux.New(sockio.Wrap(near), mux.Config{}).Open()
	testenv.Must(t, err)
	_, err = worker.Write([]byte("input that stays unread"))
	testenv.Must(t, err)
	testenv.Eventually(t, "the stream is accepted", func() bool {
		server.Receive()
		return accepted != nil
	})
	asked := make(calls, 8)
	h := NewWatcher(asked, nil)
	h.Watch(Client{
		ID: 1, Stream: &streams.Client{Stream: accepted}, HungUp: new(atomic.Bool), Wake: func() {},
		Write: new(command.Proposal), Spec: &command.Spec{Name: "blpop"},
	})
	testenv.Must(t, worker.Close())
	testenv.Eventually(t, "the wait ends before a write", func() bool {
		h.Propose(new(command.Proposal))
		return <-asked == "unblock"
	})
	h.Unwatch(1)
	if len(h.shared) != 0 {
		t.Error("the connection is still watched")
	}
}
