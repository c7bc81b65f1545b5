package cluster

import (
	"math"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/evict"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/fsm"
)

func limitMemory(n *Node, limit int64) {
	n.evictor = evict.New(evict.Config{Machine: n.machine}, fsm.Eviction{Limit: limit})
}

// leaveCredit uses up the credit that a monitor starts with.
func leaveCredit(n *Node, bytes int) {
	n.disk = diskspace.New(diskspace.Config{FS: struct{ diskspace.FileSystem }{}})
	n.disk.Admit(math.MaxInt-bytes, nil)
}

func TestLargeValuesShareAnEntry(t *testing.T) {
	for _, c := range []struct {
		name       string
		prepare    func(*Node)
		size, want int
	}{
		{"large values", func(*Node) {}, 100 << 10, 10},
		{"small values", func(*Node) {}, 2000, 32},
		{"far from maxmemory", func(n *Node) { limitMemory(n, 1<<30) }, 100 << 10, 10},
		{"near maxmemory", func(n *Node) { limitMemory(n, n.machine.Memory()+4<<20) }, 100 << 10, 1},
		{"small disk", func(n *Node) { n.disk.SetTight(true) }, 100 << 10, 1},
		{"little disk credit", func(n *Node) { leaveCredit(n, 200<<10) }, 100 << 10, 1},
		{"low entry limit", func(n *Node) { n.cfg.EntryBytesMax = 256 << 10 }, 100 << 10, 2},
	} {
		n, pr := idleProposer()
		n.cfg.BatchBytesGoal, n.cfg.EntryBytesMax, n.cfg.QueueBytesMax = 64<<10, 16<<20, 16<<20
		c.prepare(n)
		pr.start()
		for range 40 {
			n.Propose(proposalOf(c.size))
		}
		if got, _ := pr.batchSizeLocked(); got != c.want {
			t.Errorf("%s: an entry of %d proposals, want %d", c.name, got, c.want)
		}
	}
}
