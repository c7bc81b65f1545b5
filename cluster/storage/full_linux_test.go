package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// ballast creates a file that fills the disk except for leaveKiB, and returns its path.
func ballast(t *testing.T, disk string, leaveKiB uint64) string {
	t.Helper()
	path := filepath.Join(disk, "ballast")
	f, err := os.Create(path)
	testenv.Must(t, err)
	defer f.Close()
	free, _, err := DiskSpace(disk)
	testenv.Must(t, err)
	if free > leaveKiB<<10 {
		testenv.Must(t, syscall.Fallocate(int(f.Fd()), 0, 0, int64(free-leaveKiB<<10)))
	}
	return path
}

// Whichever write hits the full disk, the directory fails with ENOSPC. Once space is freed, it reopens with all
// acknowledged entries and accepts new ones.
func TestFullDisk(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string) {
		disk := testenv.SmallDisk(t, 8<<20)
		for leave := uint64(0); leave <= 256; leave += testenv.Size[uint64](84, 12) {
			o := testOptions(filepath.Join(disk, "data"), kind)
			d := mustOpen(t, o)
			fill(t, d, 1, 20, 1)
			ballastFile := ballast(t, disk, leave)
			last, err := uint64(20), error(nil)
			for err == nil && last < 1000 {
				if err = d.Log().StoreLog(entry(last+1, 1)); err == nil {
					last++
				}
			}
			wantIs(t, err, ErrFailed)
			wantIs(t, err, syscall.ENOSPC)
			if !IsDiskFull(d.Err()) {
				t.Fatalf("the directory's failure is %v", d.Err())
			}
			mustClose(t, d)
			testenv.Must(t, os.Remove(ballastFile))

			d = mustOpen(t, o)
			first, end, err := logBounds(d.Log())
			testenv.Must(t, err)
			if first != 1 || end < last || end > last+1 {
				t.Fatalf("with %d KiB left: log from %d to %d, want to %d", leave, first, end, last)
			}
			fill(t, d, end+1, end+90, 1)
			wantEntries(t, d, 1, end+90, 1)
			mustClose(t, d)
			testenv.Must(t, os.RemoveAll(o.Path))
		}
	})
}

// A snapshot that does not fit is removed completely. Older snapshots stay, and the directory remains usable.
func TestSnapshotOnFullDisk(t *testing.T) {
	disk := testenv.SmallDisk(t, 4<<20)
	o := testOptions(filepath.Join(disk, "data"), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 20, 1)
	old := snapshot(t, d, 5, 1, []byte("before"))
	for name, c := range map[string]struct {
		leaveKiB, keep uint64
		want           error
	}{
		"disk full":       {100, 0, syscall.ENOSPC},
		"disk quite full": {0, 0, syscall.ENOSPC},
		"room kept":       {1 << 10, 900 << 10, ErrLowDiskSpace},
	} {
		t.Run(name, func(t *testing.T) {
			ballastFile := ballast(t, disk, c.leaveKiB)
			d.snaps.reserve = c.keep
			before := len(files(t, o.Path))
			k, err := d.Snapshots().Create(1, 15, 1, testConf, 1, nil)
			if err == nil {
				_, err = k.Write(bytes.Repeat([]byte("state"), 200_000))
				err = errors.Join(err, k.Close())
			}
			wantIs(t, err, c.want)
			testenv.Must(t, d.Err())
			testenv.Must(t, os.Remove(ballastFile))
			d.snaps.reserve = 0
			if got := files(t, o.Path); len(got) != before {
				t.Errorf("something is left: %v", got)
			}
			if left, err := os.ReadDir(filepath.Join(o.Path, snapshotsName)); err != nil || len(left) != 1 || left[0].Name() != old {
				t.Errorf("snapshots %v, %v", left, err)
			}
		})
	}
	testenv.Must(t, d.Log().StoreLogs([]*raft.Log{entry(21, 1)}))
	snapshot(t, d, 21, 1, []byte("after"))
	testenv.Must(t, d.Err())
}

func TestDiskSpace(t *testing.T) {
	dir := t.TempDir()
	there, total, err := DiskSpace(dir)
	testenv.Must(t, err)
	if _, _, err := DiskSpace(filepath.Join(dir, "not", "yet")); err != nil || there == 0 || there > total {
		t.Fatalf("%d bytes of %d, and below: %v", there, total, err)
	}
}
