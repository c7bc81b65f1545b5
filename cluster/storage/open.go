package storage

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
)

// Open opens or creates a data directory, verifies it, and starts its goroutines. Errors wrap either a sentinel of
// this package or an error of the file system (see IsDiskFull).
func Open(opts Options) (*Dir, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}
	guard := newGuard(opts)
	defer guard.progress.watch(opts.Logger, opts.openTick)()
	guard.progress.step(dirfd.ByName(opts.Path))
	if err := opts.CheckPath(); err != nil {
		return nil, err
	}
	if err := MakeDir(opts.Path); err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	root, err := dirfd.Open(opts.Path)
	if err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	if opts.KeepOwner {
		if err := root.KeepOwner(stableName); err != nil {
			return nil, errors.Join(err, root.Close())
		}
	}
	root.AnchorBy(opts.CheckPath)
	if opts.SegmentBytes == 0 {
		opts.SegmentBytes = segmentBytesDefault
		if _, total, err := diskSpace(root.Path()); err == nil {
			opts.SegmentBytes = segmentBytesFor(total)
		}
	}
	if err := checkForeign(root.Path(), opts.IgnoredFiles); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	guard.progress.step(root.Path().Join(lockName))
	lock, err := takeLock(root.Path())
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	d := &Dir{opts: opts, guard: guard, root: root, lock: lock, stop: make(chan struct{})}
	d.fsync.Store(uint32(opts.Fsync))
	d.inMemory = inMemory(root.Path())
	err = d.open()
	// Files that were replaced meanwhile look like damage, for which the advice would be wrong.
	if err = cmp.Or(dirpin.Refusal(root.CheckAnchors()), err); err != nil {
		d.guard.closed.Store(true)
		return nil, errors.Join(fmt.Errorf("open data directory %s: %w", opts.Path, err), d.closeAll(true))
	}
	d.guard.opened.Store(true)
	d.loops.Go(d.syncLoop)
	d.loops.Go(d.watchPlace)
	return d, nil
}

// MakeDir durably creates a data directory. Open does so too; call MakeDir to write one of Options.IgnoredFiles before
// Open.
func MakeDir(path string) error { return dirfd.MakeDirs(path) }

// open opens the stores. If it fails, the caller must release those already opened with closeAll.
func (d *Dir) open() error {
	d.guard.progress.step(d.root.Path())
	if err := anchorLock(d.root.Path(), d.lock); err != nil {
		return err
	}
	// A killed process may have left its last rename unsynced, and nothing must be built on that.
	if err := syncPath(d.root.Path()); err != nil {
		return err
	}
	if err := removeTemporary(d.root.Path(), isOwn); err != nil {
		return err
	}
	d.guard.progress.step(d.File(identityName))
	var err error
	if d.id, err = loadIdentity(d.File(identityName), d.opts); err != nil {
		return err
	}
	d.File(identityName).Require()
	d.anchorContents()
	var snap snapshotPoint
	if d.snaps, snap, err = openSnapshots(d.File(snapshotsName), d.opts, d.guard); err != nil {
		return err
	}
	if err := d.openStable(snap); err != nil {
		return err
	}
	if err := d.openLog(snap); err != nil {
		return err
	}
	d.guard.progress.step(d.root.Path())
	if err := syncPath(d.root.Path()); err != nil {
		return err
	}
	return d.guard.failure() // raft-wal only logs some errors, but the guard has seen them
}

// removeTemporary removes the files left by atomic writes that a crash interrupted.
func removeTemporary(dir dirfd.Path, own func(name string) bool) error {
	entries, err := dir.ReadDir()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Type().IsRegular() && strings.HasSuffix(e.Name(), tmpSuffix) && own(e.Name()) {
			if err := dir.Join(e.Name()).Remove(); err != nil {
				return err
			}
		}
	}
	return nil
}

// mustExist reports a missing file as damage once the node has state. All files are created before that point, so a
// missing one was lost, and the libraries would silently recreate it empty.
func (d *Dir) mustExist(path dirfd.Path) error {
	if !d.id.HasState {
		return nil
	}
	_, err := path.Stat()
	return missingIsDamage(path, err)
}

