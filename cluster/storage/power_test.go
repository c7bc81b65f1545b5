package storage

import (
	"bytes"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/powerfs"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// boltFiles matches the files that bbolt syncs by itself.
const boltFiles = "*.db*"

func openPowered(t *testing.T, path string, mode FsyncMode) (*Dir, *powerfs.Disk) {
	t.Helper()
	disk := powerfs.New(t, path, boltFiles)
	o := testOptions(path, LogWAL)
	o.Fsync = mode
	return mustOpen(t, o), disk
}

// cutPower returns a copy of the disk without all that was not synced.
func cutPower(t *testing.T, disk *powerfs.Disk) string {
	t.Helper()
	dir := tempDir(t)
	disk.Now().Synced().Write(t, dir)
	return dir
}

// powerfs stands in for the system call, so it would not miss it. The kernel refuses to sync a pipe.
func TestDatasyncReachesTheKernel(t *testing.T) {
	r, w, err := os.Pipe()
	testenv.Must(t, err)
	if datasync(w) == nil {
		t.Error("the kernel was not asked to sync")
	}
	testenv.Must(t, errors.Join(r.Close(), w.Close()))
}

// A volume can lose its cache without a reboot, and must not then bring back the word of an earlier process.
func TestApplyMarkStaysReset(t *testing.T) {
	t.Parallel()
	path := tempDir(t)
	d := mustOpen(t, testOptions(path, LogWAL))
	testenv.Must(t, d.ApplyMark().Store(7))
	disk := powerfs.New(t, path, boltFiles)
	testenv.Must(t, d.ApplyMark().Reset())
	if word := mustOpen(t, testOptions(cutPower(t, disk), LogWAL)).ApplyMark().Load(); word != 0 {
		t.Errorf("after a power cut the word is %d again", word)
	}
}

// Entries that a node serves after a restart must survive a power loss, even if a failed sync had left them only in the
// page cache.
func TestFailedSyncThenPowerLoss(t *testing.T) {
	t.Parallel()
	for _, mode := range []FsyncMode{FsyncAlways, FsyncEverySec} {
		t.Run(mode.String(), func(t *testing.T) {
			d, power := openPowered(t, tempDir(t), mode)
			fill(t, d, 1, 5, 1)
			power.FailSyncs(syscall.EIO)
			_ = d.Log().StoreLog(entry(6, 1))
			wantIs(t, d.Log().StoreLog(configuration(7, "n1")), ErrFailed)
			_ = d.Close()
			power.FailSyncs(nil)

			d = mustOpen(t, testOptions(d.Path(), LogWAL))
			last, err := d.Log().LastIndex()
			testenv.Must(t, err)
			testenv.Must(t, d.Log().StoreLog(entry(last+1, 1)))
			back := mustOpen(t, testOptions(cutPower(t, power), LogWAL))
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

			o := testOptions(cutPower(t, power), LogWAL)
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
	o := testOptions(cutPower(t, power), LogWAL)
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
				back := mustOpen(t, testOptions(cutPower(t, power), LogWAL))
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
	back := mustOpen(t, testOptions(cutPower(t, power), LogWAL))
	if last, err := back.Log().LastIndex(); err != nil || last < 3 {
		t.Errorf("the log ends at %d, %v", last, err)
	}
}
