package cluster_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A start outlasts any promise of the previous process, and the time of loading the snapshot counts towards that.
func TestStartWaitsOutThePromiseWhileItLoads(t *testing.T) {
	runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		m, promise := s.WaitLeader(), cluster.ProfileLAN.VotePromise
		s.MustWrite("SET", "k", "v")
		testenv.Must(t, m.Node().Snapshot())
		for _, load := range []time.Duration{0, promise / 2, 2 * promise} {
			m.Crash()
			m.OnSnapshotLoad(func() { time.Sleep(load) })
			began := time.Now()
			m.Start()
			if took, want := time.Since(began), max(load, promise); took < want || took > want+promise/4 {
				t.Errorf("with a load of %s the start took %s of virtual time, want %s", load, took, want)
			}
			s.WaitLeader()
		}
	})
}
