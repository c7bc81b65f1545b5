package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// readGroup returns the IDs that XREADGROUP delivers, or its error.
func (f *fed) readGroup(options string) (ids []string, errText string) {
	v := call(f.t, f.m, strings.Fields("XREADGROUP GROUP "+options+" STREAMS "+fedStream+" >")...)
	if v.IsError() {
		return nil, v.Str
	}
	for _, stream := range v.Elems {
		for _, entry := range stream.Elems[1].Elems {
			ids = append(ids, entry.Elems[0].Str)
		}
	}
	return ids, ""
}

func TestFeedBoundsPendingEntries(t *testing.T) {
	const records = 3000
	f := newFed(t, "MAXBYTES 2mb GROUPBYTES 256kb ORDERED one")
	for _, group := range []string{"lazy", "other", "one"} {
		f.do("XGROUP CREATE " + fedStream + " " + group + " $")
	}
	f.do("MSET " + strings.Join(countedArgs("k# v", records), " "))
	pending, _ := f.readGroup("lazy c")
	if _, text := f.readGroup("lazy c"); len(pending) == 0 || !strings.HasPrefix(text, "FEEDPENDING") {
		t.Fatalf("after %d records: %q", len(pending), text)
	}
	f.m = restored(t, snapshotOf(t, f.m))
	if g := f.m.FeedStatus(0)[0].Groups; !g[0].Full || g[0].Gap || g[1].Full {
		t.Errorf("%+v", g)
	}
	last := viewCall(f.m, "FEED", "INFO", "f").Fields()["last-id"]
	f.expect("XCLAIM "+fedStream+" lazy c 0 "+last+" FORCE", "FEEDPENDING")
	f.expect("XNACK "+fedStream+" lazy FAIL IDS 1 "+last+" FORCE", "FEEDPENDING")
	f.do("XAUTOCLAIM "+fedStream+" lazy heir 0 0 COUNT 1", "XREADGROUP GROUP lazy c STREAMS "+fedStream+" 0")
	if ids, text := f.readGroup("lazy heir CLAIM 0 COUNT 5"); len(ids) != 5 {
		t.Errorf("CLAIM at the bound: %q", text)
	}

	first, _ := f.readGroup("one c")
	if again, text := f.readGroup("one c"); len(first) == 0 || !slices.Equal(first, again) {
		t.Errorf("an ordered group gets %d records, and then %d: %s", len(first), len(again), text)
	}

	read := 0
	for ids := pending; len(ids) > 0; ids, _ = f.readGroup("lazy c") {
		read += len(ids)
		f.do("XACK " + fedStream + " lazy " + strings.Join(ids, " "))
	}
	if read != records {
		t.Errorf("%d records have arrived", read)
	}
}

func TestFeedBoundsConsumersAndGroups(t *testing.T) {
	long := strings.Repeat("n", 2000)
	for _, line := range []string{
		"XGROUP CREATE # ? $", "XGROUP CREATECONSUMER # g ?", "XREADGROUP GROUP g ? NOACK STREAMS # >",
		"XREADGROUP GROUP g ? STREAMS # 0", "XCLAIM # g ? 0 1-1", "XAUTOCLAIM # g ? 0 0",
	} {
		f := newFed(t, "MAXBYTES 64kb")
		f.do("XGROUP CREATE " + fedStream + " g $")
		before, reply := f.m.Memory(), ""
		for i := 0; i < 200 && !strings.Contains(reply, "FEEDPENDING"); i++ {
			reply = execute(t, f.m, strings.NewReplacer("#", fedStream, "?", fmt.Sprint(long, i)).Replace(line))
		}
		if grown := f.m.Memory() - before; grown > 256<<10 || !strings.Contains(reply, "FEEDPENDING") {
			t.Errorf("%s: %d bytes more, and then %.100s", line, grown, reply)
		}
	}
}

