package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
)

// Stopping the node interrupts a sleep, and a tight disk makes snapshots urgent.
func TestPacerHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{shutdown: shutdown{stopping: make(chan struct{})}, disk: diskspace.New(diskspace.Config{})}
		h, began := pacerHost{n}, time.Now()
		h.Sleep(time.Second)
		if time.Since(began) != time.Second || h.Stopped() {
			t.Errorf("a rest of %s, stopped: %v", time.Since(began), h.Stopped())
		}
		time.AfterFunc(time.Millisecond, func() { close(n.stopping) })
		h.Sleep(time.Hour)
		if time.Since(began) != time.Second+time.Millisecond || !h.Stopped() {
			t.Errorf("it went on for %s, stopped: %v", time.Since(began), h.Stopped())
		}
		n.disk.SetTight(true)
		if !h.Urgent() {
			t.Error("a full disk is not urgent")
		}
	})
}

func TestRaftGetsAStaggeredThreshold(t *testing.T) {
	const whole = 1 << 20
	c := Config{NodeID: "n1", SnapshotThreshold: whole}
	if got := c.raftConfig().SnapshotThreshold; got != compaction.Stagger(whole, "n1") || got == whole {
		t.Errorf("raft is told %d", got)
	}
}
