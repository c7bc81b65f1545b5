package fsm

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// ruled makes a source whose bucket from 10 on is open, and a destination in its slot.
var ruled = []string{
	"TS.CREATE s LABELS is raw", "TS.CREATE {s}d LABELS is sum", "TS.CREATERULE s {s}d AGGREGATION sum 10",
	"TS.MADD s 1 1 s 2 2 s 11 4",
}

// longRuled gives the source hundreds of chunks.
var longRuled = append(slices.Clone(ruled), "TS.ALTER s CHUNK_SIZE 128", "TS.MADD"+numbered(5000, "s #00 0.#"))

func TestTimeSeriesPage(t *testing.T) {
	m, decoration := withRoom(t, 0), regexp.MustCompile(`\d+\) |\(integer\)|\(empty array\)|"`)
	_, page, _ := strings.Cut(testenv.ReadText(t, "../docs/build/DATA_TYPES.md"), "\n## Time series\n")
	example := strings.Split(page, "```")[1]
	for step := range strings.SplitSeq(strings.TrimPrefix(example, "\n> "), "\n> ") {
		line, shown, _ := strings.Cut(step, "\n")
		got, want := call(t, m, strings.Fields(line)...).Flat(), strings.Fields(decoration.ReplaceAllString(shown, ""))
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, but the page has %q", line, got, want)
		}
	}
}

func TestTheWriteOfARuleIsSeen(t *testing.T) {
	for _, line := range []string{"TS.ADD s 20 1", "TS.ADD s 3 1", "TS.INCRBY s 1", "TS.DEL s 0 9", "RENAME s {s}2"} {
		m := withRoom(t, 0, ruled...)
		watches, changes := m.Watch(0, words("{s}d"), 0), recordEvents(m, command.EventChange)
		execute(t, m, "TS.ADD s 12 1")
		if !m.WatchesHold(watches) {
			t.Fatal("a sample in the open bucket has changed the destination")
		}
		execute(t, m, line)
		if m.WatchesHold(watches) || !strings.Contains(fmt.Sprint(*changes), "{s}d") {
			t.Errorf("%s: the watch holds: %t; invalidated: %q", line, m.WatchesHold(watches), *changes)
		}
	}
	testEvents(t, command.EventModule|command.EventGeneric, []eventCase{
		{"TS.CREATE s", "ts.create s"},
		{"TS.ADD d 0 0", "ts.add d"},
		{"TS.ADD d 0 0", ""},
		{"TS.CREATERULE s d AGGREGATION max 10", "ts.createrule:src s, ts.createrule:dest d"},
		{"TS.MADD s 1 1 s 11 1", "ts.add s, ts.add:dest d, ts.add s"},
		{"TS.DECRBY s 1 TIMESTAMP 12", "ts.decrby s"},
		{"TS.DEL s 0 5", "ts.del:dest d, ts.del s"},
		{"TS.ALTER s RETENTION 5", "ts.alter s"},
		{"TS.DELETERULE s d", "ts.deleterule:src s, ts.deleterule:dest d"},
	})
}

func TestAFeedOfTheDestinationGetsOrRefusesEveryResult(t *testing.T) {
	f, c := newFed(t, "PREFIX 1 {s}d MAXBYTES 64kb ONFULL REFUSE WHOLE 0 OLD"), newConsumer(t, "f")
	f.do(ruled...)
	f.do("XGROUP CREATE "+fedStream+" g $", "TS.ADD s 20 1")
	if records := f.read("value"); records[len(records)-1] != `{"del":[],"add":[[10,4]],"horizon":0}` {
		t.Errorf("%q", records)
	}
	for i := 3; !call(t, f.m, "TS.ADD", "s", fmt.Sprint(10*i), "1").IsError(); i++ {
		if i > 2000 {
			t.Fatal("no write is refused")
		}
	}
	for _, line := range []string{"TS.DEL s - +", "RENAME s t", "EVAL redis.pcall('TS.INCRBY','s',1) 0"} {
		f.expect(line, "FEEDFULL")
	}
	f.do("XGROUP DESTROY "+fedStream+" g", "DEL s")
	testenv.Must(t, c.check(f.m))
}

