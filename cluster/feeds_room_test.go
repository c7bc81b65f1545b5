package cluster_test

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// maxmemory has room for one of the feeds, and none is applied before all are proposed.
func TestFeedsCreatedAtOnceKeepToMaxMemory(t *testing.T) {
	runCluster(t, 3, limited("allkeys-lru"), func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		s.MustWrite("SET", "k", "v")
		var writes []*simtest.Pending
		for _, name := range []string{"a", "b", "a"} {
			writes = append(writes, leader.Propose(simtest.Call("FEED", "CREATE", name, "MAXBYTES", "160kb")))
		}
		var codes string
		for _, w := range writes {
			codes += fmt.Sprintf("%.4s ", w.Wait().Replies[0])
		}
		if want := "+OK -OOM -BUS "; codes != want {
			t.Errorf("got %s, want %s", codes, want)
		}
		s.MustWrite("FEED", "DROP", "a")
		s.MustWrite("FEED", "CREATE", "b", "MAXBYTES", "160kb")
	})
}
