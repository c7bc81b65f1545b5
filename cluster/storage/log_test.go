package storage

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/boltcheck"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLogLeavesTheCallersEntriesAlone(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		d := mustOpen(t, testOptions(tempDir(t), kind))
		setTerm(t, d, 1)
		plain, own, sealed := entry(1, 1), entry(2, 1), entry(3, 1)
		own.Extensions = []byte("of another layer")
		sealed.Extensions = appendTrailer(nil, sealed, nil) // as if the leader had sent its trailer
		record := bytes.Clone(sealed.Extensions)
		testenv.Must(t, d.Log().StoreLogs([]*raft.Log{plain, own, sealed}))
		if plain.Extensions != nil || string(own.Extensions) != "of another layer" || !bytes.Equal(sealed.Extensions, record) {
			t.Fatal("the caller's entries were changed")
		}
		sealed.Extensions = nil
		for _, want := range []*raft.Log{plain, own, sealed} {
			got := raft.Log{Data: []byte("stale"), Extensions: []byte("stale")}
			testenv.Must(t, d.Log().GetLog(want.Index, &got))
			testenv.Must(t, diffEntry(&got, want))
		}
		var l raft.Log
		if err := d.Log().GetLog(4, &l); err != raft.ErrLogNotFound { // raft compares with ==
			t.Fatalf("got %v", err)
		}
		testenv.Must(t, d.Err())

		bad := entry(4, 1)
		bad.Extensions = appendTrailer(nil, bad, nil)
		bad.Data = append(bad.Data, 1)
		wantIs(t, d.Log().StoreLog(bad), ErrDamaged)
	})
}

func TestEntryTooBig(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	setTerm(t, d, 1)
	big := &raft.Log{Index: 1, Term: 1, Data: make([]byte, EntryBytesMax+1)}
	wantIs(t, d.Log().StoreLog(big), ErrEntryTooBig)
	testenv.Must(t, d.Err())
	big.Data = big.Data[:testenv.Size(1<<20, EntryBytesMax)] // still larger than a segment
	testenv.Must(t, d.Log().StoreLog(big))
	var l raft.Log
	testenv.Must(t, d.Log().GetLog(1, &l))
	if len(l.Data) != len(big.Data) {
		t.Fatal(len(l.Data))
	}
}

func TestBatchLen(t *testing.T) {
	big := &raft.Log{Data: make([]byte, EntryBytesMax)}
	for n, want := range []int{0, 1, 2, 2, 2} {
		logs := make([]*raft.Log, n)
		for i := range logs {
			logs[i] = big
		}
		if got := batchLen(logs); got != want {
			t.Errorf("%d entries: %d, want %d", n, got, want)
		}
	}
}

func TestTruncate(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(tempDir(t), kind)
		d := mustOpen(t, o)
		fill(t, d, 1, 100, 1)
		snapshot(t, d, 40, 1, []byte("state"))
		testenv.Must(t, d.Log().DeleteRange(1, 40))
		testenv.Must(t, d.Log().DeleteRange(81, 100))
		wantEntries(t, d, 41, 80, 1)
		mustClose(t, d)
		d = mustOpen(t, o)
		wantEntries(t, d, 41, 80, 1)
		testenv.Must(t, d.Log().DeleteRange(1, 200))
		wantEntries(t, d, 0, 0, 1)
		mustClose(t, d)
		d = mustOpen(t, o)
		wantEntries(t, d, 0, 0, 1)
		fill(t, d, 41, 50, 1)
		mustClose(t, d)
		wantEntries(t, mustOpen(t, o), 41, 50, 1)
	})
}

// A crash between lowering the mark and deleting the entries is harmless.
func TestCrashInTruncate(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 20, 1)
	testenv.Must(t, d.log.mark.lower(10))
	o.Path = copyTree(t, o.Path)
	wantEntries(t, mustOpen(t, o), 1, 20, 1)
}

