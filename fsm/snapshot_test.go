package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sample is a machine with a little of everything that a snapshot carries.
func sample(t testing.TB) *machine {
	m := newMachine()
	mustApply(t, m, 1, rawEntry(EntryInit, testTime, `{"cluster_id":"c1","hash_key_0":7,"hash_key_1":9,"databases":16}`))
	mustApply(t, m, 2, rawEntry(EntryMember, testTime, `{"id":"n1","raft_addr":"a:1","resp_addr":"a:2","instance":"i","version":"v"}`))
	mustApply(t, m, 3, rawEntry(EntryTermStart, testTime, `{"term":3,"node_id":"n1"}`))
	for i := range 200 {
		mustApply(t, m, uint64(4+i), entryOf(testTime+int64(i), i%3,
			[]string{"SET", fmt.Sprintf("key:%d", i), strings.Repeat("v", i)},
			[]string{"SET", fmt.Sprintf("ttl:%d", i), "12", "PX", fmt.Sprint(1000 + i)}))
	}
	mustApply(t, m, 204, entryOf(testTime, 0, []string{"SETRANGE", "big", "100000", "x"}))
	mustApply(t, m, 205, entryOf(testTime, 1, []string{"SET", "gone", "1"}, []string{"DEL", "gone"}))
	return m
}

func TestSnapshotRoundTrip(t *testing.T) {
	m := sample(t)
	data := snapshotOf(t, m)
	r := restored(t, data)
	if m.Digest() != r.Digest() || r.Index() != m.Index() || r.Now() != m.Now() {
		t.Fatalf("restored %s at %d, want %s at %d", r.Digest(), r.Index(), m.Digest(), m.Index())
	}
	if !bytes.Equal(data, snapshotOf(t, r)) {
		t.Fatal("the restored machine writes another snapshot")
	}
	// The machines stay equal only if versions, deadlines and the CreationTable were restored.
	next := entryOf(testTime+1100, 0, []string{"INCR", "ttl:0"}, []string{"SET", "new", "1"}, []string{"APPEND", "big", "y"})
	mustApply(t, m, 300, next)
	mustApply(t, r, 300, next)
	if m.Digest() != r.Digest() {
		t.Fatal("the digests differ after the next entry")
	}
}

func TestSnapshotIsolation(t *testing.T) {
	m := sample(t)
	s := m.Snapshot()
	before := m.Digest()
	for i := range 500 {
		mustApply(t, m, uint64(400+i), entryOf(testTime, i%3, []string{"SET", fmt.Sprintf("key:%d", i), "other"},
			[]string{"APPEND", "big", "more"}, []string{"DEL", fmt.Sprintf("ttl:%d", i)}))
	}
	mustApply(t, m, 1000, entryOf(testTime, 0, []string{"FLUSHALL"}))
	if restored(t, snapshotBytes(t, s)).Digest() != before {
		t.Fatal("a snapshot taken before the changes shows them")
	}
}

func TestEveryFlippedBitIsFound(t *testing.T) {
	data := snapshotOf(t, sample(t))
	rng := rand.New(rand.NewPCG(1, 2))
	for range testenv.Size(200, 1000) {
		bad := bytes.Clone(data)
		i, bit := rng.IntN(len(bad)), rng.IntN(8)
		bad[i] ^= 1 << bit
		err := newMachine().Restore(bytes.NewReader(bad))
		if !errors.Is(err, ErrSnapshotCorrupt) && !errors.Is(err, ErrSnapshotVersion) {
			t.Fatalf("bit %d of byte %d flipped: %v", bit, i, err)
		}
	}
}

func TestTruncatedSnapshot(t *testing.T) {
	data := snapshotOf(t, sample(t))
	m := sample(t)
	before := m.Digest()
	for n := 0; n < len(data); n += 1 + n/50 {
		if err := m.Restore(bytes.NewReader(data[:n])); !errors.Is(err, ErrSnapshotCorrupt) {
			t.Fatalf("cut at %d: %v", n, err)
		}
	}
	if m.Digest() != before {
		t.Fatal("a failed restore changed the state")
	}
	if err := m.Restore(bytes.NewReader(append(data, 0))); !errors.Is(err, ErrSnapshotCorrupt) {
		t.Fatalf("a byte after the end: %v", err)
	}
}

func FuzzRestore(f *testing.F) {
	f.Add(snapshotOf(f, sample(f)))
	f.Add(snapshotOf(f, newMachine()))
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := newMachine().Restore(bytes.NewReader(data)); err != nil && !errors.Is(err, ErrSnapshotCorrupt) && !errors.Is(err, ErrSnapshotVersion) {
			t.Fatal(err)
		}
	})
}

