package archive_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/powerfs"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The power fails at every step of uploading, merging and expiring. The archive must still replay to the last entry that
// a leader has uploaded or found in it, because the nodes compact their logs up to there.
func TestPowerCutInAFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &poweredFolder{t: t, root: t.TempDir(), node: archivetest.NewNode(clusterID), ends: map[uint64]uint64{}}
		f.disk, f.run = powerfs.New(t, f.root), archive.NewRun(f.node.IDs())
		f.putBase()
		f.putEntry()
		f.putEntry()
		time.Sleep(time.Hour)
		f.tidy("merging", 0, 4)
		f.tidy("removing what was merged", 0, 2)
		f.putEntry()
		f.putBase()
		time.Sleep(time.Hour)
		f.tidy("expiring", time.Minute, 1)
	})
}

type poweredFolder struct {
	t    *testing.T
	root string
	disk *powerfs.Disk
	node *archivetest.Node
	run  *archive.Run
	end  archive.Point     // of what has been uploaded
	ends map[uint64]uint64 // how far an image replays, by its hash
}

func storeIn(root string) objstore.Store { return objstore.NewFolder(filepath.Join(root, "archive")) }

func (f *poweredFolder) newest() archive.Point {
	e, err := f.node.Entry(f.node.Applied())
	testenv.Must(f.t, err)
	return f.end.After(e)
}

func (f *poweredFolder) putBase() {
	f.step("uploading a base", func(w archive.Writer) {
		base, err := f.node.Snapshot()
		testenv.Must(f.t, err)
		_, err = w.PutBase(f.t.Context(), f.newest(), base.Write)
		testenv.Must(f.t, err)
	})
}

func (f *poweredFolder) putEntry() {
	index := f.node.Do("INCR counter")
	f.step("uploading a segment", func(w archive.Writer) {
		testenv.Must(f.t, w.PutEntries(f.t.Context(), f.end, entries(f.node, index)))
	})
}

func (f *poweredFolder) tidy(name string, retention time.Duration, objectsLeft int) {
	f.step(name, func(w archive.Writer) {
		s, err := archive.LoadShard(f.t.Context(), w.Store, clusterID)
		testenv.Must(f.t, err)
		_, err = archive.Tidy(f.t.Context(), archive.Reader{Store: w.Store}, s, archive.Policy{
			Now: f.node.LogTime(), Retention: retention, Window: time.Minute, Own: s.Timelines[0], Damage: archive.Damage{},
		})
		testenv.Must(f.t, err)
	})
	if left, err := storeIn(f.root).List(f.t.Context(), ""); err != nil || len(left) != objectsLeft {
		f.t.Fatalf("%s leaves %v, not %d objects: %v", name, left, objectsLeft, err)
	}
}

// step also kills the leader at each moment. The next one repeats the step, or relies on what it finds.
func (f *poweredFolder) step(name string, do func(archive.Writer)) {
	do(archive.Writer{Store: storeIn(f.root), Run: f.run})
	f.cut("after "+name, f.disk.Now(), f.node.Applied())
	for _, m := range f.disk.Moments() {
		f.cut("during "+name, m, f.end.Index)

		root := f.t.TempDir()
		disk := m.Resume(f.t, root)
		do(archive.Writer{Store: storeIn(root), Run: f.run})
		f.cut("after a kill and "+name+" again", disk.Now(), f.node.Applied())
		disk.Close()

		root = f.t.TempDir()
		disk = m.Resume(f.t, root)
		found, err := f.replay(root)
		testenv.Must(f.t, err)
		f.cut("after a kill during "+name+", and a listing", disk.Now(), found)
		disk.Close()
	}
	f.end = f.newest()
}

func (f *poweredFolder) cut(when string, m powerfs.Moment, want uint64) {
	for _, im := range m.Cuts() {
		end, tried := f.ends[im.Hash()]
		var err error
		if !tried {
			root := f.t.TempDir()
			im.Write(f.t, root)
			disk := powerfs.New(f.t, root) // It spares the test the real syncs.
			end, err = f.replay(root)
			disk.Close()
			f.ends[im.Hash()] = end
		}
		if err != nil || end < want {
			f.t.Fatalf("%s: after %s the archive replays to entry %d, not %d: %v", when, im, end, want, err)
		}
	}
}

// replay tries the end of each range that the archive claims to have, and returns the last.
func (f *poweredFolder) replay(root string) (end uint64, err error) {
	r := archive.Reader{Store: storeIn(root)}
	s, err := archive.LoadShard(f.t.Context(), r.Store, clusterID)
	if err != nil || len(s.Timelines) == 0 {
		return 0, err
	}
	for _, within := range s.Timelines[0].Ranges {
		m, at, err := r.Replay(f.t.Context(), s.Timelines[0], archive.Through(within.To.Index), archive.Options{})
		if err != nil {
			return end, err
		}
		if m.Digest() != f.node.DigestAt(at.Index) {
			return end, fmt.Errorf("entry %d has another state", at.Index)
		}
		end = at.Index
	}
	return end, nil
}
