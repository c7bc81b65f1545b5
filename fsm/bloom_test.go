package fsm

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// bloomHeader returns the first chunk of a filter whose empty sub-filters have the same size, and 7 hashes.
func bloomHeader(layers uint32, size uint64) string {
	var b []byte
	put := func(fields ...any) {
		for _, v := range fields {
			b, _ = binary.Append(b, binary.LittleEndian, v)
		}
	}
	put(uint64(0), layers, uint32(5), uint32(2))
	for range layers {
		put(size, 8*size, uint64(0), 0.01, 9.6, uint32(7), uint64(100), uint8(0))
	}
	return string(b)
}

func hasAllItems(t *testing.T, m *machine, key string, n int) {
	t.Helper()
	got := call(t, m, strings.Fields("BF.MEXISTS "+key+numbered(n, "#"))...)
	if text := replytest.Render(got); len(got.Elems) != n || strings.Contains(text, "0") {
		t.Errorf("%s has lost items: %.100s", key, text)
	}
}

func TestBloomChangeCostsPages(t *testing.T) {
	m := withRoom(t, 0, "BF.INSERT f CAPACITY 2000000 ITEMS"+numbered(3000, "#"))
	for _, line := range []string{"BF.ADD f new", "COPY f g", "BF.ADD g other", "BF.LOADCHUNK f 5000 bytes"} {
		held := m.Snapshot()
		before, unit := snapshotBytes(t, held), command.AppendCall(nil, 0, splitWords(line))
		if n := allocatedBy(func() { replyHas(t, applyUnit(t, m, unit), "") }); n > 64<<10 {
			t.Errorf("%s allocates %d bytes", line, n)
		}
		if !bytes.Equal(snapshotBytes(t, held), before) {
			t.Errorf("%s has changed a snapshot", line)
		}
	}
	again := restored(t, snapshotOf(t, m))
	if again.Digest() != m.Digest() || again.Memory() != m.Memory() {
		t.Errorf("a restored machine differs, and has %d bytes in place of %d", again.Memory(), m.Memory())
	}
	hasAllItems(t, again, "g", 3000)
}

func TestBloomLimits(t *testing.T) {
	m := withRoom(t, 0, "BF.INSERT steep CAPACITY 20000 EXPANSION 32768 ITEMS"+numbered(19_990, "#"),
		"BF.RESERVE slow 1e-300 1 EXPANSION 1", "BF.RESERVE exact 1e-300 1 NONSCALING")
	before := dataOf(t, m)
	const tooLarge = "would exceed 1 GiB"
	for _, c := range []struct {
		args []string
		want string
	}{
		{strings.Fields("BF.RESERVE f 0.01 1073741824"), tooLarge},
		{strings.Fields("BF.RESERVE f 5e-324 1"), tooLarge},
		{strings.Fields("BF.INSERT f CAPACITY 9223372036854775807 SEED " + valkeySeed), tooLarge},
		{strings.Fields("BF.INSERT f SEED short"), "invalid seed"},
		{strings.Fields("BF.INSERT f TIGHTENING 0.9 ITEMS a"), "needs SEED"},
		{strings.Fields("BF.MADD steep" + numbered(500, "new#")), tooLarge},
		{strings.Fields("BF.MADD slow" + numbered(100, "#")), tooLarge},
		{strings.Fields("BF.MADD slow" + numbered(20_000, "#")), "too many items"},
		{strings.Fields("BF.MEXISTS exact" + strings.Repeat(" a", 540_000)), "too many items"},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(1, 1<<40)}, tooLarge},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(3, 500<<20)}, tooLarge},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(1101, 8)}, tooLarge},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(0, 8)}, "bad data"},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(1, 0)}, "bad data"},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(2, 8)[:100]}, "bad data"},
		{[]string{"BF.LOADCHUNK", "f", "1", bloomHeader(1, 8) + "x"}, "bad data"},
	} {
		if got := call(t, m, c.args...); !got.IsError() || !strings.Contains(got.Str, c.want) {
			t.Errorf("%.40q: %.100s, want %q", c.args[:4], got.Str, c.want)
		}
	}
	if dataOf(t, m) != before {
		t.Error("a refused command has changed a filter")
	}
}

func TestBloomEvents(t *testing.T) {
	testEvents(t, command.EventModule, []eventCase{
		{"BF.ADD f a", "bloom.reserve f, bloom.add f"},
		{"BF.ADD f a", ""},
		{"BF.MADD f a b c", "bloom.add f"},
		{"BF.RESERVE g 0.1 1 NONSCALING", "bloom.reserve g"},
		{"BF.INSERT g ITEMS a b", "bloom.add g"},
		{"BF.ADD g b", ""},
		{"BF.LOADCHUNK g 2 x", "bloom.loadchunk g"},
	})
}

func TestScriptPaysForBloomAndRollsItBack(t *testing.T) {
	m := withRoom(t, 0, "BF.INSERT f CAPACITY 3000000 ITEMS a", "BF.INSERT small CAPACITY 1 ITEMS a",
		"BF.RESERVE exact 1e-300 1")
	before := dataOf(t, m)
	const writes = `redis.call('BF.ADD', 'f', 'b') redis.call('BF.MADD', 'small', 1, 2, 3) `
	// Without the cost of the hashes, so few calls would be far from the limit of steps.
	got := call(t, m, "EVAL", writes+`for i = 1, 100000 do redis.call('BF.EXISTS', 'exact', i) end`, "0")
	if !got.IsError() || dataOf(t, m) != before {
		t.Errorf("%.100s; changed data: %t", got.Str, dataOf(t, m) != before)
	}
	// The pages that are kept for the rollback count, although the filter does not grow.
	applyNext(t, m, budgetEntry(t, m.Memory()+1<<20))
	got = call(t, m, "EVAL", writes+`for i = 1, 200 do redis.call('BF.ADD', 'f', i) end`, "0")
	if !strings.Contains(got.Str, "OOM") || dataOf(t, m) != before {
		t.Errorf("%.100s; changed data: %t", got.Str, dataOf(t, m) != before)
	}
}