// FuzzRestoreSummed gets past the checksum by embedding the fuzzer's bytes in an empty snapshot and recomputing it.
func FuzzRestoreSummed(f *testing.F) {
	empty := snapshotOf(f, newMachine())
	empty = empty[:len(empty)-9] // strip the EOF marker and checksum
	for _, m := range []*machine{sample(f), sampleOfEveryType(f)} {
		whole := snapshotOf(f, m)
		f.Add(whole[bytes.Index(whole, []byte(fieldCreated))-2 : len(whole)-9])
	}
	f.Add([]byte("\xfe\x00\xfb\x01\x00\xfa\x0credoubt-keys\x02\x00\x02\x00\x01a\x01b"))
	f.Fuzz(func(t *testing.T, data []byte) {
		defer watchdog()()
		m := newMachine()
		err := m.Restore(bytes.NewReader(rdbtest.Sum(append(append(bytes.Clone(empty), data...), 0xFF))))
		if err != nil {
			if !errors.Is(err, ErrSnapshotCorrupt) && !errors.Is(err, ErrSnapshotVersion) {
				t.Fatal(err)
			}
			return
		}
		// Any accepted state must survive another round trip.
		again := newMachine()
		if err := again.Restore(bytes.NewReader(snapshotOf(t, m))); err != nil || again.Digest() != m.Digest() {
			t.Fatalf("what was restored does not come back the same: %v", err)
		}
	})
}

func FuzzUnits(f *testing.F) {
	p := command.NewProposal(nil)
	p.AddCall(3, [][]byte{[]byte("SET"), []byte("k"), nil})
	p.AddTxn([]command.Watch{{DB: 1, Key: []byte("k"), Version: 1 << 60, CreatedSeq: 3}}, []command.Call{{Args: words("GET", "n")}, {}})
	f.Add(p.Body)
	f.Fuzz(func(t *testing.T, body []byte) {
		var r command.UnitReader
		r.Reset(body)
		q := command.NewProposal(nil)
		for u := r.Next(); u != nil; u = r.Next() {
			if u.Txn {
				q.AddTxn(u.Watches, u.Calls)
			} else {
				q.AddCall(u.Calls[0].DB, u.Calls[0].Args)
			}
		}
		if r.Err() != nil {
			return
		}
		// The decoded state survives another round trip.
		var again command.UnitReader
		again.Reset(q.Body)
		n := 0
		for again.Next() != nil {
			n++
		}
		if again.Err() != nil || n != q.Units {
			t.Fatalf("%d of %d units: %v", n, q.Units, again.Err())
		}
	})
}

// withKeys returns a machine with n string keys, where n is a multiple of 100.
func withKeys(t testing.TB, n int) *machine {
	m := newMachine()
	for i := 0; i < n; i += 100 {
		calls := make([][]string, 100)
		for j := range calls {
			calls[j] = []string{"SET", fmt.Sprintf("key:%012d", i+j), "some value of thirty-two bytes.."}
		}
		applyNext(t, m, entryOf(testTime, 0, calls...))
	}
	return m
}

