package storage

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/powerfs"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// powerRun takes a directory through steps. At each moment of a step it starts a node on what a power cut may leave. It
// also kills the process there, and cuts the power during and after the next start, which reads what was never synced.
// The full run cuts the power during the start after a power cut, too.
type powerRun struct {
	t       *testing.T
	disk    *powerfs.Disk
	opts    Options
	dir     *Dir // nil while the node is stopped
	scratch string

	acknowledged holdings
	syncedTo     uint64              // later entries may be lost, because their sync was deferred
	outcomes     map[uint64]holdings // by the hash of an image
}

const (
	poweredPath = "lib/data" // Open has to create both folders.
	allSynced   = math.MaxUint64
)

// trustedFiles leaves out two files that hold no data, whose states would only multiply the images.
var trustedFiles = []string{boltFiles, lockName, applyMarkName}

func newPowerRun(t *testing.T, kind string) *powerRun {
	root := memoryDir(t)
	r := &powerRun{
		t: t, disk: powerfs.New(t, root, trustedFiles...), opts: testOptions(filepath.Join(root, poweredPath), kind),
		scratch: memoryDir(t), syncedTo: allSynced, outcomes: map[uint64]holdings{},
	}
	r.opts.SegmentBytes = 8 << 10
	t.Cleanup(func() {
		t.Logf("%d different images", len(r.outcomes))
		if r.dir != nil {
			mustClose(t, r.dir)
		}
	})
	return r
}

func (r *powerRun) open() (err error) {
	r.dir, err = Open(r.opts)
	return err
}

func (r *powerRun) close() error {
	d := r.dir
	r.dir = nil
	return d.Close()
}

// prepare does something without power cuts, because another run has them.
func (r *powerRun) prepare(do func()) {
	do()
	synctest.Wait()
	r.disk.Moments()
	r.acknowledge()
}

// begin prepares a member with so many entries.
func (r *powerRun) begin(entries uint64) {
	r.prepare(func() {
		testenv.Must(r.t, r.open())
		fill(r.t, r.dir, 1, entries, 1)
		testenv.Must(r.t, errors.Join(r.dir.SetClusterID("old"), r.dir.log.syncTick()))
	})
}

func (r *powerRun) setTerm(term uint64) {
	r.step("a new term", func() error { return r.dir.Stable().SetUint64([]byte(keyCurrentTerm), term) })
}

func (r *powerRun) vote(term uint64, candidate string) {
	r.step("voting", func() error {
		s := r.dir.Stable()
		return errors.Join(s.SetUint64([]byte(keyLastVoteTerm), term), s.Set([]byte(keyLastVoteCand), []byte(candidate)))
	})
}

func (r *powerRun) append(lo, hi, term uint64) {
	if r.opts.Fsync != FsyncAlways {
		r.syncedTo = min(r.syncedTo, lo-1)
	}
	var batch []*raft.Log
	for index := lo; index <= hi; index++ {
		batch = append(batch, entry(index, term))
	}
	r.step(fmt.Sprintf("appending %d to %d", lo, hi), func() error { return r.dir.Log().StoreLogs(batch) })
}

func (r *powerRun) deleteRange(lo, hi uint64) {
	r.step(fmt.Sprintf("deleting %d to %d", lo, hi), func() error { return r.dir.Log().DeleteRange(lo, hi) })
}

func (r *powerRun) snapshot(index, term uint64) {
	r.step(fmt.Sprint("the snapshot at ", index), func() error {
		snapshot(r.t, r.dir, index, term, entry(index, term).Data)
		return nil
	})
}

func (r *powerRun) setFsync(mode FsyncMode) {
	r.syncAll("the change to "+mode.String(), func() error { return r.dir.SetFsync(mode) })
	r.opts.Fsync = mode
}

// syncAll is a step after which the whole log is durable, and so is the mark by which its loss would be noticed.
func (r *powerRun) syncAll(name string, do func() error) {
	r.step(name, func() error {
		r.syncedTo = allSynced
		return do()
	})
	mark, err := readMark(dirfd.ByName(cutPower(r.t, r.disk)).Join(poweredPath, markName))
	if last := r.acknowledged.last(); err != nil || mark.index != last {
		r.t.Fatalf("after %s: after a power cut the mark is at %d, not at %d: %v", name, mark.index, last, err)
	}
}

func (r *powerRun) acknowledge() {
	if r.dir != nil {
		var err error
		r.acknowledged, err = holdingsOf(r.dir)
		testenv.Must(r.t, err)
	}
}