const valkeySeed = "0123456789abcdefghijklmnopqrstuv"

var valkeyItems = []string{"", "a", "seven77", "eight888", "a longer item of 25 bytes", "x", "y"}

// valkeyPayload returns a filter of valkey-bloom with valkeyItems. The bitmaps are those that its library, the crate
// bloomfilter 3.0.1, makes of them.
func valkeyPayload() string {
	bitmap := func(head, bits string) string {
		b, _ := hex.DecodeString(head + hex.EncodeToString([]byte(valkeySeed)) + bits)
		return string(b)
	}
	w := rdb.NewPayload()
	w.Type(rdb.Module)
	w.BeginModule(rdb.NewModuleID("bloomfltr", 1))
	w.ModuleUnsigned(2)
	w.ModuleUnsigned(2)
	w.ModuleDouble(0.01)
	w.ModuleDouble(0.5)
	w.ModuleUnsigned(1)
	w.ModuleUnsigned(5)
	w.ModuleText(bitmap("01060000000000000007000000", "eb7ab10b0576"))
	w.ModuleUnsigned(10)
	w.ModuleUnsigned(2)
	w.ModuleText(bitmap("010e0000000000000008000000", "4004882092080402000121000082"))
	w.EndModule()
	return string(w.Payload())
}

func TestBloomFiltersOfValkey(t *testing.T) {
	m := withRoom(t, 0)
	replyHas(t, call(t, m, "RESTORE", "restored", "0", valkeyPayload()), "OK")
	found := call(t, m, append([]string{"BF.MEXISTS", "restored", "z"}, valkeyItems...)...)
	replyHas(t, found, "[0, 1, 1, 1, 1, 1, 1, 1]")
	// This is how Valkey replicates BF.RESERVE.
	replyHas(t, call(t, m, strings.Fields("BF.INSERT made CAPACITY 5 ERROR 0.01 TIGHTENING 0.5 SEED "+valkeySeed+
		" EXPANSION 2")...), "[]")
	call(t, m, append([]string{"BF.MADD", "made"}, valkeyItems...)...)
	if made, want := call(t, m, "DUMP", "made").Str, call(t, m, "DUMP", "restored").Str; made != want {
		t.Errorf("the commands of Valkey's stream make\n%q, want\n%q", made, want)
	}
	call(t, m, strings.Fields("BF.MADD made"+numbered(5000, "#"))...)
	hasAllItems(t, restored(t, snapshotOf(t, m)), "made", 5000)

	var sent []string
	m.OnPropagate(func(_ uint64, stream []byte) { sent = append(sent, string(stream)) })
	m.SetReplicaModules(func() bool { return true })
	call(t, m, "BF.INSERT", "new", "SEED", valkeySeed)
	call(t, m, "BF.LOADCHUNK", "new", "2", "x")
	call(t, m, "BF.ADD", "plain", "a")
	if len(sent) != 3 || sent[0]+sent[1] != "" || sent[2] == "" {
		t.Errorf("replicas get %q, want two resynchronizations and a command", sent)
	}
}

func TestBloomWaitsForItsLevel(t *testing.T) {
	old := foundedAt(t, release.LevelGuards)
	for _, payload := range []string{valkeyPayload(), call(t, withRoom(t, 0, "BF.ADD f a"), "DUMP", "f").Str} {
		replyHas(t, call(t, old, "RESTORE", "f", "0", payload), "Bad data format")
	}
	if level := Level(callOf("BF.ADD", "f", "a").Spec.Level); level != release.LevelDocuments {
		t.Errorf("BF.ADD has level %d", level)
	}
}

// largeFilters makes one of each kind, with a full sub-filter and a large one that is nearly empty.
var largeFilters = []string{
	"BF.INSERT f CAPACITY 1000 EXPANSION 2000 ITEMS" + numbered(1050, "#"),
	"BF.INSERT v CAPACITY 1000 EXPANSION 2000 SEED " + valkeySeed + " ITEMS" + numbered(1050, "#"),
}

func TestLargeBloomIsImportedInParts(t *testing.T) {
	source := withRoom(t, 0, largeFilters...)
	var file bytes.Buffer
	testenv.Must(t, source.WriteRDB(&file))
	m := importRepeating(t, file.Bytes(), 1<<20+100)
	for _, key := range []string{"f", "v"} {
		if call(t, m, "DUMP", key).Str != call(t, source, "DUMP", key).Str {
			t.Errorf("%s differs", key)
		}
	}
}

func TestLargeBloomMovesInParts(t *testing.T) {
	x := newTransfer(t)
	x.do(largeFilters...)
	x.open()
	if first := x.send(20_000); len(first) > 30_000 {
		t.Errorf("a batch of %d bytes", len(first))
	}
	x.do("BF.ADD f new", "BF.MADD v new other", "BF.ADD small a")
	x.catchUp(200_000)
	x.finish(200_000)
}

func BenchmarkBloomAdd(b *testing.B) {
	m := withRoom(b, 0, "BF.RESERVE f 0.01 100000000")
	const perEntry = 100
	calls := make([][]string, perEntry)
	b.ReportAllocs()
	for i := 0; i < b.N; i += perEntry {
		b.StopTimer()
		for j := range calls {
			calls[j] = []string{"BF.ADD", "f", strconv.Itoa(i + j)}
		}
		entry := entryOf(testTime, 0, calls...)
		b.StartTimer()
		applyNext(b, m, entry)
	}
}
