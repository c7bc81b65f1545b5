package storage

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	logName     = "log"
	logBoltName = "log.db"
)

// Dir is an open data directory. Its methods may be called from any goroutine.
type Dir struct {
	opts   Options
	guard  *guard
	root   *dirfd.Root // the way to every file; opts.Path may lead elsewhere by now
	lock   *os.File
	stable *stableStore
	log    *logStore
	snaps  *snapshotStore
	fsync  atomic.Uint32 // the FsyncMode

	inMemory  bool
	misplaced atomic.Pointer[error] // see Misplaced
	placeMu   sync.Mutex            // serializes the changes of misplaced
	// committed is the index that the file of that name must have. It is nil while that is written or unknown.
	committed atomic.Pointer[uint64]

	idMu     sync.Mutex // guards id and serializes its writes; acquired after stableStore.mu
	id       Identity
	instance string // of id, for checks that run while idMu is held

	stop      chan struct{}  // closed by Close to stop the loops
	loops     sync.WaitGroup // syncLoop and watchPlace
	closeOnce sync.Once
	closeErr  error
}

// syncLoop syncs asynchronous appends and the mark once a second, unless the mode is FsyncNo.
func (d *Dir) syncLoop() {
	for {
		select {
		case <-d.stop:
			return
		case <-tick.After(syncInterval):
			d.syncTick()
		}
	}
}

func (d *Dir) syncTick() {
	if FsyncMode(d.fsync.Load()) != FsyncNo {
		_ = d.guard.write(opLogSync, d.log.syncTick) // the guard keeps the error
	}
}

// SetFsync changes the log's sync mode. After a successful change to FsyncAlways, all earlier appends are durable.
func (d *Dir) SetFsync(m FsyncMode) error {
	if err := checkFsync(d.opts.LogStore, m); err != nil {
		return err
	}
	err := d.guard.write(opLogSync, func() error { return d.log.setAsync(m != FsyncAlways) })
	if err == nil {
		d.fsync.Store(uint32(m))
	}
	return err
}

// Log returns raft's log store. It implements raft.MonotonicLogStore.
func (d *Dir) Log() raft.LogStore { return d.log }

// Stable returns raft's stable store.
func (d *Dir) Stable() raft.StableStore { return d.stable }

// Snapshots returns raft's snapshot store.
func (d *Dir) Snapshots() raft.SnapshotStore { return d.snaps }

// Path returns the path at which the directory was opened. It is for messages, since it may lead elsewhere by now.
func (d *Dir) Path() string { return d.opts.Path }

// Err returns the error that failed the directory, which wraps ErrFailed, or nil.
func (d *Dir) Err() error { return d.guard.failure() }

// Stalled returns the oldest write in progress, its age, and whether that has reached Options.StallLimit. It is meant
// to be polled, and neither takes a lock nor touches the disk.
func (d *Dir) Stalled() (op string, since time.Duration, ok bool) { return d.guard.stalled() }

// Close syncs outstanding appends, unless the directory has failed, and releases all files. Afterwards Misplaced tells
// whether they had been overwritten. Further calls return the same result.
func (d *Dir) Close() error {
	d.closeOnce.Do(func() {
		close(d.stop)
		d.loops.Wait()
		if why := d.checkContents(); why != nil { // The mark must not be raised in files that lack the entries.
			d.setMisplaced(why)
		}
		failed := d.guard.failure() != nil
		d.guard.closed.Store(true)
		d.closeErr = d.closeAll(failed)
	})
	return d.closeErr
}

// closeAll closes the stores that are open and then releases the lock.
func (d *Dir) closeAll(failed bool) error {
	d.guard.reaper.Stop()
	var err error
	if d.log != nil {
		err = errors.Join(err, d.log.close(failed), d.log.applyMark.close())
	}
	if d.stable != nil {
		err = errors.Join(err, d.stable.close())
	}
	return errors.Join(err, d.lock.Close(), d.root.Close())
}

// LogSyncMemory is what LogSync returns for a directory on a memory-backed file system, where nothing is durable.
const LogSyncMemory = "memory"

// LogSync returns the name of the current FsyncMode, or LogSyncMemory.
func (d *Dir) LogSync() string {
	if d.inMemory {
		return LogSyncMemory
	}
	return FsyncMode(d.fsync.Load()).String()
}

// InMemory reports whether a directory is on a memory-backed file system, or would be once it is created.
func InMemory(path string) bool {
	for {
		_, err := os.Stat(path)
		if parent := filepath.Dir(path); errors.Is(err, os.ErrNotExist) && parent != path {
			path = parent
			continue
		}
		return inMemory(dirfd.ByName(path))
	}
}

func inMemory(path dirfd.Path) bool {
	const tmpfs, ramfs = 0x01021994, 0x858458f6 // statfs(2)
	var st syscall.Statfs_t
	return path.Statfs(&st) == nil && (uint32(st.Type) == tmpfs || uint32(st.Type) == ramfs)
}
