package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/disklatency"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// Every write waits for the leader's disk, so a leader whose disk is slow hands over if a majority of the voters has
// clearly better ones (docs/adr/0045). Package disklatency decides what is slow and what is better.

// diskProber is optionally implemented by a Storage.
type diskProber interface {
	// Probe makes a small synced write that changes nothing.
	Probe()
}

const (
	// handOverPeriod is the time between two searches for a successor, and handOverBackoff that after a failed
	// transfer, which has held writes back.
	handOverPeriod  = 500 * time.Millisecond
	handOverBackoff = 5 * time.Second
	// trialTimeout is how long the followers have to store the entry that tries their disks.
	trialTimeout = time.Second
	// slowCampaignFactor delays the campaign of a node with a slow disk, in multiples of Profile.Suspicion. That is
	// longer than all others need for their turns.
	slowCampaignFactor = 4
)

// checkDiskLatency updates the verdict on this node's disk, and starts what follows from it. It never blocks.
func (n *Node) checkDiskLatency() {
	d := n.disk
	changed := d.latency.Poll()
	own := d.latency.Report()
	switch {
	case changed && own.Slow:
		n.log.Warn("this node's disk is slow; it avoids leading", "longest_write", own.Longest.Round(time.Millisecond))
	case changed:
		n.log.Info("this node's disk is no longer slow")
	}
	if l := n.serving.Load(); l != nil && own.Slow && d.handingOver.CompareAndSwap(false, true) {
		n.spawn(func() {
			defer d.handingOver.Store(false)
			sleep(n.seekFasterLeader(l), l.done, n.closing)
		})
	}
}

// probeDisk lets the meter probe the disk until the node closes. Like Raft's own goroutines, it may hang in a write.
func (n *Node) probeDisk() {
	if p, ok := n.cfg.Storage.(diskProber); ok {
		n.every(func() time.Duration { return tick.Idle }, func() { n.disk.latency.ProbeIfIdle(p.Probe) })
	}
}

// seekFasterLeader transfers leadership if there is a successor, and returns how long to wait until the next attempt.
func (n *Node) seekFasterLeader(l *leaderTerm) time.Duration {
	if n.findSuccessor(0) == "" {
		return handOverPeriod
	}
	// The followers may only look better because they have not yet tried to write what this node has.
	trial := n.raft.LastIndex() + 1
	n.raft.Apply(n.encodeEntry(fsm.EntryTick, nil, n.LogTime()), trialTimeout)
	id := ""
	for waited := time.Duration(0); id == ""; waited += cronPeriod {
		if waited >= trialTimeout || !sleep(cronPeriod, l.done, n.closing) {
			return handOverPeriod
		}
		id = n.findSuccessor(trial)
	}
	n.log.Warn("this node's disk is slow: transferring leadership to a node with a faster one", "to", id)
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	if err := n.TransferLeadership(ctx, id); err != nil {
		n.log.Warn("leadership transfer failed", "err", err)
	}
	return handOverBackoff
}

// findSuccessor polls the voters and returns the one with the best disk that may lead, or "". Those that have stored
// index and have clearly better disks must be a majority, or the successor would wait for a slow disk just the same.
func (n *Node) findSuccessor(index uint64) (id string) {
	d := n.disk
	d.pollPeers()()
	servers := n.configuration().Servers
	better, best := 0, disklatency.Report{}
	for s := range n.others(servers) {
		p, ok := d.peer(string(s.ID))
		if s.Suffrage != raft.Voter || !ok || p.lastIndex < index || !d.latency.WorseThan(p.latency) {
			continue
		}
		better++
		m, _ := n.machine.Member(string(s.ID))
		if !m.Drained && !m.Witness && !p.low && p.mayLead && (id == "" || p.latency.Longest < best.Longest) {
			id, best = string(s.ID), p.latency
		}
	}
	if better <= countVoters(servers)/2 {
		return ""
	}
	return id
}

// handicap ranks a peer as a leader by what it has last reported. Lower is better.
func (d *diskMonitor) handicap(id string) int {
	switch p, ok := d.peer(id); {
	case ok && !p.mayLead:
		return 3
	case ok && p.low:
		return 2
	case ok && p.latency.Slow:
		return 1
	}
	return 0
}

// campaignDelay lets the nodes with good disks campaign first. A slow one still wins if no other can.
func (n *Node) campaignDelay() time.Duration {
	if n.disk.latency.Report().Slow {
		return slowCampaignFactor * n.cfg.Profile.Suspicion
	}
	return 0
}

func diskLatency(st NodeStatus) disklatency.Report {
	return disklatency.Report{Slow: st.DiskSlow, Longest: time.Duration(st.DiskStallMillis) * time.Millisecond}
}