// Entries are applied while a snapshot is being written, and do not show in it. The pipe keeps the snapshot from
// finishing first, so the test would hang if writing it held the lock.
//
//test:race
func TestSnapshotDoesNotBlockWrites(t *testing.T) {
	keys := testenv.Size(20_000, 200_000)
	m := withKeys(t, keys)
	want, s := snapshotOf(t, m), m.Snapshot()
	r, w := io.Pipe()
	go func() {
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	var got bytes.Buffer
	for n := 0; ; n++ {
		_, err := io.CopyN(&got, r, 1024)
		if errors.Is(err, io.EOF) {
			break
		}
		testenv.Must(t, err)
		call(t, m, "SET", fmt.Sprintf("key:%012d", n*7919%keys), "changed")
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Error("concurrent writes changed the snapshot")
	}
}

// BenchmarkSnapshot measures how long taking a snapshot of a million keys holds the lock.
func BenchmarkSnapshot(b *testing.B) {
	m := withKeys(b, 1_000_000)
	for b.Loop() {
		m.Snapshot()
	}
}

// State that exceeds one AUX field continues in further fields.
//
//test:checkptr
func TestLongAuxFieldsRoundTrip(t *testing.T) {
	m := newMachine()
	apply := func(calls ...[]string) { applyNext(t, m, entryOf(testTime, 0, calls...)) }
	for i := range 20000 {
		field := fmt.Sprint(i)
		apply([]string{"HSET", "h", field, "v"}, []string{"HPEXPIRE", "h", fmt.Sprint(1000 + i), "FIELDS", "1", field}, []string{"SET", "k" + field, "v"})
	}
	for i := range 20 {
		apply([]string{"SCRIPT", "LOAD", fmt.Sprintf("return '%d%s'", i, strings.Repeat("x", 10000))})
		apply([]string{"BLPOP", "nobody", strings.Repeat("k", 5000+i), "0"})
	}
	data := snapshotOf(t, m)
	for _, name := range []string{snapfile.FieldValue, fieldCreated, fieldScripts, snapfile.FieldBlocked} {
		if n := bytes.Count(data, []byte(name)); n < 2 {
			t.Errorf("%s is there %d times: this test shows nothing", name, n)
		}
	}
	r := restored(t, data)
	if r.Digest() != m.Digest() || r.BlockedCount() != 20 {
		t.Error("it comes back as something else")
	}
}

// sampleOfEveryType is a machine with keys of every type in every form, scripts, functions and calls that wait.
func sampleOfEveryType(t testing.TB) *machine {
	m := newMachine()
	apply := func(data []byte) { applyNext(t, m, data) }
	apply(rawEntry(EntryInit, testTime, `{"cluster_id":"old","hash_key_0":3,"hash_key_1":4,"databases":16}`))
	apply(rawEntry(EntryMember, testTime, `{"id":"n1","raft_addr":"a:1","resp_addr":"a:2","instance":"i","version":"v"}`))
	apply(rawEntry(EntryForget, testTime, "n1"))
	apply(rawEntry(EntryTermStart, testTime, `{"term":3,"node_id":"n1"}`))
	apply(entryOf(testTime, 0, []string{"SET", "int", "12"}, []string{"SET", "embstr", "text", "PX", "100000"},
		[]string{"APPEND", "raw", "12"}, []string{"SETRANGE", "holes", "400000", "x"}, []string{"SET", "long", strings.Repeat("ab", 30000)},
		[]string{"INCRBYFLOAT", "float", "3.0"}, []string{"SET", "gone", "x"}, []string{"DEL", "gone"}))
	many := [][]string{
		{"SADD", "ints", "5", "-7", "9000000000"}, {"SADD", "small", "b", "a", "1"}, {"SADD", "shrunk", strings.Repeat("x", 100), "b", "a"},
		{"SREM", "shrunk", strings.Repeat("x", 100)}, {"RPUSH", "list", "a", "1", "", strings.Repeat("y", 9000)},
		{"HSET", "hash", "b", "1", "a", "2"}, {"HSET", "expiring", "a", "1", "b", "2", "c", "3"}, {"HPEXPIRE", "expiring", "50000", "FIELDS", "1", "b"},
		{"HSET", "cleared", "a", "1"}, {"HPEXPIRE", "cleared", "50000", "FIELDS", "1", "a"}, {"HPERSIST", "cleared", "FIELDS", "1", "a"},
		{"ZADD", "zset", "1.5", "a", "-inf", "b", "3", "c", "1e17", "d"}, {"ZADD", "zbig", "-0", strings.Repeat("z", 100), "2", "m"},
		{"XADD", "stream", "5-1", "a", "1", "b", "2"}, {"XADD", "stream", "5-2", "a", "3", "b", "4"}, {"XADD", "stream", "6-0", "c", "x"},
		{"XDEL", "stream", "5-2"}, {"XGROUP", "CREATE", "stream", "g", "0"}, {"XGROUP", "CREATE", "stream", "h", "$", "ENTRIESREAD", "2"},
		{"XREADGROUP", "GROUP", "g", "alice", "COUNT", "1", "STREAMS", "stream", ">"}, {"XREADGROUP", "GROUP", "g", "bob", "STREAMS", "stream", ">"},
		{"XGROUP", "CREATE", "empty", "g", "$", "MKSTREAM"}, {"XADD", "trimmed", "1-1", "f", "v"}, {"XADD", "trimmed", "1-2", "f", "v"}, {"XDEL", "trimmed", "1-2"},
		{"SCRIPT", "LOAD", "return 1"}, {"SCRIPT", "LOAD", "return 2"},
		{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 1 end, flags={'no-writes'}, description='one'}"},
	}
	apply(entryOf(testTime+1, 7, many...))
	for i := range 300 {
		n := fmt.Sprint(i)
		apply(entryOf(testTime+int64(i), 7, []string{"HSET", "bighash", "f" + n, n}, []string{"SADD", "bigset", "m" + n}, []string{"SADD", "manyints", n},
			[]string{"ZADD", "bigzset", n, "m" + n}, []string{"RPUSH", "biglist", strings.Repeat("e", i)}, []string{"XADD", "bigstream", n + "-1", "f", n, "g", "x"}))
	}
	apply(entryOf(testTime+2, 7, []string{"HPEXPIRE", "bighash", "900000", "FIELDS", "2", "f1", "f2"}, []string{"XTRIM", "bigstream", "MAXLEN", "150"}))
	apply(entryOf(testTime+3, 7, []string{"BLPOP", "nobody", "0"}))
	apply(entryOf(testTime+3, 7, []string{"BLMOVE", "nobody", "else", "LEFT", "RIGHT", "10"}))
	return m
}
