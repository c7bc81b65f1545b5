package cluster

import (
	"context"
	"fmt"
	"sync"
)

// A leader also considers the disks of its peers; see disk_monitor.go.

// currentRefusal returns why client writes must be refused, or nil.
func (d *diskMonitor) currentRefusal(leading bool) *refusal {
	if d.low.Load() {
		return &refusal{d.fullError(), d.critical.Load() || leading && d.checkQuorum(d.peerCritical) != nil}
	}
	if !leading {
		return nil
	}
	if err := d.checkQuorum(d.peerLow); err != nil {
		return &refusal{err, d.checkQuorum(d.peerCritical) != nil}
	}
	return nil
}

// checkQuorum returns an error unless the voters for which lack is false form a quorum.
func (d *diskMonitor) checkQuorum(lack func(id string) bool) error {
	voters, healthy := 0, 0
	for id, votes := range d.n.Voters() {
		if votes {
			voters++
			if !lack(id) {
				healthy++
			}
		}
	}
	if voters > 0 && healthy < voters/2+1 {
		return fmt.Errorf("%w: only %d of %d voters have room on their disks", ErrDiskFull, healthy, voters)
	}
	return nil
}

// peerLow reports whether a peer has recently reported low space. If it has not reported at all, neither this nor the
// two functions below return true.
func (d *diskMonitor) peerLow(id string) bool      { p, ok := d.peer(id); return ok && p.low }
func (d *diskMonitor) peerHasSpace(id string) bool { p, ok := d.peer(id); return ok && !p.low }
func (d *diskMonitor) peerCritical(id string) bool {
	p, ok := d.peer(id)
	return ok && p.low && !p.acceptsEntries
}

func (d *diskMonitor) peer(id string) (p peerDisk, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok = d.peers[id]
	return p, ok && d.n.cfg.Clock.Now().Sub(p.at) <= diskReportAgeMax
}

// pollPeers asks the other nodes for their disk state in the background. The returned function waits for them.
func (d *diskMonitor) pollPeers() (wait func()) {
	var wg sync.WaitGroup
	for srv := range d.n.others(d.n.configuration().Servers) {
		wg.Add(1)
		d.n.spawn(func() {
			defer wg.Done()
			ctx, cancel := context.WithTimeout(context.Background(), diskPollPeriod)
			defer cancel()
			var st NodeStatus
			if err := d.n.callJSON(ctx, d.n.target(srv), methodStatus, nil, &st); err != nil {
				return
			}
			d.mu.Lock()
			defer d.mu.Unlock()
			d.peers[st.ID] = peerDisk{
				low: st.DiskLow, acceptsEntries: st.TakesEntries, mayLead: st.Parked == nil && st.OldCopy == "",
				latency: diskLatency(st), lastIndex: st.LastIndex, at: d.n.cfg.Clock.Now(),
			}
		})
	}
	return wg.Wait
}

// transferLeadership moves leadership to a voter with free space. If there is none, this node keeps leading and serves
// reads.
func (d *diskMonitor) transferLeadership() {
	defer d.transferring.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	d.pollPeers()()
	d.n.probeAll(ctx)
	target, ok := d.n.chooseTarget("", nil)
	if !ok || !d.peerHasSpace(string(target.ID)) {
		return
	}
	d.n.log.Warn("the disk is nearly full: transferring leadership to a node with free space", "to", target.ID)
	if err := d.n.TransferLeadership(ctx, string(target.ID)); err != nil {
		d.n.log.Warn("leadership transfer failed", "err", err)
	}
}
