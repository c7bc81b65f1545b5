package peerport

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// follower is a Raft node that does not lead.
type follower struct {
	Node
	hearsLeader bool
}

func (f follower) LinkUp() (bool, time.Duration) { return f.hearsLeader, 0 }
func (follower) Leading() bool                   { return false }
func (follower) Replicas() []cluster.Replica     { return nil }

func TestRefusalPausesCallsOnlyWhileTheMemberIsSilent(t *testing.T) {
	for _, isBack := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{Node: follower{hearsLeader: isBack}}
			p, err := f.start(t, usual)
			testenv.Must(t, err)
			f.others = []transport.Target{{NodeID: "n2", Addr: "192.0.2.2:7379"}}
			var ended atomic.Bool
			go func() {
				p.pauseCalls(t.Context(), f.others[0])
				ended.Store(true)
			}()
			time.Sleep(silentAfter)
			if ended.Load() != isBack {
				t.Errorf("the member is back: %t, and the pause has ended: %t", isBack, ended.Load())
			}
			time.Sleep(refusedCallPause)
			if !ended.Load() {
				t.Error("the pause does not end")
			}
		})
	}
}
