package storage

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A quarantined directory opens as a new one, and repeating the operation deletes nothing.
func TestQuarantine(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 20, 3)
	first := d.Identity().Instance
	if err := Quarantine(o.Path); !errors.Is(err, ErrLocked) {
		t.Errorf("set aside under a running node: %v", err)
	}
	mustClose(t, d)
	testenv.WriteFile(t, filepath.Join(o.Path, "lost+found", "#12"), make([]byte, 1<<20))
	before, _ := DiskUsage(o.Path)
	testenv.Must(t, os.Remove(filepath.Join(o.Path, "lost+found", "#12")))
	if size, err := DiskUsage(o.Path); err != nil || size < 64<<10 || size != before {
		t.Errorf("%d bytes, %v", size, err)
	}
	instances := map[string]bool{first: true}
	for range 3 {
		testenv.Must(t, Quarantine(o.Path))
		d = mustOpen(t, o)
		if id := d.Identity(); id.HasState || instances[id.Instance] {
			t.Errorf("%+v is not new", id)
		}
		instances[d.Identity().Instance] = true
		fill(t, d, 1, 5, 4)
		mustClose(t, d)
		v := mustView(t, QuarantinePath(o.Path))
		id, err := v.Identity()
		if err != nil || id.Instance != first {
			t.Errorf("set aside: %+v, %v", id, err)
		}
		if _, n, err := readLog(t, v, 0); err != nil || n != 20 {
			t.Errorf("set aside: %d entries, %v", n, err)
		}
		testenv.Must(t, v.Close())
	}
	all, err := ListFormer(o.Path)
	if err != nil || len(all) != 3 || slices.ContainsFunc(all, Former.Kept) {
		t.Fatalf("three directories were set aside: %v, %v", all, err)
	}
	kept, err := all[1].Keep("x", "a reason")
	if err != nil || !kept.Kept() || kept.WhyKept() != "a reason" {
		t.Errorf("%v, %v", kept, err)
	}
	testenv.Must(t, Former{Path: QuarantinePath(o.Path)}.Delete())
	if QuarantinePath(o.Path) != "" {
		t.Error("it is still there")
	}
	mustClose(t, mustOpen(t, o))
}

// A crash in the middle is noticed, and the next call completes the same quarantine.
func TestInterruptedQuarantine(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 20, 3)
	mustClose(t, d)
	testenv.Must(t, os.Mkdir(filepath.Join(o.Path, formerName), 0o700))
	if QuarantineInterrupted(o.Path) {
		t.Error("nothing has moved yet")
	}
	testenv.Must(t, os.Rename(filepath.Join(o.Path, logName), filepath.Join(o.Path, formerName, logName)))
	if !QuarantineInterrupted(o.Path) {
		t.Error("the log has moved")
	}
	testenv.Must(t, Quarantine(o.Path))
	v := mustView(t, QuarantinePath(o.Path))
	defer v.Close()
	if _, n, err := readLog(t, v, 0); err != nil || n != 20 || QuarantineInterrupted(o.Path) {
		t.Errorf("set aside: %d entries, %v", n, err)
	}
}