func TestGapIsDamage(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(tempDir(t), kind)
		d := mustOpen(t, o)
		fill(t, d, 1, 60, 1)
		snapshot(t, d, 30, 1, []byte("older"))
		id := snapshot(t, d, 50, 1, []byte("newer"))
		testenv.Must(t, d.Log().DeleteRange(1, 45))
		mustClose(t, d)
		mustClose(t, mustOpen(t, o))
		mutate(t, filepath.Join(o.Path, snapshotsName, id, snapshotStateName), func(b []byte) []byte {
			b[0] ^= 1
			return b
		})
		wantRefused(t, o, ErrDamaged) // raft would fall back to the older snapshot and panic at entry 31
	})
}

// A log that conflicts with the snapshot (hashicorp/raft #697) or ends before it is emptied.
func TestObsoleteLogIsDropped(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(tempDir(t), kind)
		d := mustOpen(t, o)
		fill(t, d, 1, 60, 1)
		setTerm(t, d, 2)
		snapshot(t, d, 50, 2, []byte("conflicts"))
		mustClose(t, d)
		d = mustOpen(t, o)
		wantEntries(t, d, 0, 0, 1)
		fill(t, d, 51, 60, 2)
		snapshot(t, d, 80, 2, []byte("ahead"))
		mustClose(t, d)
		d = mustOpen(t, o)
		wantEntries(t, d, 0, 0, 2)
		fill(t, d, 81, 90, 2)
		mustClose(t, d)
		mustClose(t, mustOpen(t, o))
	})
}

// tailSegment returns the path of raft-wal's newest segment.
func tailSegment(t *testing.T, path string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(path, logName, "*.wal"))
	testenv.Must(t, err)
	return names[len(names)-1]
}

// A torn append is dropped if it was not acknowledged. If the mark covers it, it is reported as damage.
//
//test:flips
func TestTornTailWAL(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 5, 1)
	before := copyTree(t, o.Path)
	fill(t, d, 6, 6, 1)
	after := copyTree(t, o.Path)

	intact := mustRead(t, tailSegment(t, after))
	old := mustRead(t, tailSegment(t, before))
	start, end := 0, len(trimZeros(intact))
	for intact[start] == old[start] {
		start++
	}
	cuts := []int{start, start + 1, start + 7, start + 8, (start + end) / 2, end - 9, end - 4, end - 1}
	for _, cut := range testenv.Size([]int{start + 1, (start + end) / 2, end - 4}, cuts) {
		torn := bytes.Clone(intact)
		clear(torn[cut:])
		checkTornAppend(t, o, before, after, strings.TrimPrefix(tailSegment(t, after), after), torn)
	}
}

// checkTornAppend puts a log file with a torn entry 6 into copies of the directory as it was before and after that
// entry was acknowledged. The first copy must drop the entry and keep working. The second must refuse to open.
func checkTornAppend(t *testing.T, o Options, before, after, name string, torn []byte) {
	t.Helper()
	o.Path = copyTree(t, before)
	testenv.Must(t, os.WriteFile(filepath.Join(o.Path, name), torn, 0o600))
	d := mustOpen(t, o)
	wantEntries(t, d, 1, 5, 1)
	fill(t, d, 6, 9, 1)
	mustClose(t, d)
	wantEntries(t, mustOpen(t, o), 1, 9, 1)

	o.Path = copyTree(t, after)
	testenv.Must(t, os.WriteFile(filepath.Join(o.Path, name), torn, 0o600))
	wantRefused(t, o, ErrDamaged)
}

