package simtest

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// withPair runs f on two processes of which the second takes a second to accept a request.
func withPair(t *testing.T, f func(t *testing.T, a, b *endpoint)) {
	synctest.Test(t, func(t *testing.T) {
		w := newNetwork(1, newChecker(func(string, ...any) {}))
		w.SetDelay(0, 0)
		a, b := w.listenBare(t, "a", testDisk(1), time.Minute), w.listenBare(t, "b", testDisk(1), time.Minute)
		raftTransport{e: b}.SetHandler(func(rpc raft.RPC) {
			time.AfterFunc(time.Second, func() { rpc.Respond(&raft.AppendEntriesResponse{}, nil) })
		})
		peers{b}.Handle(1, func(transport.Identity, []byte) ([]byte, error) { time.Sleep(time.Second); return nil, nil })
		defer w.close()
		defer a.stop()
		defer b.stop()
		f(t, a, b)
	})
}

func appendOne(p raft.AppendPipeline) (raft.AppendFuture, error) {
	req := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}}}
	return p.AppendEntries(req, &raft.AppendEntriesResponse{})
}

func TestPipelineKeepsToItsDepth(t *testing.T) {
	for _, depth := range []int{2, 5} {
		withPair(t, func(t *testing.T, a, _ *endpoint) {
			raftTransport{e: a}.SetPipelineDepth(depth)
			p, err := raftTransport{e: a}.AppendEntriesPipeline("b", "b")
			testenv.Must(t, err)
			defer p.Close()
			sent := 0
			for began := time.Now(); time.Since(began) == 0; sent++ {
				_, err := appendOne(p)
				testenv.Must(t, err)
			}
			if sent != depth {
				t.Errorf("%d requests were in flight at depth %d", sent, depth)
			}
		})
	}
}

func TestDropEndsCallsAndPipelines(t *testing.T) {
	withPair(t, func(t *testing.T, a, b *endpoint) {
		ended := make(chan error, 1)
		call := func() {
			peers{a}.Go(transport.Target{Addr: "b"}, 1, nil, time.Time{}, func(_ []byte, _ transport.Identity, err error) { ended <- err })
		}
		p, err := raftTransport{e: a}.AppendEntriesPipeline("b", "b")
		testenv.Must(t, err)
		defer p.Close()
		call()
		synctest.Wait()
		for _, c := range []struct {
			id   string
			want int
		}{{"c", 0}, {"a", 1}} {
			if got := (peers{b}).Drop(func(peer transport.Identity) bool { return peer.NodeID == c.id }); got != c.want {
				t.Errorf("%d connections to %s were dropped", got, c.id)
			}
		}
		f, err := appendOne(p)
		testenv.Must(t, err)
		if err := <-ended; !errors.Is(err, transport.ErrLost) || !errors.Is(f.Error(), transport.ErrLost) {
			t.Errorf("the call ended with %v, and the pipeline with %v", err, f.Error())
		}
		call()
		testenv.Must(t, <-ended)
	})
}

func TestStatusShowsDeferredSyncs(t *testing.T) {
	Run(t, Options{}, func(s *Sim) {
		s.Start(1)
		m := s.WaitLeader()
		before := m.Node().Status().LogSync
		m.Disk().DeferSyncs()
		if after := m.Node().Status().LogSync; before != "always" || after != "no" {
			s.T.Errorf("the policy was %q, and then %q", before, after)
		}
	})
}
