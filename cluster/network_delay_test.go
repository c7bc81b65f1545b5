package cluster_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// medianTime returns the median virtual latency of op under the given number of concurrent clients.
func medianTime(s *simtest.Sim, clients int, op func()) time.Duration {
	const each = 30
	took := make([]time.Duration, clients*each)
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			for i := range each {
				time.Sleep(s.Between(0, 10*time.Millisecond))
				began := time.Now()
				op()
				took[c*each+i] = time.Since(began)
			}
		})
	}
	wg.Wait()
	slices.Sort(took)
	return took[len(took)/2]
}

//test:race
func TestDistantNodesCostOneRoundTrip(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		s.Net.SetDelay(2500*time.Microsecond, 2510*time.Microsecond)
		s.Start(3)
		l := s.WaitLeader()
		time.Sleep(time.Second)
		for name, op := range map[string]func(){
			"a write": func() { s.MustWrite("SET", "k", "v") },
			"a read":  func() { value(s, l, simtest.Strong) },
		} {
			alone, together := medianTime(s, 1, op), medianTime(s, 20, op)
			s.T.Logf("%s: %v alone, %v among 20", name, alone, together)
			if together > alone*103/100 {
				s.T.Errorf("%s waits for those before it", name)
			}
		}
	})
}

func TestReadsGoOnWithoutTheFastestVoter(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		s.MustWrite("SET", "k", "v")
		for _, f := range restOf(s, l) { // The second is the fastest while the first is cut off.
			s.Net.Heal()
			s.Net.Cut(l.ID, f.ID)
			began := time.Now()
			if got := value(s, l, simtest.Strong); got != "$v" || time.Since(began) > 50*time.Millisecond {
				t.Errorf("without %s: %q after %v", f.ID, got, time.Since(began))
			}
		}
	})
}
