package cluster_test

import (
	"cmp"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Without auto-finalize-upgrade, an upgraded node can go back to the old build.
func TestUpgradeWaitsForApproval(t *testing.T) {
	var approved atomic.Bool
	simtest.Run(t, simtest.Options{Tune: func(_ string, c *cluster.Config) { c.AutoFinalize = approved.Load }}, func(s *simtest.Sim) {
		m := s.NewMember("n1")
		m.Bootstrap = true
		for _, m.Level = range []fsm.Level{fsm.LevelFirst, fsm.LevelNewest, fsm.LevelFirst, fsm.LevelNewest} {
			m.Restart(time.Second)
			s.MustWrite("INCR", "k")
			time.Sleep(2 * time.Second) // give the leader a chance to raise the level
		}
		if err := m.Node().CheckShardLevel(); err == nil {
			t.Error("shards may be added")
		}
		approved.Store(true)
		s.WaitFor("the level to rise", time.Second, func() bool { return m.Node().Machine().Level() == fsm.LevelNewest.Unsharded() })
	})
}

// Whichever comes first, a cluster never has both shards and a node that cannot apply their entries.
func TestOldNodeRacesWithSharding(t *testing.T) {
	for _, lead := range []time.Duration{-5 * time.Millisecond, -time.Millisecond, 0, time.Millisecond} {
		// A later level would keep the old node out from the start.
		tune := func(_ string, c *cluster.Config) { c.Level = cmp.Or(c.Level, fsm.LevelShards) }
		simtest.Run(t, simtest.Options{DiskDelay: 20 * time.Millisecond, Tune: tune}, func(s *simtest.Sim) {
			s.Start(1)
			n, old := s.Leader().Node(), s.NewMember("n2")
			old.Level = fsm.LevelCommands
			old.Start()
			joined := make(chan error)
			time.AfterFunc(time.Second+lead, func() {
				joined <- n.Admin(context.Background(), cluster.AdminRequest{Op: cluster.OpJoin, Member: old.Self()})
			})
			time.Sleep(time.Second)
			founded := n.ApplySlots(slots.Step{Op: slots.OpFound}, nil)
			if err := <-joined; (err == nil) == (founded == nil) {
				t.Errorf("joining: %v; sharding: %v", err, founded)
			}
		})
	}
}