// A bbolt transaction takes effect only with its meta page, however many of its other pages were written.
//
//test:flips
func TestTornTailBolt(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogBoltDB)
	d := mustOpen(t, o)
	fill(t, d, 1, 5, 1)
	before := copyTree(t, o.Path)
	fill(t, d, 6, 6, 1)
	after := copyTree(t, o.Path)
	name := filepath.Join(logName, logBoltName)
	intact := mustRead(t, filepath.Join(after, name))
	old := mustRead(t, filepath.Join(before, name))
	page := os.Getpagesize()
	for cut := 2 * page; cut <= len(intact); cut += testenv.Size(4, 1) * page {
		torn := bytes.Clone(old)
		if len(torn) < len(intact) {
			torn = append(torn, make([]byte, len(intact)-len(torn))...)
		}
		copy(torn[2*page:cut], intact[2*page:])
		to := o
		to.Path = copyTree(t, before)
		testenv.Must(t, os.WriteFile(filepath.Join(to.Path, name), torn, 0o600))
		wantEntries(t, mustOpen(t, to), 1, 5, 1)
	}
	// A meta page that is torn at any byte undoes the transaction, which is damage if it was acknowledged.
	at := page * int(lastBoltTxID(intact, page)%2)
	differs := 0
	for cut := at + boltPageHead; cut < at+boltPageHead+boltMetaBytes; cut += testenv.Size(12, 1) {
		torn := bytes.Clone(intact)
		copy(torn[cut:at+page], old[cut:at+page])
		if bytes.Equal(torn[:cut], old[:cut]) || bytes.Equal(torn, intact) {
			continue
		}
		differs++
		checkTornAppend(t, o, before, after, name, torn)
	}
	if differs == 0 {
		t.Error("no cut of the meta page was tried")
	}
	to := o
	to.Path = copyTree(t, after)
	testenv.Must(t, os.WriteFile(filepath.Join(to.Path, name), old, 0o600)) // a lost write
	wantRefused(t, to, ErrDamaged)
}

const boltPageHead, boltMetaBytes = 16, 64

// lastBoltTxID returns the id of a file's last transaction. Transaction n writes meta page n%2.
func lastBoltTxID(file []byte, page int) uint64 {
	const at = boltPageHead + 48
	return max(binary.NativeEndian.Uint64(file[at:]), binary.NativeEndian.Uint64(file[page+at:]))
}

func TestEverySec(t *testing.T) {
	t.Parallel()
	for _, mode := range []FsyncMode{FsyncEverySec, FsyncNo} {
		runInBubble(t, mode.String(), func(t *testing.T) {
			o := testOptions(tempDir(t), LogWAL)
			o.Fsync = mode
			d := mustOpen(t, o)
			fill(t, d, 1, 90, 1)
			// The periodic sync raises the mark only in everysec mode.
			time.Sleep(syncInterval)
			synctest.Wait()
			fill(t, d, 91, 100, 1)
			synctest.Wait()
			slot, _ := d.log.mark.get()
			if mode == FsyncEverySec && slot.index != 90 || mode == FsyncNo && slot.index != 0 {
				t.Fatalf("mark %+v", slot)
			}
			killed := o
			killed.Path = copyTree(t, o.Path)
			wantEntries(t, mustOpen(t, killed), 1, 100, 1) // a killed process loses nothing

			cut := o
			cut.Path = copyTree(t, o.Path)
			flipEntry(t, cut.Path, 93) // not in the last batch, which raft-wal checks itself
			cut.Fsync = FsyncAlways    // what counts is the mode that the log was written in
			d2 := mustOpen(t, cut)
			wantEntries(t, d2, 1, 92, 1)
			mustClose(t, d2)
			flipEntry(t, cut.Path, 92)
			wantRefused(t, cut, ErrDamaged)

			mustClose(t, d)
			d = mustOpen(t, o)
			if slot, _ := d.log.mark.get(); slot.index != 100 {
				t.Fatalf("mark %+v after Close", slot)
			}
			testenv.Must(t, d.Log().DeleteRange(50, 100))
			time.Sleep(syncInterval)
			synctest.Wait()
			mustClose(t, d)
			wantEntries(t, mustOpen(t, o), 1, 49, 1)
		})
	}
}

