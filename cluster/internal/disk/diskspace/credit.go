package diskspace

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Refusal is the reason for refusing client writes. Unless all is set, writes that need no memory are exempt.
type Refusal struct {
	err error
	all bool
	// scripts is set while they are better left to the next leader. Here a script would be logged, and fail with OOM at
	// its first write that needs memory.
	scripts bool
}

// Err returns the error that clients see, or nil if r is nil.
func (r *Refusal) Err() error {
	if r == nil {
		return nil
	}
	return r.err
}

// ErrFor returns the error for a proposal's body, or nil if it is accepted. r may be nil.
func (r *Refusal) ErrFor(body []byte) error {
	if r == nil {
		return nil
	}
	refusedScript := r.scripts && runsScript(body)
	if r.all || refusedScript || fsm.NeedsMemory(body) {
		return r.err
	}
	return nil
}

// runsScript reports whether a proposal's body calls a script or a function that may write.
func runsScript(body []byte) bool {
	isScript := func(c command.Call) bool {
		_, args, _ := acl.CutUser(c.Args)
		return len(args) > 0 && slices.ContainsFunc([]string{"eval", "evalsha", "fcall"}, func(name string) bool {
			return command.IsWord(args[0], name)
		})
	}
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		if slices.ContainsFunc(u.Calls, isScript) {
			return true
		}
	}
	return false
}

// Admit reports whether client writes of the given size may be logged now. If not, the next check wakes the queue.
func (d *Monitor) Admit(bytes int, writes []*command.Proposal) bool {
	if d.cfg.FS == nil || takeCredit(&d.credit, bytes) || !needMemory(writes) && takeCredit(&d.deleteCredit, bytes) {
		d.starvedSince.Store(0)
		return true
	}
	d.starvedSince.CompareAndSwap(0, d.cfg.Clock.Now().UnixNano())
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

// Roomy reports whether the disk is large and client writes have at least the given credit.
func (d *Monitor) Roomy(bytes int64) bool { return !d.tight.Load() && d.credit.Load() >= bytes }

// grantCredit sets how much the log may grow until the next check.
func (d *Monitor) grantCredit(free, reserve int64) {
	writing, inflight := d.Snapshots.Writing(), d.cfg.Writes.InflightBytes()
	left, written := d.NextSnapshotSize(), int64(0)
	if writing {
		left, written = d.Snapshots.remaining(), d.Snapshots.written.Load()
	}
	progress := max(written-d.written, 0)
	d.written = written
	spare := free - reserve - left - inflight
	d.spare.Store(spare)
	credit := max(spare, 0)
	had := min(d.credit.Load(), credit)
	switch {
	case d.low.Load():
		credit = 0
	case writing:
		share := max(1./shareWriting, float64(progress)/float64(left+progress+1))
		credit = min(had+int64(share*float64(credit)), credit)
	case d.sending.Load() > 0: // the follower must fetch these entries before the next compaction
		credit = min(had+credit/shareSending, credit)
	}
	d.credit.Store(credit)
	d.deleteCredit.Store(max(free-reserve/2-inflight, 0) / deleteShare)
	d.appendCredit.Store((free - reserve) / 2)
}

// AwaitCredit waits until the given bytes may be logged, or returns why they may not.
func (d *Monitor) AwaitCredit(bytes int) error {
	timeout := time.NewTimer(writeWaitMax)
	defer timeout.Stop()
	for {
		changed := d.nextCheck()
		if err := d.cfg.Writes.WriteError(); err != nil || d.cfg.FS == nil || takeCredit(&d.credit, bytes) {
			return err
		}
		select {
		case <-changed:
		case <-timeout.C:
			return d.fullError()
		case <-d.cfg.Group.Closing():
			return command.ErrClosed
		}
	}
}

// nextCheck returns a channel that is closed at the next check.
func (d *Monitor) nextCheck() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.checked
}

// wake resumes the goroutines that wait for space, and refuses client writes that have waited too long.
func (d *Monitor) wake(now time.Time, leading bool) {
	d.mu.Lock()
	close(d.checked)
	d.checked = make(chan struct{})
	d.mu.Unlock()
	since := d.starvedSince.Load()
	if since == 0 {
		return
	}
	if !leading { // The queued writes go to the new leader, which judges them by its own disk.
		d.starvedSince.Store(0)
	} else if now.UnixNano()-since > int64(writeWaitMax) {
		d.starvedSince.Store(0)
		deleteCredit := int(d.deleteCredit.Load())
		d.cfg.Writes.RefuseQueued(d.fullError(), func(p *command.Proposal) bool {
			return len(p.Body) < deleteCredit && !fsm.NeedsMemory(p.Body)
		})
	}
	d.cfg.Writes.Wake()
}
