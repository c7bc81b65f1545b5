package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const readGroup = "XREADGROUP GROUP g c STREAMS " + fedStream + " >"

// A restore resets the generation, which must not make a feed change what an earlier snapshot shares.
func TestFeedRestoreLeavesSnapshotsAlone(t *testing.T) {
	for generations := range 3 {
		ff := &fedFleet{fleet: newFleet(t, nil)}
		use := func() {
			for _, line := range []string{"SET k v", readGroup, "XAUTOCLAIM " + fedStream + " g d 0 0", "XGROUP SETID " + fedStream + " h $"} {
				ff.do(line)
			}
		}
		ff.do("FEED CREATE f")
		ff.do("XGROUP CREATE " + fedStream + " g 0")
		ff.do("XGROUP CREATE " + fedStream + " h 0")
		for range generations {
			ff.holder.Snapshot()
		}
		use()
		ff.snapshot(&program{})
		written := make(chan []byte)
		go func() { // as the race detector should see it
			var b bytes.Buffer
			_, _ = ff.held.WriteTo(&b) // The comparison shows a failure.
			written <- b.Bytes()
		}()
		ff.restoreBackup()
		for range 4 {
			use()
			ff.holder.Snapshot()
		}
		if !bytes.Equal(<-written, ff.heldBytes) {
			t.Error("the snapshot changed while it was written")
		}
		ff.finish()
	}
}

func TestFeedLongReadSeesNoLaterWrite(t *testing.T) {
	f := newFed(t, "")
	f.do("RPUSH list " + strings.Repeat(strings.Repeat("e", 1000)+" ", 2000))
	before := snapshotOf(t, f.m)
	for _, line := range []string{"XRANGE " + fedStream + " - +", "XREAD STREAMS " + fedStream + " 0", "FEED GET f list"} {
		for _, write := range []string{"RPUSH list more", "FEED ALTER f MAXBYTES 64kb", "FEED DROP f"} {
			f := &fed{t: t, m: restored(t, before)}
			calls := callsOf(line, line, "FEED INFO f")
			want, _ := viewAll(f.m, calls, supervised(nil))
			l, await := writeDuringCopy(t, f.m, entryOf(testTime, 0, strings.Fields(write)))
			o := supervised(l)
			o.ShouldStop = func(int) bool { await(); return false }
			if got, ok := viewAll(f.m, calls, o); !ok || want[0].IsError() || !slices.EqualFunc(got, want, equalValues) {
				t.Errorf("%s during %s: valid %t, %s", line, write, ok, f.m.TakePanic())
			}
		}
	}
}

// The limiter bounds the memory that copies keep alive, so it must hear of the records.
func TestFeedLongReadIsChargedForItsRecords(t *testing.T) {
	f := newFed(t, "")
	f.do("MSET "+strings.Join(countedArgs("k# v", 6000), " "), "FLUSHALL")
	l := new(limiter)
	viewAll(f.m, callsOf("XRANGE "+fedStream+" - +"), supervised(l))
	if has := f.m.FeedStatus(testTime)[0].Bytes; len(l.asked) == 0 || l.asked[0].Bytes < has {
		t.Errorf("asked for %+v, with %d bytes of records", l.asked, has)
	}
}

func TestFeedIsHiddenFromReplicasAndEvents(t *testing.T) {
	f := newFed(t, "")
	f.do("SET k v")
	events := recordEvents(f.m, ^(command.EventTracking | command.EventCall))
	var propagated []byte
	f.m.OnPropagate(func(_ uint64, stream []byte) { propagated = append(propagated, stream...) })
	f.do("XGROUP CREATE "+fedStream+" g 0", readGroup, "XAUTOCLAIM "+fedStream+" g d 0 0", "XGROUP SETID "+fedStream+" g $",
		"XREADGROUP GROUP g e STREAMS "+fedStream+" 0", "XGROUP DELCONSUMER "+fedStream+" g d", "FEED ALTER f OLD", "FEED CREATE other")
	f.txn(readGroup, "EVAL redis.call('XGROUP','CREATECONSUMER',KEYS[1],'g','s') 1 "+fedStream)
	applyNext(t, f.m, entryOf(testTime, 0, strings.Fields("XREADGROUP GROUP g c BLOCK 0 STREAMS "+fedStream+" >")))
	f.do("FEED SCAN f", "FEED DROP f")
	if len(*events) > 0 || len(propagated) > 0 || f.m.BlockedCount() > 0 {
		t.Errorf("events %q, propagated %q", *events, propagated)
	}
	f.do("SET k w")
	if len(*events) == 0 || len(propagated) == 0 {
		t.Error("nothing listens")
	}
}