// step must happen entirely or not at all, and must have happened once it has returned.
func (r *powerRun) step(name string, do func() error) {
	before, syncedBefore := r.acknowledged, r.syncedTo
	testenv.Must(r.t, do())
	during := r.disk.Moments()
	synctest.Wait() // raft-wal begins a segment in the background.
	r.acknowledge()
	last := len(during) - 1
	r.interrupt(during[:last], promise{"during " + name, before, r.acknowledged, syncedBefore})
	after := promise{"after " + name, r.acknowledged, r.acknowledged, r.syncedTo}
	r.cut(during[last].Cuts(), after)
	r.interrupt(r.disk.Moments(), after)
}

func (r *powerRun) interrupt(moments []powerfs.Moment, p promise) {
	for i, m := range moments {
		cuts := m.Cuts()
		for _, im := range cuts {
			_, tried := r.outcomes[im.Hash()]
			r.cut([]powerfs.Image{im}, p)
			if !tried && !testing.Short() {
				r.cutNextStart(p.then(im.String()), func(root string) *powerfs.Disk {
					im.Write(r.t, root)
					return powerfs.New(r.t, root, trustedFiles...)
				})
			}
		}
		// The short run kills only where most is unsynced, which is just before something becomes durable.
		atPeak := i == len(moments)-1 || m.Synced().Hash() != moments[i+1].Synced().Hash()
		if atPeak && len(cuts) > 1 || !testing.Short() {
			r.cutNextStart(p.then("a kill"), func(root string) *powerfs.Disk { return m.Resume(r.t, root) })
		}
	}
}

// cutNextStart starts a node on a disk. What it holds then counts as acknowledged, because it will tell the leader.
func (r *powerRun) cutNextStart(p promise, fill func(root string) *powerfs.Disk) {
	root := r.emptyDir()
	defer os.RemoveAll(root)
	disk := fill(root)
	defer disk.Close()
	d, err := r.start(root)
	if err != nil {
		r.t.Fatalf("%s: the node does not start: %v", p.when, err)
	}
	defer d.Close()
	served, err := holdingsOf(d)
	testenv.Must(r.t, err)
	moments := disk.Moments()
	for _, m := range moments {
		cuts := []powerfs.Image{m.Undermined()}
		if !testing.Short() {
			cuts = append(cuts, m.Cuts()...)
		}
		r.cut(cuts, p.then("during the next start"))
	}
	r.cut(moments[len(moments)-1].Cuts(), promise{p.then("a start").when, served, served, allSynced})
}

func (r *powerRun) cut(images []powerfs.Image, p promise) {
	for _, im := range images {
		hash := im.Hash()
		got, tried := r.outcomes[hash]
		if !tried {
			var err error
			if got, err = r.outcome(im); err != nil {
				r.t.Fatalf("%s: after %s the node does not work: %v", p.when, im, err)
			}
			r.outcomes[hash] = got
		}
		if !p.allows(got) {
			r.t.Fatalf("%s: after %s the node lacks what it had acknowledged:\n got %+v\nwant %+v\n  or %+v",
				p.when, im, got, p.before, p.after)
		}
	}
}

func (r *powerRun) emptyDir() string {
	dir, err := os.MkdirTemp(r.scratch, "")
	testenv.Must(r.t, err)
	return dir
}

// start does to a directory what a server does before it starts Raft.
func (r *powerRun) start(root string) (*Dir, error) {
	o := r.opts
	o.Path = filepath.Join(root, poweredPath)
	if QuarantineInterrupted(o.Path) {
		if err := Quarantine(o.Path); err != nil {
			return nil, err
		}
	}
	d, err := Open(o)
	if err != nil {
		return nil, err
	}
	if err := d.SettleRecovery(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// outcome returns what a node holds that starts on an image. Raft must accept that, and the log must take an entry.
func (r *powerRun) outcome(im powerfs.Image) (holdings, error) {
	root := r.emptyDir()
	defer os.RemoveAll(root)
	im.Write(r.t, root)
	d, err := r.start(root)
	if err != nil {
		return holdings{}, err
	}
	defer d.Close()
	h, err := holdingsOf(d)
	if err != nil {
		return h, err
	}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.NoSnapshotRestoreOnStart = "n1", hclog.NewNullLogger(), true
	_, network := raft.NewInmemTransport("n1")
	_, err = raft.GetConfiguration(conf, &raft.MockFSM{}, d.Log(), d.Stable(), d.Snapshots(), network)
	return h, errors.Join(err, d.Log().StoreLog(&raft.Log{Index: h.last() + 1, Term: h.term}))
}
