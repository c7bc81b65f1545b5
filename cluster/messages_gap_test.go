package cluster_test

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestNodeSaysWhenItsSubscribersMissMessages(t *testing.T) {
	shortLog := func(_ string, c *cluster.Config) { c.TrailingLogs = 1 }
	runCluster(t, 3, simtest.Options{Tune: shortLog, KeepFailed: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l, f := s.WaitLeader(), follower(s)
		if why := f.Node().Lagging(); why != "" {
			t.Fatalf("a healthy follower lags: %s", why)
		}
		var toldAt atomic.Uint64
		f.OnSnapshotLoad(func() { toldAt.Store(f.Node().Machine().Index()) })
		isolate(s, f)
		time.Sleep(8 * time.Second)
		if f.Node().Lagging() == "" {
			t.Error("a node that is cut off keeps its subscribers")
		}
		before := f.Node().Machine().Index()
		fill(s, "key", 10)
		testenv.Must(t, l.Node().Snapshot())
		s.Net.Heal()
		s.WaitConverged()
		if toldAt.Load() != before {
			t.Error("a snapshot skips messages before the subscribers are closed")
		}
		f.Node().StorageFailed(io.ErrShortWrite)
		if f.Node().Lagging() == "" {
			t.Error("a node that has failed keeps its subscribers")
		}
	})
}
