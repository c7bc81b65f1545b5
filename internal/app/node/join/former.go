package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// formerData are the folders into which the node has moved its data when it started over.
type formerData struct {
	dir *storage.Dir
	log *slog.Logger

	mu   sync.Mutex // held while the folders are read or changed
	kept atomic.Pointer[[]cluster.KeptData]

	// These belong to the goroutine that decides.
	next      judgement
	refreshed time.Time
}

// judgement is what is known of the folder that life.Directory.Proof describes.
type judgement struct {
	folder   storage.Former
	instance string
	// doubt is nil only once cluster.Node.CheckHeld has given its proof.
	doubt error
}

const (
	// catchUpTimeout bounds one attempt to catch up with the leader.
	catchUpTimeout = 10 * time.Second
	// keptPeriod is how soon the status notices that an operator has moved or deleted a folder by hand.
	keptPeriod = 2 * time.Second
)

// listFormer finds the first folder that has not been judged.
func (m *Member) listFormer() {
	d := &m.facts.Directory
	d.Proof, m.former.next = life.NothingToProve, judgement{doubt: cluster.ErrNotCaughtUp}
	if unchecked := m.former.list(); len(unchecked) > 0 {
		d.Proof, m.former.next.folder = life.Unproven, unchecked[0]
	}
	d.FormerPath = m.formerPath()
}

// prove asks whether the cluster holds every write of that folder.
func (m *Member) prove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	m.listFormer() // An operator may have moved the folder away.
	if m.facts.Directory.Proof == life.NothingToProve || m.node.ConfirmFollowerRead(ctx) != nil {
		return // The latter spares reading the folder at every attempt.
	}
	next := &m.former.next
	d, closeView := readFormer(next.folder)
	defer closeView()
	next.instance, next.doubt = d.Instance, m.node.CheckHeld(ctx, d)
	switch {
	case errors.Is(next.doubt, cluster.ErrNotCaughtUp):
		return
	case next.doubt == nil:
		m.facts.Directory.Proof = life.Proven
	default:
		m.facts.Directory.Proof = life.Doubted
	}
	m.lookSoon()
}

// disposeOfFormer deletes or keeps the folder that has been judged.
func (m *Member) disposeOfFormer(ctx context.Context, deletes bool) {
	defer m.listFormer()
	next := m.former.next
	if err := m.former.dispose(next.folder, next.instance, next.doubt); err != nil {
		m.log.Warn("this node has caught up, but its former data could not be removed or renamed", "err", err)
		tick.Sleep(ctx, catchUpTimeout)
	} else if deletes {
		m.log.Info("this node has caught up: removed its old data")
	}
}

// refreshKept lets the status notice that an operator has moved or deleted a kept folder by hand.
func (f *formerData) refreshKept() {
	if len(*f.kept.Load()) > 0 && time.Since(f.refreshed) >= keptPeriod {
		f.refreshed = time.Now()
		f.list()
	}
}

// dispose is the only place where a node's former data are deleted. It deletes them if there is no doubt, which takes
// the proof of cluster.Node.CheckHeld or an operator's command. Otherwise it keeps them for good.
func (f *formerData) dispose(folder storage.Former, instance string, doubt error) error {
	defer f.list()
	f.mu.Lock()
	defer f.mu.Unlock()
	if doubt == nil {
		return folder.Delete()
	}
	kept, err := folder.Keep(instance, doubt.Error())
	if err == nil {
		f.log.Error("this node has caught up; the writes that the cluster has lost are kept until you delete them",
			"in", kept.Path, "why", doubt)
	}
	return err
}

// list updates the list of kept folders, and returns the others.
func (f *formerData) list() (unchecked []storage.Former) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all, err := f.dir.ListFormer()
	if err != nil {
		f.log.Warn("failed to look for this node's former data", "err", err)
	}
	var kept []cluster.KeptData
	for _, folder := range all {
		if !folder.Kept() {
			unchecked = append(unchecked, folder)
			continue
		}
		path, _ := dirfd.Abs(folder.Path)
		size, _ := folder.DiskUsage() // What cannot be measured is still named.
		why := cmp.Or(folder.WhyKept(), "it may have writes that the cluster lacks")
		kept = append(kept, cluster.KeptData{Path: cmp.Or(path, folder.Path), Bytes: size, Why: why})
	}
	f.kept.Store(&kept)
	return unchecked
}

// Kept implements cluster.Directory.Kept.
func (m *Member) Kept() []cluster.KeptData { return *m.former.kept.Load() }

// Discard deletes folders that Kept names by these paths, on an operator's word.
func (m *Member) Discard(paths []string) error {
	if len(paths) == 0 {
		return callnotes.Refusal(errors.New("discard takes the paths that the status names"))
	}
	for i, path := range paths {
		if !slices.ContainsFunc(m.Kept(), func(k cluster.KeptData) bool { return k.Path == path }) {
			err := fmt.Errorf("node %s keeps no data in %s", m.cfg.Settings.NodeID, path)
			if i == 0 { // Nothing has been deleted yet.
				return callnotes.Refusal(err)
			}
			return err
		}
		if err := m.former.dispose(m.dir.Former(path), "", nil); err != nil {
			return err
		}
		m.log.Warn("deleted former data at an operator's command", "in", path)
	}
	return nil
}

// readFormer returns as much as can be read of a folder. What cannot be read is left out, which only weakens the proof,
// or counts as damage to the log if it could hide a write.
func readFormer(folder storage.Former) (d cluster.FormerDirectory, closeView func()) {
	v, err := folder.OpenView()
	if err != nil {
		d.LoadProgress = func(any) error { return err }
		d.Entries = func(func(*raft.Log)) error { return err }
		return d, func() {}
	}
	id, _ := v.Identity()
	vote, _ := v.Vote()
	d = cluster.FormerDirectory{
		ClusterID: id.ClusterID, Instance: id.Instance, Forked: id.Fork != "",
		Term: vote.Term, Committed: v.Committed(), LoadProgress: v.Progress,
	}
	snapshots, damage := v.Snapshots()
	if len(snapshots) > 0 {
		d.SnapshotIndex, d.SnapshotTerm = snapshots[0].Meta.Index, snapshots[0].Meta.Term
		if d.SnapshotIndex == 0 {
			damage = snapshots[0].Err
		}
	}
	d.Entries = func(each func(*raft.Log)) error {
		var first uint64
		err := v.Log(0, func(e storage.LogEntry) bool {
			first = cmp.Or(first, e.Index)
			each(&e.Log)
			return true
		})
		if first > d.SnapshotIndex+1 {
			err = cmp.Or(err, fmt.Errorf("no snapshot has the entries before %d", first))
		}
		return cmp.Or(damage, err)
	}
	return d, func() { _ = v.Close() }
}
