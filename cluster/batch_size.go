package cluster

import "github.com/redoubtdb/redoubt/fsm"

// Large values are quick to apply for their size, but so few fit into BatchBytesGoal that they would hardly share
// syncs. A command therefore counts as commandWeightMax bytes at most, in an entry of up to largeEntryBytes.
const (
	commandWeightMax = 2 << 10
	largeEntryBytes  = 1 << 20
)

// batchSizeLocked returns how many proposals the next entry takes, at least one, and its size. A follower's batch
// always gets an entry of its own.
func (pr *proposer) batchSizeLocked() (count, size int) {
	goal, limit := pr.n.cfg.BatchBytesGoal, pr.batchBytesMaxLocked()
	size, weight := fsm.EntryHeaderBytes, fsm.EntryHeaderBytes
	for _, p := range pr.queue {
		weight += min(len(p.Body), p.Units*commandWeightMax)
		if count > 0 && (weight > goal || size+len(p.Body) > limit || p.Sender.Serial != 0) {
			break
		}
		size += len(p.Body)
		count++
		if p.Sender.Serial != 0 {
			break
		}
	}
	return count, size
}

// batchBytesMaxLocked limits an entry of several proposals. It exceeds BatchBytesGoal only while memory and disk have
// room, because the entries in flight are what the data can overshoot maxmemory by.
func (pr *proposer) batchBytesMaxLocked() int {
	n := pr.n
	if !pr.leading {
		return min(n.cfg.BatchBytesGoal, forwardBytesGoal)
	}
	// A value can take more memory than log, so the margin is twice what can be in flight.
	margin, limit := 2*int64(n.cfg.BatchInflight)*int64(largeEntryBytes), n.MaxMemory()
	if limit > 0 && n.machine.Memory()+margin > limit || n.disk.tight.Load() || n.disk.credit.Load() < margin {
		return n.cfg.BatchBytesGoal
	}
	return max(n.cfg.BatchBytesGoal, min(largeEntryBytes, n.cfg.EntryBytesMax))
}
