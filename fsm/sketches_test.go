package fsm

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sketchKeys are the keys of largeSketches and smallSketches.
var sketchKeys = []string{"cf", "cms", "topk", "td"}

// largeSketches makes a value of each type that needs several parts. The digest has both centroids and a buffer.
var largeSketches = []string{
	"CF.RESERVE cf 1000 BUCKETSIZE 3 EXPANSION 1024", "CF.INSERT cf ITEMS" + numbered(2000, "#"),
	"CMS.INITBYDIM cms 100000 4", "CMS.INCRBY cms" + numbered(2000, "# #"),
	"TOPK.RESERVE topk 300 50000 3 0.9", "TOPK.INCRBY topk" + numbered(2000, "a-long-name-of-an-item-# #"),
	"TDIGEST.CREATE td COMPRESSION 1000", "TDIGEST.ADD td" + numbered(11_000, "#.5"),
}

var smallSketches = []string{
	"CF.INSERT cf CAPACITY 4 ITEMS a b c d e", "CMS.INITBYDIM cms 3 2", "CMS.INCRBY cms a 1 b 2",
	"TOPK.RESERVE topk 2 2 2 0.9", "TOPK.ADD topk a", "TDIGEST.CREATE td COMPRESSION 1", "TDIGEST.ADD td" + numbered(20, "#"),
}

var sketchWrites = []string{
	"CF.ADD cf new", "CF.DEL cf 7", "CMS.INCRBY cms new 5", "TOPK.INCRBY topk new 5000", "TDIGEST.ADD td -1",
}

func TestSketchChangeCostsPages(t *testing.T) {
	m := withRoom(t, 0, largeSketches...)
	held := m.Snapshot()
	before := snapshotBytes(t, held)
	for _, line := range slices.Concat(sketchWrites, []string{"COPY cms copy", "CMS.INCRBY copy other 1"}) {
		unit := command.AppendCall(nil, 0, splitWords(line))
		if n := allocatedBy(func() { replyHas(t, applyUnit(t, m, unit), "") }); n > 64<<10 {
			t.Errorf("%s allocates %d bytes", line, n)
		}
	}
	if !bytes.Equal(snapshotBytes(t, held), before) {
		t.Error("the writes have changed a snapshot")
	}
	replyHas(t, call(t, m, "CMS.QUERY", "cms", "other"), "[0]")
	again := restored(t, snapshotOf(t, m))
	if again.Digest() != m.Digest() || again.Memory() != m.Memory() {
		t.Errorf("a restored machine differs, and has %d bytes in place of %d", again.Memory(), m.Memory())
	}
	replyHas(t, call(t, again, "TDIGEST.INFO", "td"), replytest.Render(call(t, m, "TDIGEST.INFO", "td")))
}

func TestLargeSketchesAreImportedInParts(t *testing.T) {
	source := withRoom(t, 0, largeSketches...)
	var file bytes.Buffer
	testenv.Must(t, source.WriteRDB(&file))
	m := importRepeating(t, file.Bytes(), 1<<20+100)
	for _, key := range sketchKeys {
		if call(t, m, "DUMP", key).Str != call(t, source, "DUMP", key).Str {
			t.Errorf("%s differs", key)
		}
	}
}

func TestLargeSketchesMoveInParts(t *testing.T) {
	x := newTransfer(t)
	x.do(largeSketches...)
	x.do("TOPK.RESERVE crowded 3 2 2 0.9", "TDIGEST.CREATE empty")
	x.open()
	if first := x.send(20_000); len(first) > 100_000 {
		t.Errorf("a batch of %d bytes", len(first))
	}
	x.do(sketchWrites...)
	x.do("TOPK.ADD crowded" + numbered(200, "# 1 2")) // The target must draw the same chances.
	x.catchUp(200_000)
	x.finish(200_000)
}

