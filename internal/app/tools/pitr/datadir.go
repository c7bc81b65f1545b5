package pitr

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// A node's snapshots and log are copied into a temporary archive. That gives every command one kind of source, and
// saves the history from the running node's next compaction.

const (
	// copyTries is how often the copy starts, since a running node may remove a file that is being read.
	copyTries = 5
	// commitDelay lets a running node record that its last acknowledged write is committed.
	commitDelay = 100 * time.Millisecond
)

func isDataDir(path string) bool {
	_, err := storage.OpenLiveView(path)
	return err == nil
}

// dirCopy copies one data directory.
type dirCopy struct {
	ui     *terminal.UI
	view   *storage.View
	writer archive.Writer
	// abandoned is set if the cluster has gone on without the directory. Its last writes are then what is looked for.
	abandoned bool
	// void has the entries that must be replaced by their stand-ins.
	void []uint64
	// first is the first entry that was copied. unsure counts those with writes after the last one that is known to be
	// committed.
	first  uint64
	unsure int
}

// errVoid and errCorrected make the copy start again.
var (
	errVoid      = errors.New("an entry that was copied has been made void")
	errCorrected = errors.New("log time has been corrected, which the run's name must say")
)

func copyDataDir(ctx context.Context, ui *terminal.UI, dir, to string) error {
	view, err := storage.OpenLiveView(dir)
	if err != nil {
		return err
	}
	id, err := view.Identity()
	if err != nil {
		return err
	}
	if id.ClusterID == "" {
		return fmt.Errorf("%s has never been part of a cluster", dir)
	}
	folder := filepath.Join(to, "v1", slots.ShardID(id.ClusterID))
	if _, err := os.Stat(folder); err == nil {
		return fmt.Errorf("%s: name only one data directory of each shard", dir)
	}
	c := &dirCopy{ui: ui, view: view, writer: archive.Writer{Store: objstore.NewFolder(to)}}
	c.abandoned = id.SupersededBy != "" || id.Fork != ""
	var book struct{ Cluster string }
	if err := view.Shards(&book); err != nil {
		return err
	}
	c.writer.Run = archive.NewRun(id.ClusterID, book.Cluster)
	defer ui.Progress.End()
	for failures := 0; failures < copyTries && tick.Sleep(ctx, commitDelay); {
		if err = c.run(ctx); err == nil {
			return nil
		} else if !errors.Is(err, errVoid) && !errors.Is(err, errCorrected) {
			failures++
		}
		if err := os.RemoveAll(folder); err != nil {
			return err
		}
	}
	return fmt.Errorf("read %s: %w", dir, errors.Join(err, ctx.Err()))
}

func (c *dirCopy) run(ctx context.Context) error {
	snapshots, err := c.view.Snapshots()
	if err != nil {
		return err
	}
	var bases []*snapshotBase
	for _, f := range snapshots {
		b, err := openSnapshot(f)
		if err != nil {
			c.ui.Warnf("a snapshot is left out: %s", err.Error())
			continue
		}
		defer b.file.Close() // An open file outlives its removal.
		bases = append(bases, b)
	}
	c.ui.Progress.Begin("copied", 0)
	if err := c.copyLog(ctx, bases); err != nil {
		return err
	}
	for i, b := range bases {
		if i > 0 && (c.first == 0 || b.Index+1 < c.first) {
			break // The log does not lead on from there.
		}
		if _, err := c.writer.PutBase(ctx, archive.Point{Index: b.Index, Time: b.Time}, b.copyTo); err != nil {
			return err
		}
	}
	c.ui.Progress.End()
	if c.unsure > 0 {
		c.ui.Warnf("the newest writes are left out (log entries: %d), since the node had not recorded that they are "+
			"committed", c.unsure)
	}
	return nil
}

