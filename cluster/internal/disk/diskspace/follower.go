package diskspace

import (
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// CheckRPC returns an error if there is no space for a leader's message. Entries first wait for a running snapshot,
// which usually takes less time than the leader would back off after a rejection.
func (d *Monitor) CheckRPC(rpc raft.RPC) error {
	if d.cfg.FS == nil {
		return nil
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if len(req.Entries) == 0 || d.fits(req.Entries) || d.awaitSnapshot(req.Entries) {
			return nil
		}
	case *raft.InstallSnapshotRequest:
		if !d.critical.Load() && d.free.Load() >= Floor(d.reserve.Load())+uint64(req.Size) {
			return nil
		}
		d.compactionWanted.Store(true)
		_, _ = io.Copy(io.Discard, rpc.Reader) // keep the stream usable
	default:
		return nil
	}
	now, last := d.cfg.Clock.Now().UnixNano(), d.warnedAt.Load()
	if now-last > int64(warnPeriod) && d.warnedAt.CompareAndSwap(last, now) {
		d.cfg.Log.Warn("the disk is nearly full: rejecting data from the leader", "free_bytes", d.free.Load())
	}
	return fmt.Errorf("%w: node %s has %d MiB left on its disk", command.ErrDiskFull, d.cfg.Self, d.free.Load()>>20)
}

// fits reports whether a leader's entries may be appended. A burst can fill a small disk between two checks, so near
// the limit the file system is asked each time.
func (d *Monitor) fits(entries []*raft.Log) bool {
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
	free, _, err := d.cfg.FS.DiskSpace()
	return err != nil || free >= uint64(bytes)+Floor(d.reserve.Load())/2 // leaves room for the log's next segment
}

// awaitSnapshot waits for a running snapshot to free space, and reports whether there is enough.
func (d *Monitor) awaitSnapshot(entries []*raft.Log) bool {
	limit := time.NewTimer(appendWaitMax)
	defer limit.Stop()
	for {
		changed := d.nextCheck()
		if d.fits(entries) {
			return true
		}
		if !d.compacting.Load() && !d.Snapshots.Writing() {
			return false
		}
		select {
		case <-changed:
		case <-limit.C:
			return false
		case <-d.cfg.Group.Closing():
			return false
		}
	}
}
