package cluster

import (
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// checkRPC returns an error if there is no space for a leader's message. Entries first wait for a running snapshot,
// which usually takes less time than the leader would back off after a rejection.
func (d *diskMonitor) checkRPC(rpc raft.RPC) error {
	if d.fs == nil {
		return nil
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if len(req.Entries) == 0 || d.fits(req.Entries) || d.awaitSnapshot(req.Entries) {
			return nil
		}
	case *raft.InstallSnapshotRequest:
		if !d.critical.Load() && d.free.Load() >= DiskFloor(d.reserve.Load())+uint64(req.Size) {
			return nil
		}
		d.compactionWanted.Store(true)
		_, _ = io.Copy(io.Discard, rpc.Reader) // keep the stream usable
	default:
		return nil
	}
	if now, last := d.n.cfg.Clock.Now().UnixNano(), d.warnedAt.Load(); now-last > int64(diskLogPeriod) && d.warnedAt.CompareAndSwap(last, now) {
		d.n.log.Warn("the disk is nearly full: rejecting data from the leader", "free_bytes", d.free.Load())
	}
	return fmt.Errorf("%w: node %s has %d MiB left on its disk", ErrDiskFull, d.n.cfg.NodeID, d.free.Load()>>20)
}

// fits reports whether a leader's entries may be appended. A burst can fill a small disk between two checks, so near
// the limit the file system is asked each time.
func (d *diskMonitor) fits(entries []*raft.Log) bool {
	if d.critical.Load() {
		return false
	}
	bytes := 0
	for _, e := range entries {
		bytes += len(e.Data)
	}
	if takeCredit(&d.appendCredit, bytes) {
		return true
	}
	free, _, err := d.fs.DiskSpace()
	return err != nil || free >= uint64(bytes)+DiskFloor(d.reserve.Load())/2 // leaves room for the log's next segment
}

// awaitSnapshot waits for a running snapshot to free space, and reports whether there is enough.
func (d *diskMonitor) awaitSnapshot(entries []*raft.Log) bool {
	limit := time.NewTimer(diskAppendWaitMax)
	defer limit.Stop()
	for {
		changed := d.nextCheck()
		if d.fits(entries) {
			return true
		}
		if !d.compacting.Load() && !d.snapshot.writing() {
			return false
		}
		select {
		case <-changed:
		case <-limit.C:
			return false
		case <-d.n.closing:
			return false
		}
	}
}