func TestFeedReaderNeedsAllItsKeys(t *testing.T) {
	r := newReplicas(t)
	r.applyLines(EntryCalls, "FEED CREATE f PREFIX 2 a: b:", "XGROUP CREATE "+fedStream+" g 0", "SET a:1 secret")
	for rules, allowed := range map[string]bool{
		"~*": true, "%R~a:* %R~b*": true, "": false, "~a:*": false, "~a:* %W~b:*": false, "~a:* ~b:?": false, "~a:1 ~b:*": false,
	} {
		r.applyLines(EntryCalls, "setuser u resetchannels reset on +@all ~__feed__:* "+rules)
		for _, line := range []string{
			"XRANGE # - +", "XREVRANGE # + -", "XREAD STREAMS # 0", "XINFO STREAM # FULL", "XREADGROUP GROUP g c STREAMS # 0",
			"XAUTOCLAIM # g c 0 0", "XGROUP SETID # g 0", "EVAL return(redis.call('XRANGE','#','-','+')) 0",
		} {
			line = strings.ReplaceAll(line, "#", fedStream)
			replies, calls := r.applyLines(EntryCalls, "as u "+line), callsOf(line)
			if calls[0].Spec.Is(command.ReadOnly) {
				viewed, _ := viewAll(r.m[0], calls, command.ReadOptions{User: "u"})
				replies = append(replies, rendered(viewed)...)
			}
			for _, reply := range replies {
				if strings.Contains(reply, "NOPERM") == allowed {
					t.Errorf("%s with %q: %.200s", line, rules, reply)
				}
			}
		}
	}
}

func TestFeedGapOutlivesARolledBackPositioning(t *testing.T) {
	stopScriptsEarly(t)
	f := newFed(t, "")
	f.do("XGROUP CREATE "+fedStream+" g 0", "SET k v", readGroup)
	f.step(testTime, FeedStep{Break: true})
	for _, change := range []string{"SETID " + fedStream + " g $", "DESTROY " + fedStream + " g"} {
		undone := scriptOf(callsOf("XGROUP "+change), true)
		replyHas(t, applyUnit(t, f.m, command.AppendCall(nil, 0, undone.Args)), errUndone)
		f.expect(readGroup, "FEEDGAP")
	}
}

// Log time stands still while a new leader's clock is behind.
func TestFeedCreatedAgainAtOnceHasAGap(t *testing.T) {
	f := newFed(t, "")
	for range 3 {
		f.do("SET k 1", "SET k 2")
		f.last = "0"
		f.read("")
		f.do("FEED DROP f", "SET k missed", "FEED CREATE f", "SET k 3")
		f.expect("XREAD STREAMS "+fedStream+" "+f.last, "FEEDGAP")
	}
}

func TestFeedBlockedReadersGetTheGap(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	group := &replytest.Recorder{}
	f.m.SetBlockedClients(oneClient{group})
	f.do("XGROUP CREATE " + fedStream + " g $")
	applyNext(t, f.m, entryOf(testTime, 0, strings.Fields("XREADGROUP GROUP g c BLOCK 0 STREAMS "+fedStream+" >")))
	readers := map[string]*replytest.Recorder{"$": {}, "+": {}, "0": {}}
	for id, rec := range readers {
		read := callOf("XREAD", "BLOCK", "0", "STREAMS", fedStream, id)
		f.m.ViewBlocking(&read, command.ReadOptions{}, rec)
	}
	f.do("MSET " + strings.Join(countedArgs("k# v", 300), " "))
	readers[">"] = group
	for id, rec := range readers {
		if got, _ := rec.Take(); len(got) != 1 || strings.HasPrefix(got[0].Str, "FEEDGAP") != (id != "0") {
			t.Errorf("%s gets %.200s", id, rendered(got))
		}
	}
}

func TestFeedHasNoGapForTheKeysOfAnother(t *testing.T) {
	f := newFed(t, "PREFIX 1 own MAXBYTES 64kb")
	f.do("FEED CREATE other PREFIX 1 k MAXBYTES 64kb", "MSET "+strings.Join(countedArgs("k# v", 1000), " ")+" own v")
	f.expectRecords("op key", "put own")
}

// With REFUSE a group that never reads loses nothing, whatever the sizes of the values.
func TestFeedRefusesBeforeAnyGap(t *testing.T) {
	seedsOfFeeds(t, 10, 300, func(t *testing.T, seed uint64) {
		f, rng := newFed(t, "MAXBYTES 64kb ONFULL REFUSE OLD WHOLE 9000"), rand.New(rand.NewPCG(seed, 3))
		f.fill(rng.IntN(80))
		f.do("XGROUP CREATE " + fedStream + " g $")
		for refused := false; !refused; {
			args, size := []string{"MSET"}, 1<<rng.IntN(15)
			for i := range 1 + rng.IntN(1<<rng.IntN(7)) {
				args = append(args, fmt.Sprint("k", i), strings.Repeat("v", rng.IntN(size)))
			}
			refused = call(t, f.m, args...).IsError()
		}
		f.do(readGroup)
	})
}