// copyLog copies the committed entries. If they begin with the first, it adds a base there.
func (c *dirCopy) copyLog(ctx context.Context, bases []*snapshotBase) (err error) {
	committed := c.view.Committed()
	if committed == 0 || c.abandoned {
		c.ui.Warnf("the directory does not say which of its last entries are committed, so a few may never have been")
		committed = math.MaxUint64
	}
	from, err := c.firstTrusted(bases)
	if err != nil {
		return err
	}
	if len(bases) > 0 {
		committed = max(committed, bases[0].raft.Index)
	}
	var batch *archive.Batch
	var young *fsm.Machine // has the first entries of a cluster, until one has a time
	c.first, c.unsure = 0, 0
	add := func(e archive.Entry) error {
		if c.first == 0 {
			c.first = e.Index
			if e.Index == 1 {
				young = fsm.New()
			} else {
				batch = c.writer.NewBatch(archive.Point{Index: e.Index - 1})
			}
		}
		if batch == nil {
			batch, err = c.addFirst(ctx, young, e)
			return err
		}
		if err := batch.Add(e); err != nil || !batch.Full() {
			return err
		}
		_, err := batch.Put(ctx)
		return err
	}
	scanErr := c.view.Log(from, func(l storage.LogEntry) bool {
		e := archive.Entry{Index: l.Index, Term: l.Term, Type: uint8(l.Type), Data: l.Data}
		if l.Index > committed {
			c.unsure += min(len(e.Units()), 1)
			return true
		}
		if voided := cluster.VoidedBy(&l.Log); voided != 0 && !slices.Contains(c.void, voided) {
			c.void, err = append(c.void, voided), errVoid
			return false
		}
		if h, _, _ := e.Header(); h.Kind == fsm.EntryCorrectTime && c.writer.Run.Reason != archive.Corrected {
			c.writer.Run.Reason, err = archive.Corrected, errCorrected
			return false
		}
		for _, skipped := range c.skippedBefore(e, bases) {
			err = errors.Join(err, add(skipped))
		}
		c.ui.Progress.Update(c.ui.Progress.Bytes+int64(len(e.Data)), 0)
		err = errors.Join(err, add(c.asApplied(e)))
		return err == nil
	})
	if err = errors.Join(err, scanErr); err == nil && batch != nil && batch.Len() > 0 {
		_, err = batch.Put(ctx)
	}
	return err
}

// firstTrusted returns the index from which the log belongs to the newest snapshot's history. A follower that was sent
// a snapshot may keep earlier entries that were never committed.
func (c *dirCopy) firstTrusted(bases []*snapshotBase) (from uint64, err error) {
	if len(bases) == 0 {
		return 0, nil
	}
	at := bases[0].raft
	from = at.Index + 1
	err = c.view.Log(at.Index, func(l storage.LogEntry) bool {
		if l.Index == at.Index && l.Term == at.Term {
			from = 0
		}
		return false
	})
	return from, err
}

// skippedBefore returns stand-ins for Raft's own entries between a snapshot's state and the first entry of the log.
func (c *dirCopy) skippedBefore(e archive.Entry, bases []*snapshotBase) (out []archive.Entry) {
	for _, b := range slices.Backward(bases) {
		if c.first == 0 && e.Index <= b.raft.Index+1 {
			for index := b.Index + 1; index < e.Index; index++ {
				out = append(out, archive.Entry{Index: index, Term: b.raft.Term, Type: uint8(raft.LogNoop)})
			}
			break
		}
	}
	return out
}

// addFirst applies one of a cluster's first entries. At the first that has a time it stores a base, and returns the
// batch for the others.
func (c *dirCopy) addFirst(ctx context.Context, m *fsm.Machine, e archive.Entry) (*archive.Batch, error) {
	if err := e.Apply(m); err != nil || e.Time() == 0 {
		return nil, err
	}
	at := archive.Point{}.After(e)
	_, err := c.writer.PutBase(ctx, at, func(w io.Writer) error {
		_, err := m.Snapshot().WriteTo(w)
		return err
	})
	return c.writer.NewBatch(at), err
}

// asApplied returns the entry, or its stand-in if it is void (docs/adr/0043).
func (c *dirCopy) asApplied(e archive.Entry) archive.Entry {
	if h, _, ok := e.Header(); ok && slices.Contains(c.void, e.Index) {
		h.Kind = fsm.EntryVoid
		e.Data = fsm.AppendEntryHeader(nil, h)
	}
	return e
}

// snapshotBase is an open snapshot. Its exported fields are those of the snapshot's first record.
type snapshotBase struct {
	Index uint64 `json:"index"`
	Time  int64  `json:"time_ms"`
	raft  raft.SnapshotMeta
	file  *os.File
}

func openSnapshot(f storage.SnapshotFile) (b *snapshotBase, err error) {
	if f.Err != nil {
		return nil, f.Err
	}
	b = &snapshotBase{raft: f.Meta}
	if b.file, err = os.Open(f.Path); err != nil {
		return nil, err
	}
	var first rdb.Record
	r, err := rdb.NewReader(b.file)
	if err == nil {
		first, err = r.Next()
	}
	if err == nil {
		err = json.Unmarshal(first.Value, b)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", f.Path, err), b.file.Close())
	}
	return b, nil
}

func (b *snapshotBase) copyTo(w io.Writer) error {
	_, err := io.Copy(w, io.NewSectionReader(b.file, 0, math.MaxInt64))
	return err
}
