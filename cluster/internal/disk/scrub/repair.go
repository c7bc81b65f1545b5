package scrub

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// stepPeriod separates the steps of a repair. It lets the log move on to a new file before the snapshot is taken,
	// and lets followers get the last entries of the old one before those are deleted.
	stepPeriod = 250 * time.Millisecond
	// A snapshot that has failed is tried again with exponential backoff.
	backoffMin = time.Second
	backoffMax = time.Minute
	// archivePatience is how long entries wait for the archive before they are deleted with their damaged file.
	archivePatience = 30 * time.Second
	// handOverPause separates the attempts to hand over.
	handOverPause = 5 * time.Second
	// copyBytesMax limits the copy of a damaged file that cannot be linked.
	copyBytesMax = 256 << 20
	// On a small disk the saved files may take 1/keptShare of the spare space.
	keptShare = 4
)

var (
	errUnapplied  = errors.New("the file holds entries that the node has not applied")
	errUnarchived = errors.New("the file holds entries that the archive lacks")
)

// repairer is the state of the goroutine that repairs.
type repairer struct {
	*Scrubber
	keptBytes    int64
	failure      error // of the last snapshot
	failedAt     time.Time
	backoff      time.Duration
	handedOverAt time.Time
}

func (r *repairer) run() {
	r.keptBytes = r.cfg.Files.KeptBytes()
	for r.await() {
		r.makeRoom()
		r.step()
	}
}

// await waits until there may be something to do. It returns false once the node stops.
func (r *repairer) await() bool {
	var due <-chan time.Time
	switch {
	case r.repairing():
		return r.sleep(stepPeriod)
	case len(r.pending()) > 0, r.keptBytes > 0:
		due = tick.After(time.Second)
	}
	select {
	case <-due:
	case <-r.wake:
	case <-r.cfg.Group.Closing():
		return false
	}
	return true
}

// makeRoom deletes the saved files if the disk needs their space. They hold nothing that the node uses.
func (r *repairer) makeRoom() {
	disk := r.cfg.Disk
	if r.keptBytes == 0 {
		return
	}
	crowded := disk.Tight() && r.keptBytes > disk.Spare()/keptShare
	if !disk.Low() && !crowded {
		return
	}
	err := r.cfg.Files.DropKept()
	r.cfg.Log.Warn("deleted the damaged files that were saved for inspection, because the disk needs their space",
		"bytes", r.keptBytes, "err", err)
	r.keptBytes = 0
}

// step takes each repair one step further.
func (r *repairer) step() {
	all := r.pending()
	if len(all) == 0 {
		return
	}
	others, present := r.cfg.Files.CheckOthers()
	for _, f := range all {
		r.mu.Lock()
		d := f.damage
		r.mu.Unlock()
		var done bool
		var err error
		switch {
		case !present:
			err = errors.New("the data directory cannot be written")
		case d.Kind == datafiles.DamagedOther:
			done = !slices.ContainsFunc(others, func(o datafiles.Damage) bool { return o.Path == d.Path })
		case f.began.IsZero():
			f.began = time.Now()
			r.begin(d)
		case d.Kind == datafiles.DamagedSnapshot:
			done, err = r.replaceSnapshot(d)
		default:
			done, err = r.compactLog(d, time.Since(f.began))
		}
		r.record(f, done, err)
	}
}

func (r *repairer) record(f *finding, done bool, obstacle error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f.obstacle = obstacle
	if done {
		delete(r.findings, f.damage.Path)
		r.cfg.Log.Info("this node no longer depends on the damaged file", "path", f.damage.Path)
	}
}

// begin saves a damaged file for inspection. The repair goes on without that if need be.
func (r *repairer) begin(d datafiles.Damage) {
	limit := int64(copyBytesMax)
	if r.cfg.Disk.Tight() {
		limit = min(limit, r.cfg.Disk.Spare()/keptShare)
	}
	if folder, err := r.cfg.Files.Keep(d, limit); err != nil {
		r.cfg.Log.Warn("cannot save the damaged file for inspection", "path", d.Path, "err", err)
	} else {
		r.cfg.Log.Warn("saved the damaged file for inspection", "path", d.Path, "in", folder)
	}
	r.keptBytes = r.cfg.Files.KeptBytes()
	if d.Kind == datafiles.DamagedLog {
		r.cfg.Files.LogEnd(d) // This ends the file, so that one snapshot covers it.
	}
}

// replaceSnapshot removes a damaged snapshot once the node has another from which its log goes on.
func (r *repairer) replaceSnapshot(d datafiles.Damage) (done bool, err error) {
	need := r.cfg.Host.SnapshotIndex()
	if !r.hasSnapshot(need) {
		return false, r.snapshot()
	}
	if err := r.verifySnapshot(need); err != nil {
		return false, err
	}
	r.cfg.Files.RemoveSnapshot(d)
	return true, nil
}

// compactLog deletes the log up to the end of a damaged file, once a snapshot has been seen to hold all of that.
func (r *repairer) compactLog(d datafiles.Damage, waited time.Duration) (done bool, err error) {
	end, applied := r.cfg.Files.LogEnd(d), r.cfg.Host.Applied()
	if end == 0 {
		return true, nil
	}
	if applied < end {
		// The rest of the file may only commit after a follower has got past the damaged entry.
		if d.Entry <= applied && !r.hasSnapshot(d.Entry) {
			return false, r.snapshot()
		}
		return false, errUnapplied
	}
	if !r.hasSnapshot(end) {
		return false, r.snapshot()
	}
	if archived, ok := r.cfg.Host.Archived(); ok && archived < end && waited < archivePatience {
		if archived < d.Entry {
			r.handOver() // Another node can archive the entry that this one cannot read.
		}
		return false, errUnarchived
	}
	if err := r.verifySnapshot(end); err != nil {
		return false, err
	}
	if err := r.cfg.Host.CompactLog(end); err != nil {
		return false, fmt.Errorf("compact the log: %w", err)
	}
	return r.cfg.Files.LogEnd(d) == 0, nil
}

// hasSnapshot reports whether a snapshot that is not known to be damaged covers an entry. Entry 0 needs none.
func (r *repairer) hasSnapshot(index uint64) bool {
	all, _ := r.cfg.Snapshots.List() // An error lists none.
	return index == 0 || (len(all) > 0 && all[0].Index >= index)
}

// verifySnapshot returns nil if it has read an intact snapshot that covers an entry. Entry 0 needs none.
func (r *repairer) verifySnapshot(index uint64) error {
	all, err := r.cfg.Snapshots.List()
	if err != nil || index == 0 {
		return err
	}
	if len(all) == 0 || all[0].Index < index {
		return fmt.Errorf("no snapshot covers entry %d", index)
	}
	_, state, err := r.cfg.Snapshots.Open(all[0].ID)
	if err != nil {
		return err
	}
	return state.Close()
}

// snapshot writes a snapshot. A leader that cannot do so cannot bring followers up to date, so it hands over.
func (r *repairer) snapshot() error {
	if time.Since(r.failedAt) >= r.backoff {
		if r.failure = r.cfg.Host.RewriteSnapshot(); r.failure == nil {
			r.backoff = 0
			return nil
		}
		r.failedAt = time.Now()
		r.backoff = min(max(2*r.backoff, backoffMin), backoffMax)
		r.cfg.Log.Warn("cannot write the snapshot that would replace a damaged file", "err", r.failure)
	}
	r.handOver()
	return r.failure
}

func (r *repairer) handOver() {
	if time.Since(r.handedOverAt) >= handOverPause {
		r.cfg.Host.HandOverToIntact()
		r.handedOverAt = time.Now()
	}
}