func (d *Dir) openStable(snap snapshotPoint) error {
	path := d.File(stableName)
	d.guard.progress.step(path)
	if err := d.mustExist(path); err != nil {
		return err
	}
	s, err := openStable(path, d.guard)
	if err != nil {
		return err
	}
	s.setHasState, d.stable = d.setHasState, s
	term := s.term()
	if d.id.HasState && term == 0 {
		return damagedf(path, "is empty, but node %q has voted or stored entries with it", d.id.NodeID)
	}
	if snap.term > term {
		return damagedf(path, "holds term %d, but a snapshot has term %d", term, snap.term)
	}
	// A crash may have come between writing the first term and setting Identity.HasState.
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.setHasStateLocked()
}

func (d *Dir) openLog(snap snapshotPoint) error {
	dir := d.File(logName)
	table := walMetaName
	if d.opts.LogStore == LogBoltDB {
		table = logBoltName
	}
	markPath := d.File(markName)
	d.guard.progress.step(markPath)
	for _, path := range []dirfd.Path{markPath, dir.Join(table)} {
		if err := d.mustExist(path); err != nil {
			return err
		}
	}
	if err := dir.EnsureDir(); err != nil {
		return err
	}
	if err := dir.Anchor(); err != nil {
		return err
	}
	if err := removeTemporary(dir, isOwnInLog); err != nil {
		return err
	}
	s := &logStore{guard: d.guard, path: dir, flush: func() error { return nil }, setRawAsync: func(bool) {}}
	s.mustSync, s.committed = d.opts.mustSync, d.Committed
	s.async.Store(d.opts.Fsync != FsyncAlways)
	var err error
	if s.mark, err = openMark(markPath); err != nil {
		return err
	}
	d.guard.progress.step(dir)
	if err := d.openRawLog(s, dir); err != nil {
		return errors.Join(err, s.mark.close())
	}
	if d.opts.LogStore == LogWAL {
		dir.Join(walMetaName).Require()
	}
	if d.opts.WrapLog != nil {
		s.raw = d.opts.WrapLog(s.raw)
	}
	d.log = s
	return d.verifyLog(snap)
}

// verifyLog checks the log, then records its last index and this run's sync mode in the mark.
func (d *Dir) verifyLog(snap snapshotPoint) error {
	s := d.log
	if err := checkLog(s, snap, d.stable.term(), d.opts.Logger); err != nil {
		return err
	}
	last, err := s.raw.LastIndex()
	if err != nil {
		return err
	}
	if err := d.snaps.checkFallback(max(last, snap.index)); err != nil {
		return err
	}
	if s.async.Load() {
		// The mark must never pass the log. No power cut can show this sync, because each repair has synced its own writes.
		if err := s.flush(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Store(last)
	if s.applyMark, err = openApplyMark(d.File(applyMarkName), last, bootID()); err != nil {
		d.opts.Logger.Warn("this node will not notice a log entry that kills it", "err", err)
	}
	if err := d.root.CheckAnchors(); err != nil { // Reading the log may have taken long, and the mark is open already.
		return err
	}
	return s.mark.reset(last, s.async.Load())
}

func (d *Dir) openRawLog(s *logStore, dir dirfd.Path) error {
	if d.opts.LogStore == LogBoltDB {
		return s.openBoltLog(dir.Join(logBoltName))
	}
	if err := syncPath(dir); err != nil {
		return err
	}
	slot, _ := s.mark.get()
	if err := repairTail(dir, slot.index, d.opts.SegmentBytes, d.opts.Logger); err != nil {
		return err
	}
	w, files, err := openWAL(dir, d.opts, d.guard)
	if err != nil {
		return err
	}
	s.raw, s.closeRaw, s.flush, s.setRawAsync = w, w.Close, files.flush, files.setAsync
	s.wal = w
	return nil
}

func (s *logStore) openBoltLog(path dirfd.Path) (err error) {
	s.path = path
	opts := bbolt.Options{FreelistType: bbolt.FreelistMapType}
	if err := prepareBolt(path, opts, true); err != nil {
		return err
	}
	if s.gapEnd, err = findBoltGap(path); err != nil {
		return err
	}
	b, err := newBoltStore(path, opts)
	if err != nil {
		return err
	}
	s.raw, s.closeRaw = b, b.Close
	return nil
}
