package fsm

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sparseStrings returns strings with runs of zeros at and around chunk boundaries.
func sparseStrings() map[string]string {
	zero := func(n int) string { return strings.Repeat("\x00", n) }
	full := strings.Repeat("x", store.ChunkBytes)
	return map[string]string{
		"short zeros":         zero(store.BlobBytesMin),
		"all zeros":           zero(4 * store.ChunkBytes),
		"zeros and a bit":     zero(3*store.ChunkBytes + 1),
		"no hole":             full + full + full,
		"zeros across chunks": full[1:] + zero(store.ChunkBytes) + full + full,
		"a hole first":        zero(store.ChunkBytes) + full + full,
		"a hole last":         full + full + zero(store.ChunkBytes),
		"a short hole last":   full + full + full + zero(5),
		"holes between":       full + zero(2*store.ChunkBytes) + full + full + zero(store.ChunkBytes) + full[:7],
		"one byte at the end": zero(5*store.ChunkBytes-1) + "x",
	}
}

// Sparse strings survive a snapshot, whose bytes are the same for flat, chunked and restored strings.
func TestSparseStringsRoundTrip(t *testing.T) {
	for name, text := range sparseStrings() {
		whole, chunked := newMachine(), newMachine()
		mustApply(t, whole, 1, entryOf(testTime, 0, []string{"SET", "k", text}))
		mustApply(t, chunked, 1, entryOf(testTime, 0, []string{"SET", "k", text}))
		it := itemOf(chunked, "k")
		b := &store.Blob{}
		b.Grow(len(text))
		for at := 0; at < len(text); at += 1000 {
			b.WriteAt(at, text[at:min(at+1000, len(text))], 0)
		}
		if len(text) > store.BlobBytesMin {
			it.SetValue(store.Value{Obj: b, Enc: it.Enc})
		}
		data := snapshotOf(t, whole)
		if !bytes.Equal(data, snapshotOf(t, chunked)) {
			t.Errorf("%s: the snapshot depends on how the string is held", name)
		}
		r := restored(t, data)
		back := itemOf(r, "k")
		if back == nil || back.Value().Text() != text || back.Enc != store.EncodingRaw {
			t.Errorf("%s: it came back as something else", name)
		}
		if !bytes.Equal(data, snapshotOf(t, r)) {
			t.Errorf("%s: the restored machine writes another snapshot", name)
		}
	}
}

// A string of maximum length with one non-zero byte takes about 1% of its length on disk, and one chunk when restored.
func TestSparseStringSnapshotSize(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"SETRANGE", "k", "536870911", "x"}))
	data := snapshotOf(t, m)
	if len(data) > StringBytesMax/80 { // LZF needs 3 bytes for 264 zeros
		t.Fatalf("a snapshot of %d bytes", len(data))
	}
	r := restored(t, data)
	it := itemOf(r, "k")
	b, ok := it.Value().Obj.(*store.Blob)
	if !ok || b.Size != StringBytesMax {
		t.Fatalf("%T of %d bytes", it.Value().Obj, it.Value().Len())
	}
	filled := 0
	for _, c := range b.Chunks {
		if c.Data != nil {
			filled++
		}
	}
	if filled != 1 {
		t.Errorf("%d chunks are filled, want 1", filled)
	}
	// Both machines must stay equal after further writes.
	next := entryOf(testTime, 0, []string{"SETRANGE", "k", "5", "y"}, []string{"APPEND", "k", ""}, []string{"GETRANGE", "k", "0", "9"})
	mustApply(t, m, 2, next)
	mustApply(t, r, 2, next)
	if m.Digest() != r.Digest() {
		t.Error("the digests differ after the next entry")
	}
}

// TestRandomHoles writes parts of long strings at random, on replicas that are restored now and then.
func TestRandomHoles(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	r := newReplicas(t)
	r.fewSnapshots = true
	for range testenv.Size(100, 300) {
		off := rng.IntN(8) * store.ChunkBytes
		if rng.IntN(2) == 0 {
			off += rng.IntN(store.ChunkBytes)
		}
		part := bytes.Repeat([]byte{byte(rng.IntN(2))}, rng.IntN(2*store.ChunkBytes))
		p := command.NewProposal(nil)
		p.AddCall(0, callOf("SETRANGE", string('a'+rune(rng.IntN(3))), strconv.FormatInt(int64(off), 10), string(part)).Args)
		if rng.IntN(20) == 0 {
			p.AddCall(0, callOf("DEL", "a").Args)
		}
		r.apply(EntryCalls, p.Body, p.Units)
		if r.index%10 == 0 {
			r.agree()
		}
	}
}

// LCS rejects long strings before it copies them.
func TestLCSOfLongStringsIsRefusedAtOnce(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"SETRANGE", "k", "67108864", "x"}))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := execute(t, m, "LCS k k LEN")
	runtime.ReadMemStats(&after)
	if want := "(error) ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"; got != want {
		t.Errorf("%s", got)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 {
		t.Errorf("a refusal takes %d bytes", n)
	}
}
