package storage

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// powerFS simulates power loss by tracking the unsynced writes to log segments.
type powerFS struct {
	types.VFS
	dir      string
	mu       sync.Mutex
	unsynced map[string][]span // by name
	fail     bool              // makes syncs fail
	lost     []lostWrite
}

// lostWrite is data whose sync failed. It can still be read, but no later sync writes it to disk.
type lostWrite struct {
	file  os.FileInfo
	name  string
	spans []span
}

// span is a part of a file.
type span struct {
	off int64
	n   int
}

type powerFile struct {
	types.WritableFile
	fs   *powerFS
	name string
}

func (p *powerFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	return p.wrap(name)(p.VFS.Create(dir, name, size))
}

func (p *powerFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	return p.wrap(name)(p.VFS.OpenWriter(dir, name))
}

func (p *powerFS) wrap(name string) func(types.WritableFile, error) (types.WritableFile, error) {
	return func(f types.WritableFile, err error) (types.WritableFile, error) {
		if err != nil {
			return nil, err
		}
		return &powerFile{f, p, name}, nil
	}
}

func (f *powerFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.unsynced[f.name] = append(f.fs.unsynced[f.name], span{off, len(b)})
	return f.WritableFile.WriteAt(b, off)
}

func (f *powerFile) Sync() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	spans := f.fs.unsynced[f.name]
	delete(f.fs.unsynced, f.name)
	if f.fs.fail {
		info, err := os.Stat(filepath.Join(f.fs.dir, logName, f.name))
		f.fs.lost = append(f.fs.lost, lostWrite{info, f.name, spans})
		return errors.Join(syscall.EIO, err)
	}
	return f.WritableFile.Sync()
}

// cut returns a copy of the directory as a power loss would leave it, with all unsynced ranges zeroed.
func (p *powerFS) cut(t *testing.T, d *Dir) string {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	to := copyTree(t, d.Path())
	gone := maps.Clone(p.unsynced)
	for _, l := range p.lost {
		if now, err := os.Stat(filepath.Join(d.Path(), logName, l.name)); err == nil && os.SameFile(now, l.file) {
			gone[l.name] = append(slices.Clone(gone[l.name]), l.spans...)
		}
	}
	for name, spans := range gone {
		f, err := os.OpenFile(filepath.Join(to, logName, name), os.O_WRONLY, 0)
		testenv.Must(t, err)
		for _, s := range spans {
			_, err = f.WriteAt(make([]byte, s.n), s.off)
			testenv.Must(t, err)
		}
		testenv.Must(t, f.Close())
	}
	return to
}

func openPowered(t *testing.T, path string, mode FsyncMode) (*Dir, *powerFS) {
	t.Helper()
	p := &powerFS{dir: path, unsynced: map[string][]span{}}
	return p.open(t, mode), p
}

func (p *powerFS) open(t *testing.T, mode FsyncMode) *Dir {
	t.Helper()
	o := testOptions(p.dir, LogWAL)
	o.Fsync = mode
	o.walFS = func(fs types.VFS) types.VFS {
		p.VFS = fs
		return p
	}
	return mustOpen(t, o)
}

// Entries that a node serves after a restart must survive a power loss, even if a failed sync had left them only in the
// page cache.
func TestFailedSyncThenPowerLoss(t *testing.T) {
	t.Parallel()
	for _, mode := range []FsyncMode{FsyncAlways, FsyncEverySec} {
		t.Run(mode.String(), func(t *testing.T) {
			d, power := openPowered(t, tempDir(t), mode)
			fill(t, d, 1, 5, 1)
			power.mu.Lock()
			power.fail = true
			power.mu.Unlock()
			_ = d.Log().StoreLog(entry(6, 1))
			wantIs(t, d.Log().StoreLog(configuration(7, "n1")), ErrFailed)
			_ = d.Close()
			power.fail = false

			d = power.open(t, FsyncAlways)
			last, err := d.Log().LastIndex()
			testenv.Must(t, err)
			testenv.Must(t, d.Log().StoreLog(entry(last+1, 1)))
			back := mustOpen(t, testOptions(power.cut(t, d), LogWAL))
			if now, err := back.Log().LastIndex(); err != nil || now != last+1 {
				t.Errorf("the log ends at %d, %v; it was served up to %d", now, err, last+1)
			}
		})
	}
}

