package cluster_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest/memstore"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// noPeers serves a single-node cluster.
type noPeers struct{}

func (noPeers) Go(transport.Target, byte, []byte, time.Time, func([]byte, transport.Identity, error)) {
}
func (noPeers) Handle(byte, func(transport.Identity, []byte) ([]byte, error))             {}
func (noPeers) HandleFast(byte, func(transport.Identity, []byte, []byte) ([]byte, error)) {}
func (noPeers) Drop(func(transport.Identity) bool) int                                    { return 0 }
func (noPeers) Process() string                                                           { return "p" }
func (noPeers) CheckListening(string, time.Duration) error                                { return nil }

func openSingleNode(t *testing.T) *cluster.Node {
	return openSingleNodeWith(t, new(cluster.SystemClock))
}

func openSingleNodeWith(t *testing.T, clock cluster.Clock) *cluster.Node {
	t.Helper()
	addr, trans := raft.NewInmemTransport("")
	leading := make(chan struct{}, 1)
	n, err := cluster.Open(cluster.Config{
		Clock: clock, WriteTimeout: func() time.Duration { return time.Hour },
		NodeID: "n1", RaftAddr: string(addr), RespAddr: "127.0.0.1:1", Bootstrap: true, BatchDelayMax: time.Nanosecond,
		Transport: cluster.LoneTransport{InmemTransport: trans}, Peers: noPeers{}, Storage: memstore.New(),
		OnLeadership: func(on bool) {
			if on {
				leading <- struct{}{}
			}
		},
	})
	testenv.Must(t, err)
	<-leading
	return n
}

// On shutdown, Raft drops committed entries that are not applied yet without resolving their futures. Close must still
// return, and the proposals must complete.
//
//test:race
func TestCloseWithCommittedEntriesNotApplied(t *testing.T) {
	for range 3 { // Raft may happen to apply some of them
		n := openSingleNode(t)
		hold := n.Machine().Begin() // block the applier
		var inflight []*command.Proposal
		for range 4 {
			p := command.NewProposal(command.Discard)
			p.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), []byte("v")})
			before := n.Raft().CommitIndex()
			n.Propose(p)
			inflight = append(inflight, p)
			// This polls in real time: Raft has no commit event, and the held lock would stop virtual time.
			for n.Stats().QueuedWrites > 0 || n.Raft().CommitIndex() == before {
				time.Sleep(time.Millisecond)
			}
		}
		states := make(chan raft.Observation, 8)
		n.Raft().RegisterObserver(raft.NewObserver(states, false, func(o *raft.Observation) bool {
			state, is := o.Data.(raft.RaftState)
			return is && state == raft.Shutdown
		}))
		closed := make(chan struct{})
		go func() { _ = n.Close(); close(closed) }()
		<-states
		hold.End()
		<-closed
		for i, p := range inflight {
			<-p.Done
			if p.Outcome != command.Applied && p.Outcome != command.Unknown {
				t.Errorf("proposal %d: %d, %v", i, p.Outcome, p.Err)
			}
		}
	}
}