func TestSketchesAreRolledBackAndPaidFor(t *testing.T) {
	m := withRoom(t, 0, slices.Concat(largeSketches, []string{"CF.INSERT tiny CAPACITY 4 ITEMS" + numbered(9, "#")})...)
	before := dataOf(t, m)
	writes := ""
	for _, line := range slices.Concat(sketchWrites, []string{
		"CF.INSERT tiny ITEMS a b c d e", "CF.COMPACT cf", "CMS.MERGE cms 2 cms cms", "TDIGEST.MERGE td 1 td", "TDIGEST.RESET td",
	}) {
		writes += "redis.call('" + strings.ReplaceAll(line, " ", "','") + "') "
	}
	// So few calls reach the limit of steps only if they are charged for their work.
	got := call(t, m, "EVAL", writes+`for i = 1, 20000 do redis.call('TOPK.INCRBY', 'topk', 'x', 100000) end`, "0")
	if !got.IsError() || dataOf(t, m) != before {
		t.Errorf("%.100s; changed data: %t", replytest.Render(got), dataOf(t, m) != before)
	}
	// The pages that are kept for the rollback count, although no value grows.
	applyNext(t, m, budgetEntry(t, m.Memory()+100<<10))
	for _, write := range []string{"'CF.ADD', 'cf', i", "'CMS.INCRBY', 'cms', i, 1", "'TOPK.ADD', 'topk', i"} {
		got = call(t, m, "EVAL", "for i = 1, 500 do redis.call("+write+") end", "0")
		if !strings.Contains(got.Str, "OOM") || dataOf(t, m) != before {
			t.Errorf("%s: %.100s; changed data: %t", write, got.Str, dataOf(t, m) != before)
		}
	}
}

func TestSketchLimits(t *testing.T) {
	m := withRoom(t, 0, "CMS.INITBYDIM deep 1 100000", "TOPK.RESERVE wide 100000", "CF.RESERVE slow 2 BUCKETSIZE 1 MAXITERATIONS 1",
		"TDIGEST.CREATE heavy", "TDIGEST.ADD heavy 1 2")
	for range 51 {
		replyHas(t, call(t, m, "TDIGEST.MERGE", "heavy", "1", "heavy"), "OK")
	}
	before := dataOf(t, m)
	for line, want := range map[string]string{
		"CF.RESERVE n 1073741824":                       "would exceed 1 GiB",
		"CMS.INITBYDIM n 134217729 1":                   "would exceed 512 MiB",
		"CMS.INITBYPROB n 1e-9 0.1":                     "would exceed 512 MiB",
		"TOPK.RESERVE n 1048577":                        "would exceed 1048576",
		"TOPK.RESERVE n 1 4294967295 4294967295 0.9":    "512 MiB",
		"TDIGEST.CREATE n COMPRESSION 100001":           "would exceed 100000",
		"TDIGEST.ADD heavy 3":                           "overflow detected",
		"TDIGEST.MERGE heavy 1 heavy":                   "overflow detected",
		"CMS.INCRBY deep" + numbered(1000, "# 1"):       "too much work",
		"CMS.QUERY deep" + numbered(1000, "#"):          "too much work",
		"TOPK.INCRBY wide" + numbered(1000, "# 100000"): "too much work",
		"TOPK.COUNT wide" + numbered(20_000, "#"):       "too much work",
	} {
		if got := call(t, m, strings.Fields(line)...); !got.IsError() || !strings.Contains(got.Str, want) {
			t.Errorf("%.40s: %.100s, want %q", line, replytest.Render(got), want)
		}
	}
	if dataOf(t, m) != before {
		t.Error("a refused command has changed a value")
	}
	// Each sub-filter takes the same item twice, and then there is no room for another.
	got := call(t, m, strings.Fields("CF.INSERT slow ITEMS"+strings.Repeat(" a", 2049))...)
	if last := got.Elems[2048].Int; last != -1 {
		t.Errorf("the item beyond the limit got %d", last)
	}
	replyHas(t, call(t, restored(t, snapshotOf(t, m)), "CF.DEBUG", "slow"), "filters:1024 ")
}

func TestSketchEvents(t *testing.T) {
	testEvents(t, command.EventModule, []eventCase{
		{"CF.ADD f a", "cuckoo.reserve f, cuckoo.add f"},
		{"CF.ADDNX f a", ""},
		{"CF.DEL f b", ""},
		{"CF.DEL f a", "cuckoo.del f"},
		{"CF.COMPACT f", "cuckoo.compact f"},
		{"CF.LOADCHUNK f 2 x", "cuckoo.loadchunk f"},
		{"CMS.INITBYDIM c 2 2", "cms.init c"},
		{"CMS.INCRBY c a 1", "cms.incrby c"},
		{"CMS.MERGE c 1 c", "cms.merge c"},
		{"TOPK.RESERVE k 2", "topk.reserve k"},
		{"TOPK.INCRBY k a 2", "topk.add k"},
		{"TDIGEST.CREATE d", "tdigest.create d"},
		{"TDIGEST.ADD d 1", "tdigest.add d"},
		{"TDIGEST.MERGE e 1 d", "tdigest.merge e"},
		{"TDIGEST.RESET d", "tdigest.reset d"},
	})
}