func TestSeriesAreRolledBackAndPaidFor(t *testing.T) {
	m := withRoom(t, 0, longRuled...)
	stopScriptsEarly(t)
	before := dataOf(t, m)
	// So few calls reach the limit of steps only if they are charged for their work.
	got := call(t, m, "EVAL", `redis.call('TS.INCRBY', 's', 1) redis.call('TS.DEL', 's', 0, 900)
		redis.call('TS.ALTER', 's', 'LABELS', 'is', 'new') redis.call('RENAME', '{s}d', 'e')
		for i = 1, 100 do redis.call('TS.RANGE', 's', '-', '+', 'FILTER_BY_VALUE', -2, -1) end`, "0")
	if !strings.Contains(got.Str, "nothing stays") || dataOf(t, m) != before {
		t.Errorf("%.100s; changed data: %t", replytest.Render(got), dataOf(t, m) != before)
	}
	expectText(t, m, "TS.QUERYINDEX is=(raw,sum)", "s {s}d")
}

func TestRulesSurviveEveryCopy(t *testing.T) {
	source := withRoom(t, 0, longRuled...)
	var file bytes.Buffer
	testenv.Must(t, source.WriteRDB(&file))
	copies := []*machine{
		restored(t, snapshotOf(t, source)), loadBackup(t, backupOf(t, source)), importRepeating(t, file.Bytes(), 1<<20),
	}
	for _, line := range []string{"TS.ADD s 999999 1", "TS.MRANGE - + FILTER is=(raw,sum)", "TS.INFO s DEBUG"} {
		want := flatText(call(t, source, strings.Fields(line)...))
		for i, m := range copies {
			if flatText(call(t, m, strings.Fields(line)...)) != want {
				t.Errorf("copy %d differs in %s", i, line)
			}
		}
	}
	x := newTransfer(t)
	x.do(longRuled...)
	x.open()
	x.send(2000)
	x.do("TS.INCRBY s 1", "TS.DEL s 100 2000", "RENAME {s}d {s}e", "TS.ADD s 5 1")
	x.catchUp(2000)
	x.finish(2000)
}

func TestARuleAcrossSlotsIsNotInForce(t *testing.T) {
	plain := withRoom(t, 0, append(slices.Clone(ruled), "RENAME {s}d d")...)
	plain.core.Slots = &slots.State{}
	plain.core.Slots.Owned = slots.All()
	execute(t, plain, "TS.ADD s 20 1")
	expectText(t, plain, "TS.RANGE d - +", "0 3")
	replyHas(t, call(t, plain, "TS.CREATERULE", "s", "d", "AGGREGATION", "sum", "1"), "CROSSSLOT")
	replyHas(t, call(t, plain, "EVAL", "return redis.call('TS.QUERYINDEX', 'is=raw')", "0"), "covers all shards")
}

