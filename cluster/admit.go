package cluster

import (
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Memory and disk space decide whether a client's write is refused, held in the queue or proposed. The evictor
// (evict.go) and the disk monitor (disk_monitor.go) make room, and wake the proposer when they have.

// MaxMemory returns the memory limit in bytes, or 0 if there is none.
func (n *Node) MaxMemory() int64 { return n.maxMemory.Load() }

// OutOfMemory reports whether writes that need memory must be refused, because the limit is exceeded and nothing can be
// evicted. It is always false on a follower, which just applies the log.
func (n *Node) OutOfMemory() bool {
	over, evictable := n.machine.OverMaxmemory()
	return over && !evictable && n.Leading()
}

// refusal is the reason for refusing client writes. Unless all is set, writes that need no memory are exempt.
type refusal struct {
	err error
	all bool
}

// errFor returns the error for a proposal's body, or nil if it is accepted. r may be nil.
func (r *refusal) errFor(body []byte) error {
	if r == nil || !r.all && !fsm.NeedsMemory(body) {
		return nil
	}
	return r.err
}

// WriteError returns the reason why client writes are currently refused for lack of space, or nil. It is cheap.
func (n *Node) WriteError() error {
	if r := n.disk.refusal.Load(); r != nil {
		return r.err
	}
	return nil
}

// setRefusal applies the disk monitor's verdict to queued and future proposals. Nil accepts them again.
func (pr *proposer) setRefusal(why *refusal) {
	pr.mu.Lock()
	pr.n.disk.refusal.Store(why)
	var refused []*command.Proposal
	if why != nil && pr.leading {
		refused = pr.filterQueueLocked(func(p *command.Proposal) bool { return why.errFor(p.Body) == nil })
	}
	pr.mu.Unlock()
	if why != nil {
		refuseAll(refused, why.err)
	}
}

// admit reports whether client writes of the given size may be logged now. If not, the next check wakes the proposer.
func (d *diskMonitor) admit(bytes int, needMemory func() bool) bool {
	if d.fs == nil || takeCredit(&d.credit, bytes) || !needMemory() && takeCredit(&d.deleteCredit, bytes) {
		d.starvedSince.Store(0)
		return true
	}
	d.starvedSince.CompareAndSwap(0, d.n.cfg.Clock.Now().UnixNano())
	return false
}

func takeCredit(credit *atomic.Int64, bytes int) bool {
	for {
		c := credit.Load()
		if c < int64(bytes) {
			return false
		}
		if credit.CompareAndSwap(c, c-int64(bytes)) {
			return true
		}
	}
}

func needMemory(ps []*command.Proposal) bool {
	return slices.ContainsFunc(ps, func(p *command.Proposal) bool { return fsm.NeedsMemory(p.Body) })
}