// flipEntry flips a bit of an entry's data in its segment.
func flipEntry(t *testing.T, path string, index uint64) {
	t.Helper()
	want := entry(index, 1).Data
	names, err := filepath.Glob(filepath.Join(path, logName, "*.wal"))
	testenv.Must(t, err)
	for _, name := range names {
		b := mustRead(t, name)
		if at := bytes.Index(b, want); at >= 0 {
			b[at+len(want)/2] ^= 4
			testenv.Must(t, os.WriteFile(name, b, 0o600))
			return
		}
	}
	t.Fatalf("entry %d not found", index)
}

// Lowering the mark invalidates a raise whose generation was read earlier.
func TestMarkRaiseAfterLower(t *testing.T) {
	m, err := openMark(dirfd.ByName(tempDir(t)).Join("m"))
	testenv.Must(t, err)
	defer m.close()
	_, gen := m.get()
	testenv.Must(t, m.raise(10, gen))
	testenv.Must(t, m.lower(5))
	testenv.Must(t, m.raise(10, gen))
	if s, _ := m.get(); s.index != 5 {
		t.Fatalf("mark %+v", s)
	}
}

func TestDamagedEntryFailsTheDirectory(t *testing.T) {
	t.Parallel()
	failures := make(chan error, 2)
	o := testOptions(tempDir(t), LogWAL)
	o.OnFailure = func(err error) { failures <- err }
	d := mustOpen(t, o)
	fill(t, d, 1, 5, 1)
	flipEntry(t, o.Path, 3)
	var l raft.Log
	wantIs(t, d.Log().GetLog(3, &l), ErrDamaged)
	wantIs(t, <-failures, ErrDamaged)
	wantIs(t, d.Log().StoreLog(entry(6, 1)), ErrFailed)
	testenv.Must(t, d.Log().GetLog(2, &l)) // reads still work
}

// Our size limits must stay within raft-wal's.
func TestWALLimits(t *testing.T) {
	if EntryBytesMax+1<<10 > segment.MaxEntrySize || batchBytesMax+EntryBytesMax > 1<<31 {
		t.Fatal("raft-wal could not read back what we accept")
	}
}

func FuzzRecord(f *testing.F) {
	l := entry(7, 2)
	f.Add(appendTrailer(nil, l, nil), l.Data)
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, ext, data []byte) {
		got := raft.Log{Index: 7, Term: 2, Data: data, Extensions: ext}
		if stripTrailer(7, &got) != nil {
			return
		}
		again := appendTrailer(bytes.Clone(got.Extensions), &got, got.Extensions)
		if !bytes.Equal(again, ext) {
			t.Fatal("accepted another record than it writes")
		}
	})
}

func FuzzMark(f *testing.F) {
	b := make([]byte, markFileBytes)
	copy(b, markSlot{seq: 2, index: 9}.encode())
	copy(b[markSlotStep:], markSlot{seq: 1, async: true}.encode())
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := decodeMark(b)
		if err == nil && !bytes.Contains(b, s.encode()[:28]) {
			t.Fatal("read what is not there")
		}
	})
}

func FuzzBoltPages(f *testing.F) {
	path := filepath.Join(f.TempDir(), stableName)
	g := newGuard(testOptions("x", LogBoltDB))
	s, err := openStable(dirfd.ByName(path), g)
	testenv.Must(f, err)
	s.setHasState = func() error { return nil }
	testenv.Must(f, s.SetUint64([]byte(keyCurrentTerm), 4))
	testenv.Must(f, s.close())
	b := mustRead(f, path)
	f.Add(b, uint32(0), uint16(0))
	f.Add(b, uint32(4*4096+10), uint16(0xFFFF))
	f.Fuzz(func(t *testing.T, b []byte, at uint32, v uint16) {
		if len(b) > 1<<20 {
			return
		}
		if int(at)+2 <= len(b) {
			b = bytes.Clone(b)
			binary.LittleEndian.PutUint16(b[at:], v)
		}
		_ = boltcheck.Pages(bytes.NewReader(b), int64(len(b)), len(b)%2 == 0) // must terminate without a panic
	})
}