func TestFiltersOfShardsEqualThoseOfOne(t *testing.T) {
	s, one := newSearchedShards(t, 0), withRoom(t, 0)
	for i := range 600 {
		key := fmt.Sprint("k", i%200)
		line := fmt.Sprintf("TS.ADD %s %d 0.%d LABELS all yes group %d", key, i%7, i, i%4)
		execute(t, one, line)
		execute(t, s.parts[slots.Of([]byte(key))%3], line)
	}
	for _, line := range []string{
		"TS.QUERYINDEX all=yes group=1", "TS.MGET WITHLABELS FILTER all=yes", "TS.MREVRANGE - + COUNT 2 FILTER group=(0,3)",
		"TS.MRANGE - + WITHLABELS AGGREGATION avg 2 EMPTY FILTER all=yes GROUPBY group REDUCE std.s",
	} {
		got, want := s.search(strings.Fields(line), nil).Flat(), viewCall(one, strings.Fields(line)...).Flat()
		if len(want) < 50 || !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

func TestFiltersShowOnlyReadableKeys(t *testing.T) {
	f := newFed(t, "")
	f.do(ruled...)
	f.grant("+@timeseries", "+eval", "%W~s", "%R~{s}d")
	for _, step := range [][2]string{
		{"TS.ADD s 20 1", "20"},
		{"TS.MGET FILTER is=sum", "[10, "},
		{"TS.QUERYINDEX is=(raw,sum)", `["{s}d"]`},
		{"EVAL return(redis.call('TS.QUERYINDEX','is=raw')) 0", "[]"},
		{"TS.MGET FILTER is=(raw,sum)", "NOPERM"},
		{"TS.MRANGE - + FILTER is=raw GROUPBY is REDUCE sum", "NOPERM"},
	} {
		testenv.Contains(t, f.asUser(step[0]), step[1])
	}
}

func TestReplicasGetTheTimesOfSamples(t *testing.T) {
	m, emitted := effectsOf(t)
	m.setLevel(LevelNewest)
	m.SetReplicaModules(func() bool { return true })
	execute(t, m, "TS.CREATE b")
	for _, step := range [][2]string{
		{"TS.ADD a * 1 LABELS x *", "TS.ADD a NOW 1 LABELS x *"},
		{"TS.MADD a * 1 b * 2 none 1 1", "TS.MADD b NOW 2"},
		{"TS.INCRBY c 1 LABELS x y", "TS.INCRBY c 1 TIMESTAMP NOW LABELS x y"},
	} {
		execute(t, m, step[0])
		if want := strings.Replace(step[1], "NOW", fmt.Sprint(m.core.Now), 1); *emitted != want {
			t.Errorf("%s, want %s", *emitted, want)
		}
	}
}

func TestSeriesLimits(t *testing.T) {
	m := withRoom(t, 0, manyRules()...)
	call(t, m, "TS._LOADCHUNK", "s", "0", strings.Join(steadyChunks(140, 16_000), ""))
	execute(t, m, "TS.ADD wide 0 1 LABELS a b")
	execute(t, m, "TS.ADD wide 9223372036854775807 1")
	for line, want := range map[string]string{
		"TS.RANGE wide - + AGGREGATION sum 1 EMPTY":                    "more than 4000000 buckets",
		"TS.MREVRANGE 5 9999999999 AGGREGATION twa 1 EMPTY FILTER a=b": "more than 4000000 buckets",
		"TS.REVRANGE wide - + COUNT 2 AGGREGATION sum 1 EMPTY":         "[9223372036854775806, ",
		"TS.CREATE n LABELS" + numbered(1025, "l# v"):                  "up to 1024 labels",
		"TS.CREATERULE s wide AGGREGATION sum 1":                       "up to 128 rules",
		"TS.ADD s 5 1 ON_DUPLICATE last":                               "samples again",
		"TS.DEL s 5 5":                                                 "samples again",
		"TS._LOADCHUNK wide 3 x":                                       "invalid position",
	} {
		if n := allocatedBy(func() { replyHas(t, call(t, m, strings.Fields(line)...), want) }); n > 4<<20 {
			t.Errorf("%.60s allocates %d bytes", line, n)
		}
	}
}

// manyRules gives the series s as many rules as it can have.
func manyRules() []string {
	return strings.Split("TS.CREATE s"+numbered(128, ";TS.CREATE d#;TS.CREATERULE s d# AGGREGATION sum 9999999"), ";")
}

func TestAWriteToALongSeriesCopiesLittle(t *testing.T) {
	m, chunks := withRoom(t, 0, "TS.CREATE s"), testenv.Size(100, 1000)
	replyHas(t, call(t, m, "TS._LOADCHUNK", "s", "0", steadyChunks(chunks, 10_000)[0]), "OK")
	for i, part := range steadyChunks(chunks, 10_000) {
		replyHas(t, call(t, m, "TS._LOADCHUNK", "s", fmt.Sprint(i*10_000), part), "OK")
	}
	held := m.Snapshot()
	before, unit := snapshotBytes(t, held), command.AppendCall(nil, 0, splitWords("TS.ADD s * 1"))
	if n := allocatedBy(func() { applyUnit(t, m, unit) }); n > 32<<10 {
		t.Errorf("TS.ADD allocates %d bytes", n)
	}
	expectText(t, m, "TS.DEL s 5 20004", "20000")
	expectText(t, m, "TS.RANGE s - + AGGREGATION count 9999999999999", fmt.Sprint("0 ", chunks*10_000-19_999))
	if !bytes.Equal(snapshotBytes(t, held), before) {
		t.Error("the writes have changed a snapshot")
	}
}

// steadyChunks returns the short forms of chunks that have a zero at every time from 0 on.
func steadyChunks(n, samples int) (chunks []string) {
	stream := "\x05" + strings.Repeat("\x00", samples/32*8+15) // The interval grows by 1, and then nothing changes.
	for i := range n {
		chunks = append(chunks, string(store.AppendString(store.AppendNumbers(nil, uint64(samples), uint64(i*samples), 0), stream)))
	}
	return chunks
}

func TestSeriesWaitForTheirLevel(t *testing.T) {
	old, source := foundedAt(t, release.Level050), withRoom(t, 0, ruled...)
	replyHas(t, call(t, old, "RESTORE", "s", "0", call(t, source, "DUMP", "s").Str),
		"ERR Bad data format (not supported: a value of the module type TSDB-TYPE)")
	replyHas(t, call(t, old, "EVAL", "return redis.pcall('TS.ADD', 's', 1, 1)", "0"), command.ErrScriptUnknown)
	replyHas(t, call(t, old, "XREAD", "MAXCOUNT", "1", "STREAMS", "x", "0"), command.ErrSyntax)
	unit := command.AppendCall(nil, 0, acl.SetCall("u", acl.Defaults{}, []string{"+@timeseries"}))
	replyHas(t, applyUnit(t, old, unit), "Unknown command or category")
	replyHas(t, applyUnit(t, source, unit), "OK")
}

// Whatever RESTORE accepts must work, and survive a snapshot.
func TestDamagedSeriesPayloads(t *testing.T) {
	m := withRoom(t, 0, append(slices.Clone(ruled), "TS.CREATE e", "TS.CREATERULE s e AGGREGATION twa 5", "TS.ADD s 12 0.1")...)
	w := rdb.NewPayload()
	itemOf(m, "s").Value().Dump(w, nil)
	payload, accepted := w.Payload(), 0
	body := payload[:len(payload)-10] // without version and checksum
	for i := range 2 * len(body) {
		bad := bytes.Clone(body)
		bad[i/2] ^= []byte{1, 0x20}[i%2]
		if call(t, m, "RESTORE", "s", "0", rdbtest.Seal(bad, rdb.VersionWritten), "REPLACE").IsError() {
			continue
		}
		accepted++
		again := restored(t, snapshotOf(t, m))
		for _, line := range []string{"TS.MADD s 13 1 s 40 1 s 5 1", "TS.GET e LATEST", "TS.DEL s 12 +", "TS.INFO s DEBUG"} {
			if got := execute(t, m, line); got != execute(t, again, line) || strings.Contains(got, command.ErrInternal) {
				t.Fatalf("byte %d: %s: %s %s", i/2, line, got, m.TakePanic())
			}
		}
	}
	if accepted == 0 || accepted == 2*len(body) {
		t.Errorf("%d of %d payloads were accepted", accepted, 2*len(body))
	}
}

// recordSeries has the last digits of every aggregation, and the charges.
func recordSeries(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.probeAll = true
	rec.do("TS.CREATE s CHUNK_SIZE 128 LABELS a b")
	for _, name := range bucket.Names[1:] {
		rec.do("TS.CREATE " + name + " LABELS a b")
		rec.do("TS.CREATERULE s " + name + " AGGREGATION " + name + " 70 3")
	}
	rec.do("TS.MADD", countedArgs("s 1#7 #.1e-1 s 1#3 -1.#7", 60)...)
	rec.do("TS.MADD s 2000 1.7e308 s 2001 1.7e308 s 2002 -1e308 s 3000 0")
	rec.do("TS.DEL s 1200 1300")
	rec.do("TS.MREVRANGE - + LATEST AGGREGATION twa 50 EMPTY FILTER a=b")
	rec.do("TS.MRANGE - + FILTER a=b GROUPBY a REDUCE std.s")
	rec.do("TS.INFO s DEBUG")
	rec.do("DUMP s")
	rec.do("TS.CREATE loaded")
	rec.do("TS._LOADCHUNK loaded 0", steadyChunks(1, 100)...)
}
