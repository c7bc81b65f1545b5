package storage

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// thinDisk is ext4 on a sparse image in a tmpfs. While the tmpfs is full, writes to unallocated blocks fail, which
// exercises the kernel's real page cache. A loop device fails a write only if its first block cannot be allocated.
type thinDisk struct {
	t                 *testing.T
	back, image, path string
}

func newThinDisk(t *testing.T) *thinDisk {
	t.Helper()
	if os.Getuid() != 0 {
		testenv.Skipf(t, "only root may mount; TestFailedSyncThenPowerLoss models the same for the log")
	}
	d := &thinDisk{t: t, back: t.TempDir(), path: t.TempDir()}
	d.image = filepath.Join(d.back, "image")
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", d.back).CombinedOutput(); err != nil {
		testenv.Skipf(t, "nothing may be mounted here: %s", out)
	}
	// The kernel frees a loop device some time after its file system is unmounted, and the image is open until then.
	t.Cleanup(func() { d.run("umount", "--lazy", d.back) })
	d.run("truncate", "-s", "80M", d.image)
	d.run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", d.image)
	d.run("fallocate", "-l", "80M", d.image)
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.path).CombinedOutput(); err != nil {
		testenv.Skipf(t, "no loop device: %s", out)
	}
	t.Cleanup(func() { d.run("umount", d.path) })
	d.run("fstrim", d.path)
	return d
}

var thinExtent = regexp.MustCompile(`(?m)^ *\d+: +(\d+)\.\. *(\d+): +(\d+)\.\.`)

func (d *thinDisk) run(name string, args ...string) string {
	d.t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// fail makes writes to free blocks fail, and writes to the given page of file unless page is -1.
func (d *thinDisk) fail(file string, page int64) {
	d.t.Helper()
	d.run("fstrim", d.path)
	for _, m := range thinExtent.FindAllStringSubmatch(d.run("filefrag", "-b4096", "-v", file), -1) {
		var n [3]int64 // the first and last page, and where the first is on the disk
		for i := range n {
			n[i], _ = strconv.ParseInt(m[i+1], 10, 64)
		}
		if n[0] <= page && page <= n[1] {
			d.run("fallocate", "-p", "-o", strconv.FormatInt((n[2]+page-n[0])*4096, 10), "-l", "4096", d.image)
		}
	}
	f, err := os.Create(filepath.Join(d.back, "rest"))
	testenv.Must(d.t, err)
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if !errors.Is(err, unix.ENOSPC) {
		d.t.Fatal(err)
	}
	testenv.Must(d.t, f.Close())
}

// repair lets writes succeed again.
func (d *thinDisk) repair() { testenv.Must(d.t, os.Remove(filepath.Join(d.back, "rest"))) }

// powerCycle remounts the disk, which discards data that exists only in the page cache.
func (d *thinDisk) powerCycle() {
	d.t.Helper()
	d.run("umount", d.path)
	testenv.Eventually(d.t, "the loop device is free", func() bool { return d.run("losetup", "-j", d.image) == "" })
	d.run("mount", "-o", "loop", d.image, d.path)
}

// A sync really fails, the next start reads data that never reached the disk, and then power is lost.
func TestFailedSyncOnDisk(t *testing.T) {
	big := func(index uint64) *raft.Log { return &raft.Log{Index: index, Term: 1, Data: make([]byte, 900<<10)} }
	for name, c := range map[string]struct {
		kind  string
		fail  func(*thinDisk, *Dir)
		write func(*Dir) error
		more  uint64 // entries that follow
	}{
		"a segment": {LogWAL, func(disk *thinDisk, d *Dir) {
			b := mustRead(t, tailSegment(t, d.Path()))
			disk.fail(tailSegment(t, d.Path()), int64(len(trimZeros(b))/4096))
		}, func(d *Dir) error { return d.Log().StoreLog(entry(11, 1)) }, 5},
		"pages of boltdb": {LogBoltDB, func(disk *thinDisk, d *Dir) {
			disk.fail(filepath.Join(d.Path(), logName, logBoltName), -1)
		}, func(d *Dir) error { return d.Log().StoreLog(big(11)) }, 5},
		// The log's meta page needs no case, because bbolt writes it on every open.
		"the meta page of the term": {LogWAL, func(disk *thinDisk, d *Dir) {
			path := filepath.Join(d.Path(), stableName)
			disk.fail(path, int64(lastBoltTxID(mustRead(t, path), os.Getpagesize())+1)%2)
		}, func(d *Dir) error { return d.Stable().SetUint64([]byte(keyCurrentTerm), 2) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			if c.more > 0 {
				testenv.FullOnly(t, "TestFailedSyncThenPowerLoss and the case of the term")
			}
			disk := newThinDisk(t)
			o := testOptions(filepath.Join(disk.path, "data"), c.kind)
			o.SegmentBytes = 4 << 20
			d := mustOpen(t, o)
			fill(t, d, 1, 10, 1)
			c.fail(disk, d)
			wantIs(t, c.write(d), ErrFailed)
			_ = d.Close()
			disk.repair()

			d = mustOpen(t, o)
			last, err := d.Log().LastIndex()
			testenv.Must(t, err)
			term := d.stable.term()
			for range c.more {
				last++
				testenv.Must(t, d.Log().StoreLog(big(last)))
			}
			mustClose(t, d)
			disk.powerCycle()
			d = mustOpen(t, o)
			now, err := d.Log().LastIndex()
			testenv.Must(t, err)
			if now != last || d.stable.term() != term {
				t.Errorf("entry %d and term %d were served, entry %d and term %d are there", last, term, now, d.stable.term())
			}
			for i := uint64(1); i <= last; i++ {
				testenv.Must(t, d.Log().GetLog(i, new(raft.Log)))
			}
			mustClose(t, d)
		})
	}
}
