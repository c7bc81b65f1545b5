package storage

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func mustView(t *testing.T, path string) *View {
	t.Helper()
	v, err := OpenView(path)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = v.Close() })
	return v
}

// readLog reads a log and compares its entries with those that fill stores.
func readLog(t *testing.T, v *View, from uint64) (last LogEntry, n int, err error) {
	t.Helper()
	err = v.Log(from, func(e LogEntry) bool {
		if diff := diffEntry(&e.Log, entry(e.Index, 3)); diff != nil {
			t.Error(diff)
		}
		if n > 0 && e.Index != last.Index+1 {
			t.Errorf("entry %d after %d", e.Index, last.Index)
		}
		last, n = e, n+1
		return true
	})
	return last, n, err
}

func TestView(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(filepath.Join(tempDir(t), "d"), kind)
		d := mustOpen(t, o)
		fill(t, d, 1, 200, 3)
		testenv.Must(t, d.Log().DeleteRange(1, 50))
		testenv.Must(t, d.SetClusterID("c1"))
		testenv.Must(t, d.SaveCommitted(190))
		if _, err := OpenView(o.Path); !errors.Is(err, ErrLocked) {
			t.Errorf("a view of a directory in use: %v", err)
		}
		mustClose(t, d)

		before := readTree(t, o.Path)
		v := mustView(t, o.Path)
		if _, err := Open(o); !errors.Is(err, ErrLocked) {
			t.Errorf("opened under a view: %v", err)
		}
		id, err := v.Identity()
		if err != nil || id.NodeID != "n1" || id.ClusterID != "c1" {
			t.Errorf("%+v, %v", id, err)
		}
		if vote, err := v.Vote(); err != nil || vote.Term != 3 {
			t.Errorf("%+v, %v", vote, err)
		}
		if mark, async, err := v.DurableIndex(); err != nil || async || mark != 200 {
			t.Errorf("mark %d, %v, %v", mark, async, err)
		}
		if c := v.Committed(); c != 190 {
			t.Errorf("committed %d", c)
		}
		if last, n, err := readLog(t, v, 0); err != nil || last.Index != 200 || n != 150 {
			t.Errorf("%d entries up to %d, %v", n, last.Index, err)
		}
		if last, n, err := readLog(t, v, 199); err != nil || last.Index != 200 || n != 2 {
			t.Errorf("from 199: %d entries up to %d, %v", n, last.Index, err)
		}
		testenv.Must(t, v.Close())
		if !maps.EqualFunc(readTree(t, o.Path), before, bytes.Equal) {
			t.Error("the view changed the directory")
		}
	})
}

// A view returns the entries before a corrupt one and reports the file and offset of the damage.
func TestViewDamage(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 200, 3)
	mustClose(t, d)
	var places []LogEntry
	v := mustView(t, o.Path)
	testenv.Must(t, v.Log(0, func(e LogEntry) bool { places = append(places, e); return true }))
	for _, i := range []int{0, 1, 42, 120, 199} {
		for _, at := range []int64{0, 5, 9, 12} { // the frame's type, length and payload
			e := places[i]
			intact := mustRead(t, e.File)
			bad := []byte(string(intact))
			bad[e.Offset+at] ^= 4
			testenv.Must(t, os.WriteFile(e.File, bad, 0o600))
			_, n, err := readLog(t, v, 0)
			if n > i || n < i-5 { // a last batch that looks torn is dropped entirely
				t.Errorf("entry %d, byte %d: %d entries were read", e.Index, at, n)
			}
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), e.File+" at byte ") {
				t.Errorf("entry %d, byte %d: %v", e.Index, at, err)
			}
			testenv.Must(t, os.WriteFile(e.File, intact, 0o600))
		}
	}
}

// A view lists damaged snapshots too, with the reason.
func TestViewSnapshots(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	snapshot(t, d, 10, 1, []byte("state"))
	snapshot(t, d, 20, 1, []byte("state"))
	mustClose(t, d)
	v := mustView(t, o.Path)
	all, err := v.Snapshots()
	if err != nil || len(all) != 2 || all[0].Meta.Index != 20 || all[0].Err != nil || all[1].Err != nil {
		t.Fatalf("%+v, %v", all, err)
	}
	testenv.Must(t, os.WriteFile(all[0].Path, []byte("stade"), 0o600))
	all, err = v.Snapshots()
	if err != nil || len(all) != 2 || !errors.Is(all[0].Err, ErrDamaged) || all[1].Err != nil {
		t.Fatalf("%+v, %v", all, err)
	}
}
