package storage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/walformat"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// tornRecord is a log whose last record is to be torn. pristine holds the directory before the record was appended, and
// segment holds the segment afterwards.
type tornRecord struct {
	o          Options
	last       uint64 // the entry that the record holds
	name       string // of the segment
	segment    []byte
	start, end int // of the record
	pristine   map[string][]byte
}

// storeSingly appends entries one by one.
func storeSingly(t *testing.T, o Options, to uint64) {
	t.Helper()
	d := mustOpen(t, o)
	setTerm(t, d, 1)
	for i := uint64(1); i <= to; i++ {
		testenv.Must(t, d.Log().StoreLog(entry(i, 1)))
	}
	mustClose(t, d)
}

// newTornRecord prepares an ordinary record or, if seals is set, the one that fills and seals the first segment.
func newTornRecord(t *testing.T, seals bool) *tornRecord {
	t.Helper()
	base := memoryDir(t)
	r := &tornRecord{o: testOptions(filepath.Join(base, "before"), LogWAL), last: 6}
	intact := r.o
	intact.Path = filepath.Join(base, "whole")
	if seals {
		r.last = sealingEntry(t)
	}
	storeSingly(t, r.o, r.last-1)
	storeSingly(t, intact, r.last)
	r.name = tailSegment(t, r.o.Path)
	r.segment = mustRead(t, filepath.Join(intact.Path, logName, filepath.Base(r.name)))
	old := mustRead(t, r.name)
	for r.segment[r.start] == old[r.start] {
		r.start++
	}
	r.end = len(trimZeros(r.segment))
	r.pristine = readTree(t, r.o.Path)
	return r
}

// sealingEntry is the entry whose append fills the first segment.
func sealingEntry(t *testing.T) uint64 {
	t.Helper()
	o := testOptions(filepath.Join(memoryDir(t), "probe"), LogWAL)
	storeSingly(t, o, 60)
	d := mustOpen(t, o)
	defer mustClose(t, d)
	var table types.PersistentState
	testenv.Must(t, readChecksummed(dirfd.ByName(o.Path).Join(logName, walMetaName), walMetaKind, walMetaVersion, &table))
	if len(table.Segments) < 2 {
		t.Fatal("60 entries do not fill a segment")
	}
	return table.Segments[0].MaxIndex
}

// restore resets the directory and replaces the segment with tail. If acked is set, the mark covers the record.
func (r *tornRecord) restore(t *testing.T, tail []byte, acked bool) {
	t.Helper()
	restore(t, r.o.Path, r.pristine)
	testenv.Must(t, os.WriteFile(r.name, tail, 0o600))
	if acked {
		raiseMark(t, r.o.Path, r.last)
	}
}

func raiseMark(t *testing.T, path string, index uint64) {
	t.Helper()
	m, err := openMark(dirfd.ByName(path).Join(markName))
	testenv.Must(t, err)
	_, gen := m.get()
	testenv.Must(t, m.raise(index, gen))
	testenv.Must(t, m.close())
}

// cuts returns the segments that a crash may leave after writing the record up to cut.
func (r *tornRecord) cuts(cut int, rnd *rand.Rand) map[string][]byte {
	zeroed, garbage := bytes.Clone(r.segment), bytes.Clone(r.segment)
	clear(zeroed[cut:])
	for i := cut; i < len(garbage) && i < r.end+512; i++ {
		garbage[i] = byte(rnd.Uint32())
	}
	// Add stale frames of an earlier torn batch, including an index.
	frame := (cut + 2*walformat.FrameBytes - 1) / walformat.FrameBytes * walformat.FrameBytes
	framed := append(bytes.Clone(zeroed), make([]byte, 4*walformat.FrameBytes)...)
	copy(framed[frame:], []byte{walformat.FrameEntry, 0, 0, 0, 8, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, walformat.FrameIndex, 0, 0, 0, 8, 0, 0, 0})
	return map[string][]byte{"cut off": r.segment[:cut], "zeroed": zeroed, "garbage": garbage, "old frames": framed}
}

// Wherever the last record is torn, it is dropped if it was not acknowledged. If it was, Open reports the damage and
// changes nothing.
//
//test:flips
func TestTornAtEveryByte(t *testing.T) {
	t.Parallel()
	for name, seals := range map[string]bool{"a record": false, "a record that fills its segment": true} {
		t.Run(name, func(t *testing.T) {
			r := newTornRecord(t, seals)
			rnd := rand.New(rand.NewPCG(1, 2))
			for cut := r.start; cut < r.end; cut += tornStep() {
				for how, tail := range r.cuts(cut, rnd) {
					if err := r.checkTorn(t, tail); err != nil {
						t.Fatalf("%s at byte %d of %d: %v", how, cut-r.start, r.end-r.start, err)
					}
				}
			}
			t.Logf("entry %d: a record of %d bytes, cut at every %d", r.last, r.end-r.start, tornStep())
		})
	}
}

// checkTorn opens the torn log twice, with the record unacknowledged and acknowledged.
func (r *tornRecord) checkTorn(t *testing.T, tail []byte) error {
	r.restore(t, tail, false)
	d, err := Open(r.o)
	if err != nil {
		return err
	}
	wantEntries(t, d, 1, r.last-1, 1)
	// Overwrite the torn bytes with a short and a long entry. Both must survive another restart.
	testenv.Must(t, d.Log().StoreLogs([]*raft.Log{{Index: r.last, Term: 1, Data: []byte("short")}}))
	testenv.Must(t, d.Log().StoreLogs([]*raft.Log{entry(r.last+1, 1)}))
	mustClose(t, d)
	d = mustOpen(t, r.o)
	var l raft.Log
	testenv.Must(t, d.Log().GetLog(r.last, &l))
	testenv.Must(t, d.Log().GetLog(r.last+1, &l))
	testenv.Must(t, diffEntry(&l, entry(r.last+1, 1)))
	mustClose(t, d)

	r.restore(t, tail, true)
	d, err = Open(r.o)
	if err == nil {
		_ = d.Close()
		return errors.New("acknowledged and torn, and it opened")
	}
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Join(r.o.Path, logName)) {
		return err
	}
	if now, err := os.ReadFile(r.name); err != nil || !bytes.Equal(now, tail) {
		return errors.Join(errors.New("what is left of an acknowledged record was changed"), err)
	}
	return nil
}

// After a crash or a full disk during segment rotation, raft-wal alone would refuse every append.
func TestCrashBetweenSegments(t *testing.T) {
	t.Parallel()
	r := newTornRecord(t, true)
	for _, acked := range []bool{false, true} {
		r.restore(t, r.segment, acked)
		d := mustOpen(t, r.o)
		wantEntries(t, d, 1, r.last, 1)
		fill(t, d, r.last+1, r.last+60, 1)
		mustClose(t, d)
		d = mustOpen(t, r.o)
		wantEntries(t, d, 1, r.last+60, 1)
		mustClose(t, d)
	}
}
