package diskspace

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// currentRefusal returns why client writes must be refused, or nil.
func (d *Monitor) currentRefusal(leading bool) *Refusal {
	if d.low.Load() {
		nothingCommits := leading && d.checkQuorum(d.peerCritical) != nil
		return &Refusal{
			err: d.fullError(), all: d.critical.Load() || nothingCommits, scripts: leading && d.expectsSuccessor(),
		}
	}
	if !leading {
		return nil
	}
	if err := d.checkQuorum(d.peerLow); err != nil {
		return &Refusal{err: err, all: d.checkQuorum(d.peerCritical) != nil}
	}
	return nil
}

// expectsSuccessor reports whether space has just become low, and the other voters can go on without this one.
func (d *Monitor) expectsSuccessor() bool {
	lacksSpace := func(id string) bool { return id == d.cfg.Self || d.peerLow(id) }
	return d.cfg.Clock.Now().Sub(d.lowSince) < successorWait && d.checkQuorum(lacksSpace) == nil
}

// checkQuorum returns an error unless the voters for which lack is false form a quorum.
func (d *Monitor) checkQuorum(lack func(id string) bool) error {
	voters, healthy := 0, 0
	for _, s := range d.cfg.Host.Servers() {
		if s.Suffrage == raft.Voter {
			voters++
			if !lack(string(s.ID)) {
				healthy++
			}
		}
	}
	if voters > 0 && healthy < voters/2+1 {
		return fmt.Errorf("%w: only %d of %d voters have room on their disks", command.ErrDiskFull, healthy, voters)
	}
	return nil
}

// peerLow and peerCritical are false for a peer that has not reported recently.
func (d *Monitor) peerLow(id string) bool      { r, _ := d.cfg.Peers.Get(id); return r.Low }
func (d *Monitor) peerCritical(id string) bool { r, _ := d.cfg.Peers.Get(id); return r.Critical }

// PeerLacksRoom reports whether a peer is sure to decline a snapshot of the given size, by its last report.
func (d *Monitor) PeerLacksRoom(id string, snapshotBytes int64) bool {
	r, _ := d.cfg.Peers.Get(id)
	return r.Critical || r.Free != 0 && r.Free < uint64(snapshotBytes)
}

// transferLeadership moves leadership to a voter with free space. If there is none, this node keeps leading and serves
// reads.
func (d *Monitor) transferLeadership() {
	defer d.transferring.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	d.cfg.Peers.Poll(d.cfg.Host.Servers())()
	id, ok := d.cfg.Host.ChooseSuccessor(ctx)
	if r, reported := d.cfg.Peers.Get(id); !ok || !reported || r.Low {
		return
	}
	d.cfg.Log.Warn("the disk is nearly full: transferring leadership to a node with free space", "to", id)
	if err := d.cfg.Host.TransferLeadership(ctx, id); err != nil {
		d.cfg.Log.Warn("leadership transfer failed", "err", err)
	}
}