func configuration(index uint64, servers ...raft.ServerID) *raft.Log {
	var c raft.Configuration
	for _, id := range servers {
		c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	return &raft.Log{Index: index, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
}

// In the asynchronous modes a power loss may take unsynced entries, but never a configuration entry, the entries before
// it, the term or the vote.
func TestMembershipSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	for _, mode := range []FsyncMode{FsyncNo, FsyncEverySec} {
		t.Run(mode.String(), func(t *testing.T) {
			d, power := openPowered(t, tempDir(t), mode)
			setTerm(t, d, 1)
			testenv.Must(t, d.Log().StoreLog(configuration(1, "n1")))
			testenv.Must(t, d.Log().StoreLogs([]*raft.Log{entry(2, 1), entry(3, 1)}))
			batch := []*raft.Log{entry(4, 1), configuration(5, "n1", "n2"), entry(6, 1)}
			testenv.Must(t, d.Log().StoreLogs(batch))
			testenv.Must(t, d.Log().StoreLogs([]*raft.Log{entry(7, 1), entry(8, 1)}))
			testenv.Must(t, d.Stable().Set([]byte(keyLastVoteTerm), []byte("12345678")))
			testenv.Must(t, d.Stable().Set([]byte(keyLastVoteCand), []byte("n1")))

			o := testOptions(power.cut(t, d), LogWAL)
			o.Fsync = mode
			back := mustOpen(t, o)
			last, err := back.Log().LastIndex()
			testenv.Must(t, err)
			if last < 6 || mode == FsyncNo && last != 6 {
				t.Errorf("the log ends at %d", last)
			}
			for _, want := range []*raft.Log{configuration(1, "n1"), entry(2, 1), batch[0], batch[1], batch[2]} {
				var got raft.Log
				testenv.Must(t, back.Log().GetLog(want.Index, &got))
				testenv.Must(t, diffEntry(&got, want))
			}
			if vote, err := back.Stable().Get([]byte(keyLastVoteCand)); err != nil || !bytes.Equal(vote, []byte("n1")) {
				t.Errorf("the vote is %q, %v", vote, err)
			}
		})
	}
}

// A cluster's first entry is its configuration, so it is durable even with FsyncNo.
func TestPowerCutAfterBootstrap(t *testing.T) {
	t.Parallel()
	d, power := openPowered(t, tempDir(t), FsyncNo)
	setTerm(t, d, 1)
	testenv.Must(t, d.Log().StoreLog(configuration(1, "n1")))
	o := testOptions(power.cut(t, d), LogWAL)
	back := mustOpen(t, o)
	if has, err := raft.HasExistingState(back.Log(), back.Stable(), back.Snapshots()); err != nil || !has {
		t.Fatalf("state: %v, %v", has, err)
	}
	var l raft.Log
	testenv.Must(t, back.Log().GetLog(1, &l))
	testenv.Must(t, diffEntry(&l, configuration(1, "n1")))
}

// A new mode applies from the next append, and switching back to FsyncAlways makes all earlier appends durable.
func TestSetFsync(t *testing.T) {
	t.Parallel()
	for _, mode := range []FsyncMode{FsyncNo, FsyncEverySec} {
		runInBubble(t, mode.String(), func(t *testing.T) {
			d, power := openPowered(t, tempDir(t), FsyncAlways)
			setTerm(t, d, 1)
			survive := func(last uint64) {
				t.Helper()
				synctest.Wait()
				back := mustOpen(t, testOptions(power.cut(t, d), LogWAL))
				wantEntries(t, back, 1, last, 1)
			}
			next := uint64(1)
			store := func() {
				fill(t, d, next, next+9, 1)
				next += 10
			}
			for range 2 {
				store()
				survive(next - 1)
				testenv.Must(t, d.SetFsync(mode))
				store()
				survive(next - 11)
				testenv.Must(t, d.SetFsync(FsyncAlways))
				survive(next - 1)
			}
		})
	}
	d := mustOpen(t, testOptions(tempDir(t), LogBoltDB))
	wantIs(t, d.SetFsync(FsyncNo), ErrFsyncMode)
}

func TestSelectedEntrySurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	d, power := openPowered(t, tempDir(t), FsyncNo)
	d.opts.MustSync = func(l *raft.Log) bool { return l.Index == 3 }
	setTerm(t, d, 1)
	for index := range uint64(4) {
		testenv.Must(t, d.Log().StoreLog(entry(index+1, 1)))
	}
	back := mustOpen(t, testOptions(power.cut(t, d), LogWAL))
	if last, err := back.Log().LastIndex(); err != nil || last < 3 {
		t.Errorf("the log ends at %d, %v", last, err)
	}
}