// Whatever is written, the group that reads now and then never gets a gap, and a refused write has no effect.
func TestFeedRefusesBeforeItDrops(t *testing.T) {
	seedsOfFeeds(t, 4, 100, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 47))
		f := newFed(t, "MAXBYTES 64kb ONFULL REFUSE WHOLE 1mb"+[]string{"", " OLD"}[seed%2])
		f.do("XGROUP CREATE " + fedStream + " g $")
		some := func(form string) string { return strings.Join(countedArgs(form, 1+rng.IntN(400)), " ") }
		loop := func() string {
			return fmt.Sprintf("EVAL string.rep('x',%d):gsub('()x',function(i)redis.call('INCR','n'..i)end) 0", rng.IntN(400))
		}
		run := func(line string) respclient.Value { return call(t, f.m, strings.Fields(line)...) }
		writes := []func() respclient.Value{
			func() respclient.Value { return run("SET large " + strings.Repeat("v", rng.IntN(16_000)+1)) },
			func() respclient.Value { return run("MSET " + some("doc# "+strings.Repeat("v", 1+rng.IntN(80)))) },
			func() respclient.Value { return run("DEL " + some("doc#")) },
			func() respclient.Value { return run(loop()) },
			func() respclient.Value { return f.txn(loop(), "MSET "+some("n# 1"), loop(), "MSET "+some("n# 2")) },
			func() respclient.Value { return f.txn(slices.Repeat([]string{"SWAPDB 0 1"}, 1+rng.IntN(150))...) },
			func() respclient.Value { return run("FEED SCAN f") },
			func() respclient.Value {
				for range rng.IntN(300) {
					applyNext(t, f.m, entryOf(testTime, 0, []string{"BLPOP", "queue", "0"}))
				}
				return run("RPUSH queue " + some("job#"))
			},
		}
		refused := 0
		for round := range 80 {
			which, before := rng.IntN(len(writes)), f.m.FeedStatus(0)[0].Added
			reply := writes[which]()
			status := f.m.FeedStatus(0)[0]
			if status.Groups[0].Gap {
				t.Fatalf("round %d: write %d has cost records: %.200s", round, which, replytest.Render(reply))
			}
			if strings.Contains(reply.Str, "FEEDFULL") && which != len(writes)-1 {
				refused++
				if status.Added != before {
					t.Fatalf("round %d: write %d was refused, and has records", round, which)
				}
			}
			if rng.IntN(4) == 0 {
				f.readGroup(fmt.Sprint("g c NOACK COUNT ", rng.IntN(400)))
			}
		}
		if refused == 0 {
			t.Error("no write was refused")
		}
	})
}

func TestFeedRefusesNoMoreThanItMust(t *testing.T) {
	f := newFed(t, "PREFIX 1 k MAXBYTES 256kb ONFULL REFUSE")
	f.do("XGROUP CREATE "+fedStream+" g $", "MSET "+strings.Join(countedArgs("other# v", 2000), " "))
	if v := f.txn(slices.Repeat([]string{"INCR k"}, 2000)...); v.IsError() {
		t.Errorf("a transaction on one key: %s", v.Str)
	}
	if v := call(t, f.m, "EVAL", "for i=1,2000 do redis.call('INCR','k') end", "0"); v.IsError() {
		t.Errorf("a script on one key: %s", v.Str)
	}
	f.do("FT.CREATE index PREFIX 1 k: SCHEMA a TAG")
	for i := range 1000 {
		f.do(fmt.Sprint("HSET k:", i, " a b"))
	}
	f.expect("FEED ALTER f MAXBYTES 64kb", "FEEDFULL")
	f.readGroup("g c NOACK")
	f.do("FEED ALTER f MAXBYTES 64kb")
	f.expect("FT.DROPINDEX index DD", "FEEDFULL")
	f.do("FEED ALTER f MAXBYTES 1mb", "FT.DROPINDEX index DD")
}

