package cluster

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster/internal/disk/scrub"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

func (n *Node) newScrubber() *scrub.Scrubber {
	return scrub.New(scrub.Config{
		Snapshots: n.cfg.Storage.Snapshots(), Files: n.cfg.Storage.CheckedFiles(), Host: scrubHost{raftHost{n}},
		Disk: n.disk, Group: n.life, Log: n.log,
	})
}

// scrubHost implements scrub.Host.
type scrubHost struct{ raftHost }

func (h scrubHost) RewriteSnapshot() error {
	return h.compactor.Rewrite(h.cfg.Storage.Snapshots(), h.applier.Snapshot)
}

func (h scrubHost) CompactLog(upTo uint64) error {
	first, err := h.logs.FirstIndex()
	if err != nil || first == 0 || first > upTo {
		return err
	}
	return h.logs.DeleteRange(first, upTo)
}

func (h scrubHost) Archived() (uint64, bool) {
	if st := h.ArchiveStatus(); st != nil {
		return st.Stored, true
	}
	return 0, false
}

func (h scrubHost) HandOverToIntact() {
	if !h.Leading() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), h.opTimeout())
	defer cancel()
	for _, m := range h.Members(ctx) {
		eligible := m.Voter && m.State == nodestate.Follower && !m.Witness && !m.Drained
		intact := len(m.Damaged) == 0 && !m.DiskLow
		if eligible && intact && h.TransferLeadership(ctx, m.ID) == nil {
			h.log.Warn("transferred leadership, because a file of this node is damaged", "to", m.ID)
			return
		}
	}
}
