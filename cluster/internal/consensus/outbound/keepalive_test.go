package outbound

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// countingPipeline counts its messages. The follower answers them at once, unless it is silent.
type countingPipeline struct {
	unmeasured
	sent, answeredAt atomic.Int64
	silent           atomic.Bool
}

func (p *countingPipeline) AppendEntries(
	*raft.AppendEntriesRequest, *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	p.sent.Add(1)
	if !p.silent.Load() {
		p.answeredAt.Store(time.Now().UnixNano())
	}
	return nil, nil
}

func (p *countingPipeline) LastResponse() time.Time { return time.Unix(0, p.answeredAt.Load()) }

func TestKeepalivesReplaceHeartbeats(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		silent, deposed        bool
		keepalives, heartbeats int64
	}{
		{name: "the follower answers", keepalives: 2},
		{name: "the follower falls silent", silent: true, keepalives: 2, heartbeats: 1},
		{name: "the leader steps down", deposed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var keepalives, heartbeats countingPipeline
			var deposed atomic.Bool
			ps := &pipelines{
				idleSleep: func() time.Duration { return time.Second }, stopping: t.Context().Done(),
				leads: func(uint64) bool { return !deposed.Load() },
			}
			trans := &Transport{Base: recordingTransport{pipe: &heartbeats}, pipelines: ps}
			heartbeat := func() error {
				return trans.AppendEntries("f", "a", &raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
			}
			p := ps.open("f", &keepalives, logtail.New(raft.NewInmemStore(), logtail.Hooks{}))
			go p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, nil)
			synctest.Wait()
			testenv.Must(t, heartbeat())
			go heartbeat()
			time.Sleep(2500 * time.Millisecond)
			if k, h := keepalives.sent.Swap(0), heartbeats.sent.Swap(0); k != 3 || h != 1 {
				t.Fatalf("sent %d keepalives and %d heartbeats at first, want 3 and 1", k, h)
			}
			keepalives.silent.Store(tc.silent)
			deposed.Store(tc.deposed)
			time.Sleep(2 * time.Second)
			if k, h := keepalives.sent.Load(), heartbeats.sent.Load(); k != tc.keepalives || h != tc.heartbeats {
				t.Errorf("%s: sent %d keepalives and %d heartbeats, want %d and %d", tc.name, k, h, tc.keepalives,
					tc.heartbeats)
			}
			time.Sleep(heartbeatDelayMax)
			if !tc.deposed && heartbeats.sent.Load() != 1 {
				t.Errorf("%s: the heartbeat was held back for good", tc.name)
			}
		})
	}
}
