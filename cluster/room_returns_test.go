package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// longShortage ends soon after Raft would have begun its longest backoff.
const longShortage = 24 * time.Second

func awaitCatchUp(s *simtest.Sim, m *simtest.Member, limit time.Duration) {
	last := s.WaitLeader().Node().Status().LastIndex
	s.WaitFor("the node to catch up", limit, func() bool { return m.Node().Status().AppliedIndex >= last })
}

// outrun makes the leader drop the entries that a follower lacks.
func outrun(t testing.TB, s *simtest.Sim) {
	fill(s, "meanwhile", 400)
	testenv.Must(t, s.WaitLeader().Node().Snapshot())
}

func TestWritesResumeSoonAfterFullDisks(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		full, other := restOf(s, l)[0], restOf(s, l)[1]
		full.Disk().SetFree(spaceCritical)
		s.WaitFor("the node to notice", time.Second, func() bool { return refusing(full) })
		s.MustWrite("SET", "k", "1")
		other.Disk().SetFree(spaceCritical)
		time.Sleep(longShortage)
		if w := l.Write("SET", "k", "2"); w.Outcome != command.Refused {
			t.Errorf("a write to full disks: %+v", w)
		}
		full.Disk().SetFree(0)
		awaitCatchUp(s, full, time.Second)
		s.WaitFor("a write", 2*time.Second, func() bool { return l.Write("SET", "k", "3").Outcome == command.Applied })
		other.Disk().SetFree(0)
		s.WaitConverged()
	})
}

func TestSnapshotIsSentSoonAfterAFullDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		m := follower(s)
		m.Disk().SetFree(spaceCritical)
		s.WaitFor("the node to notice", time.Second, func() bool { return refusing(m) })
		outrun(t, s)
		time.Sleep(longShortage)
		m.Disk().SetFree(0)
		awaitCatchUp(s, m, 2*time.Second)
	})
}

// The leader's newest snapshot still has the deleted data, and nothing else calls for another.
func TestSmallMemberCatchesUpAfterDeletes(t *testing.T) {
	const mib = 1 << 20
	for _, lacks := range []string{"memory", "disk space"} {
		t.Run(lacks, func(t *testing.T) {
			limits := map[string]int64{}
			tune := func(id string, c *cluster.Config) {
				smallLogs(id, c)
				c.MemoryLimit = limits[id]
			}
			runCluster(t, 3, simtest.Options{Tune: tune, DiskBytes: 16 * mib}, func(t testing.TB, s *simtest.Sim) {
				clear(limits)
				m := follower(s)
				m.Crash()
				for i := range 24 {
					s.MustWrite("SET", fmt.Sprint("k", i), strings.Repeat("v", mib/8))
				}
				outrun(t, s)
				if lacks == "memory" {
					limits[m.ID] = 4 * mib
				} else {
					m.Disk().Occupy(13*mib + mib/4)
				}
				m.Start()
				time.Sleep(longShortage)
				if m.Node().Machine().Memory() > 3*mib {
					t.Fatal("the node has got data that it has no room for")
				}
				s.MustWrite("FLUSHALL")
				awaitCatchUp(s, m, 5*time.Second)
			})
		})
	}
}