func TestSketchesWaitForTheirLevel(t *testing.T) {
	old, source := foundedAt(t, release.LevelDocuments), withRoom(t, 0, smallSketches...)
	for _, key := range sketchKeys {
		replyHas(t, call(t, old, "RESTORE", key, "0", call(t, source, "DUMP", key).Str), "Bad data format")
	}
	for _, rule := range []string{"+@cuckoo", "-@CMS", "(~* +@topk)", "+@tdigest"} {
		unit := command.AppendCall(nil, 0, acl.SetCall("u", acl.Defaults{}, []string{rule}))
		replyHas(t, applyUnit(t, old, unit), "upgraded")
		replyHas(t, applyUnit(t, source, unit), "OK")
	}
	for spec := range testTable().Each {
		if spec.Module == "bf" && spec.Group != "bloom" && Level(spec.Level) != release.LevelSketches {
			t.Errorf("%s has level %d", spec.Name, spec.Level)
		}
	}
}

// Whatever RESTORE accepts must work, and survive a snapshot.
func TestDamagedSketchPayloads(t *testing.T) {
	source, m := withRoom(t, 0, smallSketches...), withRoom(t, 0)
	uses := map[string]string{
		"cf":   "CF.INSERT k ITEMS f g h;CF.DEL k a;CF.COMPACT k;CF.SCANDUMP k 1",
		"cms":  "CMS.INCRBY k a 1;CMS.MERGE k 2 k k",
		"topk": "TOPK.ADD k a b c d;TOPK.LIST k;TOPK.COUNT k a",
		"td":   "TDIGEST.QUANTILE k 0.1 0.9;TDIGEST.RANK k 0.5 18.5;TDIGEST.MERGE k 1 k;TDIGEST.ADD k 1 2",
	}
	for _, key := range sketchKeys {
		payload, accepted := call(t, source, "DUMP", key).Str, 0
		body := []byte(payload[:len(payload)-10]) // without version and checksum
		for i := range 2 * len(body) {
			bad := bytes.Clone(body)
			bad[i/2] ^= []byte{1, 0x40}[i%2]
			if call(t, m, "RESTORE", "k", "0", rdbtest.Seal(bad, rdb.VersionWritten), "REPLACE").IsError() {
				continue
			}
			accepted++
			for line := range strings.SplitSeq(uses[key], ";") {
				if got := call(t, m, strings.Fields(line)...); got.Str == command.ErrInternal {
					t.Fatalf("%s, byte %d: %s: %s", key, i/2, line, m.TakePanic())
				}
			}
			call(t, m, "RENAME", "k", fmt.Sprint(key, i))
		}
		if accepted == 0 || accepted == 2*len(body) {
			t.Errorf("%s: %d of %d payloads were accepted", key, accepted, 2*len(body))
		}
	}
	if restored(t, snapshotOf(t, m)).Digest() != m.Digest() {
		t.Error("a restored machine differs")
	}
}

// The scripts compare top-k with RedisBloom only where chance plays no part.
func TestTopKFindsFrequentItemsByChance(t *testing.T) {
	m, add := withRoom(t, 0, "TOPK.RESERVE k 5 100 4 0.9"), []string{"TOPK.ADD", "k"}
	zipf, counts := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.2, 1, 100_000), map[string]int64{}
	for i := range 1000 { // Rare items take all cells first.
		add = append(add, fmt.Sprint("rare", i))
	}
	for range 20_000 {
		item := fmt.Sprint(zipf.Uint64())
		add = append(add, item)
		counts[item]++
	}
	call(t, m, add...)
	top := call(t, m, "TOPK.LIST", "k", "WITHCOUNT").Elems
	for i := range 5 {
		item, estimate := top[2*i].Str, top[2*i+1].Int
		if item != fmt.Sprint(i) || estimate > counts[item] || estimate < counts[item]*9/10 {
			t.Errorf("place %d has %s with %d, which came %d times", i, item, estimate, counts[item])
		}
	}
}

func TestDigestOfExtremeValuesStaysFinite(t *testing.T) {
	m := withRoom(t, 0, "TDIGEST.CREATE d COMPRESSION 1", "TDIGEST.ADD d"+strings.Repeat(" 1.7e308 -1.7e308 1e-320", 200))
	m = restored(t, snapshotOf(t, m))
	for _, line := range []string{"TDIGEST.QUANTILE d 0.01 0.3 0.5 0.7 0.99", "TDIGEST.CDF d -1.6e308 -1 1e308 1.69e308"} {
		before := math.Inf(-1)
		for _, e := range call(t, m, strings.Fields(line)...).Elems {
			x, err := strconv.ParseFloat(e.Text(), 64)
			if err != nil || math.IsInf(x, 0) || !(x >= before) {
				t.Errorf("%s: %s after %g", line, e.Text(), before)
			}
			before = x
		}
	}
}