func TestFeedSnapshotOfManyParts(t *testing.T) {
	f := newFed(t, "MAXBYTES 4mb MAXAGE 5")
	for i := range 40 {
		size := []int{10, 900_000, 3000, 10, 70_000}[i%5]
		applyNext(t, f.m, entryOf(testTime+int64(i)*100, 0, []string{"SET", "k", strings.Repeat("v", size)}))
		f.do(fmt.Sprint("XGROUP CREATE ", fedStream, " g", i, " $"))
	}
	f.step(testTime+7550, FeedStep{})
	again := restored(t, snapshotOf(t, f.m))
	got, want := viewCall(again, "FEED", "INFO", "f"), viewCall(f.m, "FEED", "INFO", "f")
	if !equalValues(got, want) || again.Memory() != f.m.Memory() || again.Digest() != f.m.Digest() {
		t.Errorf("restored\n%s\nwant\n%s", replytest.Render(got), replytest.Render(want))
	}
}

// Damage that the checksum does not find must be refused, or leave a state that works.
func TestFeedInDamagedSnapshot(t *testing.T) {
	f := newFed(t, "PREFIX 1 k OLD MAXBYTES 64kb MAXAGE 9 ONFULL REFUSE")
	f.do("XGROUP CREATE "+fedStream+" g 0", "SET k v", "HSET k2 a b", readGroup)
	f.step(testTime, FeedStep{Break: true})
	f.do("XGROUP CREATE " + fedStream + " h $")
	applyNext(t, f.m, entryOf(testTime, 0, strings.Fields("XREADGROUP GROUP h c BLOCK 0 STREAMS "+fedStream+" >")))
	whole := snapshotOf(t, f.m)
	whole = whole[:len(whole)-8] // without the checksum
	from, rng := bytes.Index(whole, []byte(feed.Field)), rand.New(rand.NewPCG(1, 2))
	blocked := bytes.Index(whole, []byte("XREADGROUP"))
	seedsOfFeeds(t, 1, 10, func(t *testing.T, _ uint64) {
		for range 500 {
			damaged := bytes.Clone(whole)
			at := from + rng.IntN(len(whole)-from)
			damaged[at] = []byte{0, 1, 0xff, '-', '9', '0', damaged[at] + 1, damaged[at] - 1}[rng.IntN(8)]
			m := newMachine()
			if err := m.Restore(bytes.NewReader(rdbtest.Sum(damaged))); errors.Is(err, ErrSnapshotCorrupt) || errors.Is(err, ErrSnapshotVersion) {
				continue
			} else if err != nil {
				t.Fatal(err)
			}
			applyNext(t, m, rawEntry(EntryFeeds, testTime+1, toJSON(t, FeedStep{Keys: 5})))
			for _, line := range []string{"SET k w", readGroup, "FEED INFO f", "XRANGE " + fedStream + " - +", "FEED DROP f"} {
				execute(t, m, line)
				m.FeedsDue(testTime + 1e6)
			}
			applyNext(t, m, rawEntry(EntryUnblock, testTime, AppendUnblock(nil, 1, command.UnblockTimeout)))
			// A blocked call whose arguments are damaged may fail as any call can.
			if what := m.TakePanic(); what != "" && at < blocked {
				t.Fatalf("byte %d of the feed is %#x: %s", at-from, damaged[at], what)
			}
		}
	})
}

// A full feed takes what is reserved for it, and pending entries what is counted on top.
func TestFeedMemoryMatchesHeap(t *testing.T) {
	for _, c := range []struct {
		valueBytes int
		reads      bool
	}{{2100, false}, {100, true}, {40_000, false}, {1, false}}[:testenv.Size(1, 4)] {
		const maxBytes = 2 << 20
		f := newFed(t, "MAXBYTES 2mb")
		f.do("XGROUP CREATE "+fedStream+" g 0", "SET k v")
		before, value := heapBytes(), strings.Repeat("v", c.valueBytes)
		entry := entryOf(testTime, 0, slices.Repeat([][]string{{"SET", "k", value}}, 1+100_000/(c.valueBytes+60))...)
		for range 40 {
			applyNext(t, f.m, entry)
			if c.reads {
				applyNext(t, f.m, entryOf(testTime, 0, strings.Fields(readGroup)))
			}
		}
		f.do("SET k v")
		f.m.writeTx = engine.Tx{}
		took, counted := heapBytes()-before, f.m.Memory()-MemoryBase
		t.Logf("%+v: %d bytes are counted, the heap has %d", c, counted, took)
		if ratio := float64(counted) / float64(took); counted < maxBytes || ratio < 0.7 || ratio > 1.3 {
			t.Errorf("%+v: %d bytes are counted, the heap has %d", c, counted, took)
		}
		runtime.KeepAlive(f.m)
	}
}