func TestFeedCallsKeepSmallChangesSmall(t *testing.T) {
	f, c := newFed(t, "CALLS"), newConsumer(t, "f")
	f.do("FEED CREATE plain", "CF.RESERVE cf 200000", "CMS.INITBYDIM cms 20000 2", "TOPK.RESERVE top 2 10000 1 0.5",
		"TOPK.RESERVE crowded 200 1 1 0.9", "TDIGEST.CREATE td COMPRESSION 1000", "TDIGEST.ADD td "+strings.Join(countedArgs("#", 3000), " "))
	for i := range 200 {
		f.do(fmt.Sprint("FT.SUGADD sug word", i, strings.Repeat("x", 20), " 1"))
	}
	testenv.Must(t, c.check(f.m))
	c.seen = func(r feedmirror.Record) bool {
		if r.Op != "patch" || len(r.Value) > 300 {
			t.Errorf("%s gives a %s of %d bytes", r.Cause, r.Op, len(r.Value))
		}
		return true
	}
	lines := []string{
		"CF.ADD cf a", "CF.ADDNX cf \xff", "CF.INSERT cf ITEMS b c", "CF.INSERTNX cf ITEMS b d", "CF.DEL cf a", "CF.COMPACT cf",
		"CMS.INCRBY cms a 1", "TOPK.ADD top a b", "TOPK.INCRBY crowded a 9 b 30 c 40", "TOPK.ADD crowded d d d d d d",
		"TDIGEST.ADD td 0.1", "FT.SUGADD sug new 2 PAYLOAD p", "FT.SUGDEL sug new",
	}
	for _, line := range lines {
		f.do(line)
		testenv.Must(t, c.check(f.m))
	}
	f.txn(lines...)
	testenv.Must(t, c.check(f.m))

	c.seen = nil
	f.txn("CMS.INCRBY cms a 1", "CMS.MERGE cms 2 cms cms") // A patch could not repeat the second.
	testenv.Must(t, c.check(f.m))
	if got := replytest.Render(viewCall(f.m, "XRANGE", "__feed__:plain", "-", "+")); strings.Contains(got, "patch") {
		t.Error("a feed without CALLS has a patch")
	}
}

func TestFeedLimitsTheWorkOfAnEntry(t *testing.T) {
	f := newFed(t, "WHOLE 1mb MAXBYTES 8mb")
	f.do("SETRANGE k 1000000 v")
	lastOp := func() string {
		return viewCall(f.m, "XREVRANGE", fedStream, "+", "-", "COUNT", "1").Elems[0].Elems[1].Fields()["op"]
	}
	change := []string{"SETRANGE", "k", "0", "w"}
	batch := 1
	for f.m.FeedDirectory().MayJoinBatch(batch, callOf(change...)) {
		batch++
	}
	if batch != 16 || !f.m.FeedDirectory().MayJoinBatch(4000, callOf("XACK", fedStream, "g", "1")) {
		t.Errorf("a batch has %d changes", batch)
	}
	for _, c := range []struct {
		changes int
		op      string
	}{{70, "patch"}, {batch, "put"}} {
		applyNext(t, f.m, entryOf(testTime, 0, slices.Repeat([][]string{change}, c.changes)...))
		if got := lastOp(); got != c.op {
			t.Errorf("an entry of %d changes ends with a %s", c.changes, got)
		}
	}
}

//test:checkptr
func TestFeedRenameAllocatesLittleMoreThanItsRecord(t *testing.T) {
	const members = 50_000
	for options, perMember := range map[string]uint64{"MAXBYTES 2mb": 1, "MAXBYTES 4mb": 50} { // stale, and a put of 15 each
		f := newFed(t, options)
		f.do("SADD a " + strings.Join(countedArgs("member:#", members), " "))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.do("RENAME a b")
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > perMember*members {
			t.Errorf("%s: %d bytes", options, n)
		}
	}
}
