package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fed is a machine with a feed f, and a reader of it.
type fed struct {
	t    *testing.T
	m    *machine
	last string // the ID up to which it has read
}

const fedStream = "__feed__:f"

func newFed(t *testing.T, options string) *fed {
	f := &fed{t: t, m: newMachine(), last: "0"}
	applyNext(t, f.m, rawEntry(EntryInit, testTime, genesis(t, 2)))
	f.expect("FEED CREATE f "+options, "OK")
	return f
}

// expect runs a command whose rendered reply must contain a text.
func (f *fed) expect(line, want string) {
	f.t.Helper()
	if got := execute(f.t, f.m, line); !strings.Contains(got, want) {
		f.t.Fatalf("%.200s: got %.300s, want %s", line, got, want)
	}
}

func (f *fed) do(lines ...string) {
	f.t.Helper()
	for _, line := range lines {
		if v := call(f.t, f.m, strings.Fields(line)...); v.IsError() {
			f.t.Fatalf("%.200s: %s", line, v.Str)
		}
	}
}

func (f *fed) txn(lines ...string) respclient.Value {
	var calls []command.Call
	for _, line := range lines {
		calls = append(calls, command.Call{Args: splitWords(line)})
	}
	return applyUnit(f.t, f.m, command.AppendTxn(nil, nil, calls))
}

func (f *fed) step(now int64, step FeedStep) {
	applyNext(f.t, f.m, rawEntry(EntryFeeds, now, toJSON(f.t, step)))
}

// read returns the new records, each as the given fields.
func (f *fed) read(fields string) (records []string) {
	f.t.Helper()
	v := viewCall(f.m, "XREAD", "STREAMS", fedStream, f.last)
	if v.IsError() {
		f.t.Fatal(v.Str)
	}
	if len(v.Elems) == 0 {
		return nil
	}
	for _, entry := range v.Elems[0].Elems[1].Elems {
		f.last = entry.Elems[0].Str
		var values []string
		for pair := range slices.Chunk(entry.Elems[1].Elems, 2) {
			if slices.Contains(strings.Fields(fields), pair[0].Str) && pair[1].Str != "" {
				values = append(values, pair[1].Str)
			}
		}
		records = append(records, strings.Join(values, " "))
	}
	return records
}

func (f *fed) expectRecords(fields string, want ...string) {
	f.t.Helper()
	if got := f.read(fields); !slices.Equal(got, want) {
		f.t.Fatalf("got records\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// fill writes that many records of about 1 KiB.
func (f *fed) fill(n int) {
	f.t.Helper()
	for i := range n {
		f.do(fmt.Sprint("SET k", i, " ", strings.Repeat("v", 1000)))
	}
}

func TestFeedRecordsHaveResults(t *testing.T) {
	f := newFed(t, "PREFIX 1 k OLD")
	f.do("SET other 1", "INCR k1", "INCR k1", "RENAME k1 k2", "PEXPIRE k2 5", "HSET k3 a \"\xff", "ZADD k4 inf a 1.5 b")
	f.expectRecords("op key type value old expires cause left extra",
		`put k1 string 1 0 incr 0 {"old":"absent"}`,
		`put k1 string 2 1 0 incr 0`,
		`del k1 string 2 0 rename 1`,
		`put k2 string 2 0 rename 0 {"old":"absent"}`,
		`ttl k2 string 2 1700000000005 pexpire 0`,
		`put k3 hash {"YQ==":"Iv8="} 0 hset 0 {"base64":true,"old":"absent"}`,
		`put k4 zset {"b":1.5,"a":"inf"} 0 zadd 0 {"old":"absent"}`)

	applyNext(t, f.m, entryOf(testTime+5, 0, []string{"SET", "k2", "new"}))
	f.expectRecords("op value old cause left", "del 2 expired 1", "put new set 0")

	f.txn("SET k5 a", "DEL k5", "SET k2 x", "EVAL redis.call('APPEND','k2','y') 0")
	f.expectRecords("op key value old cause left", "put k2 xy new append 0")

	f.txn("SET k2 gone", "FLUSHALL", "SET k6 a")
	f.expectRecords("op key left", "flush 1", "put k6 0")
}

func TestFeedPatches(t *testing.T) {
	f := newFed(t, "WHOLE 0")
	f.do("RPUSH l a b a c", "HSET h a 1", "SET s hello", `JSON.SET j $ {"a":[1,2],"b/":1,"pad":"some-more-text"}`, "XADD x 1 a b", "BF.ADD b x")
	f.read("")
	f.do("LREM l 0 a", "LPUSH l x y", "HSETEX h PXAT 1800000000000 FIELDS 1 b 2", "SETRANGE s 7 !", "JSON.ARRAPPEND j $.a 3",
		`JSON.DEL j $["b/"]`, "XADD x MAXLEN 1 2 c d", "BF.ADD b y")
	f.expectRecords("op value extra",
		`patch {"splices":[[0,1,[]],[1,1,[]]]}`,
		`patch {"splices":[[0,0,["y","x"]]]}`,
		`patch {"set":{"b":"2"},"del":[]} {"expires":{"b":1800000000000}}`,
		`patch {"length":8,"ranges":[[7,"!"]]}`,
		`patch [{"op":"add","path":"/a/2","value":3}]`,
		`patch [{"op":"remove","path":"/b~1"}]`,
		`patch {"add":[["2-0",["c","d"]]],"del":[],"first":"2-0"}`,
		`patch {"add":["y"]}`)
}

func TestFeedLeavesLargeValuesToGet(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	f.do("SET k " + strings.Repeat("v", 20_000))
	f.expectRecords("op key value", "stale k")
	got := viewCall(f.m, "FEED", "GET", "f", "k")
	if got.Elems[0].Str != f.last || len(got.Elems[1].Elems[9].Str) != 20_000 {
		t.Fatalf("FEED GET: %.300s", replytest.Render(got))
	}
}

// From every ID that the feed has ever had, a reader gets the record that followed it or an error.
func TestFeedReaderGetsTheNextRecordOrAGap(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb MAXAGE 1")
	var ids []string
	for i := range 300 {
		now := testTime + int64(i*i/20)
		applyNext(t, f.m, entryOf(now, 0, []string{"SET", "k", strings.Repeat("v", i*37%1500)}))
		f.read("")
		ids = append(ids, f.last)
		if i%7 == 0 {
			f.step(now, FeedStep{})
		}
		kept := int(viewCall(f.m, "XLEN", fedStream).Int)
		for j := max(i-kept-3, 0); j < i; j++ {
			v := viewCall(f.m, "XREAD", "COUNT", "1", "STREAMS", fedStream, ids[j])
			if dropped := j < i-kept; dropped != strings.HasPrefix(v.Str, "FEEDGAP") ||
				!dropped && v.Elems[0].Elems[1].Elems[0].Elems[0].Str != ids[j+1] {
				t.Fatalf("want the next record or a gap after record %d of %d, with %d kept: %.200s", j, i, kept, replytest.Render(v))
			}
		}
	}
	f.step(testTime+1e6, FeedStep{})
	f.expect("XLEN "+fedStream, "0")
	f.expectRecords("op") // A quiet feed keeps the position valid.
	f.expect("XRANGE "+fedStream+" "+f.last+" +", "FEEDGAP")
}

func TestFeedGroupKeepsItsGapUntilPositioned(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	f.do("XGROUP CREATE "+fedStream+" g 0 MKSTREAM", "SET k v", "XREADGROUP GROUP g c STREAMS "+fedStream+" >")
	for range 100 { // Only the first record stays unacknowledged.
		f.fill(1)
		call(t, f.m, "XREADGROUP", "GROUP", "g", "c", "NOACK", "STREAMS", fedStream, ">")
	}
	f.expect("XREADGROUP GROUP g c STREAMS "+fedStream+" 0", "FEEDGAP")
	f.expect("XAUTOCLAIM "+fedStream+" g c 0 0", "FEEDGAP")
	f.expect("XGROUP SETID "+fedStream+" g 5-0", "FEEDGAP")
	f.do("XGROUP SETID "+fedStream+" g 0", "XREADGROUP GROUP g c STREAMS "+fedStream+" >")
	testenv.Must(t, f.m.Reload())
}

func TestFeedUnitThatDoesNotFitIsAGap(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	f.do("SET k v")
	f.read("")
	call(t, f.m, "EVAL", "for i=1,1000 do redis.call('SET',i,i) end", "0")
	f.expect("XREAD STREAMS "+fedStream+" "+f.last, "FEEDGAP")
	f.last = "0"
	f.expectRecords("op cause", "scan-begin gap")
}

func TestFeedRefusesWritesForAGroup(t *testing.T) {
	f := newFed(t, "PREFIX 1 k MAXBYTES 64kb ONFULL REFUSE")
	f.do("XGROUP CREATE " + fedStream + " g $")
	written := 0
	for ; !call(t, f.m, "SET", "k", strings.Repeat("v", 1000)).IsError(); written++ {
		if written > 64 {
			t.Fatal("no write is refused")
		}
	}
	f.expect("DEL k", "FEEDFULL")
	if v := f.txn("SET a 1", "SET k 1"); !strings.Contains(v.Str, "EXECABORT") {
		t.Fatalf("a transaction: %s", replytest.Render(v))
	}
	f.expect("EVAL redis.call('SET','a',1);redis.pcall('SET','k',1) 0", "FEEDFULL")
	f.expect("EXISTS a", "0")
	f.do("SET a 1", "COPY k b")
	got := call(t, f.m, "XREADGROUP", "GROUP", "g", "c", "NOACK", "STREAMS", fedStream, ">")
	if n := len(got.Elems[0].Elems[1].Elems); n != written {
		t.Fatalf("%d records of %d writes", n, written)
	}
	f.do("DEL k")
}

func TestFeedScanWaitsForItsGroup(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	f.fill(200)
	f.do("XGROUP CREATE "+fedStream+" g $", "FEED SCAN f")
	var all []string
	for rounds := 0; !slices.Contains(all, "scan-end"); rounds++ {
		for f.m.FeedsDue(f.m.core.Now + 10_000) { // SCANRATE is no limit.
			f.step(f.m.core.Now+10_000, FeedStep{Keys: 10})
		}
		f.m = restored(t, snapshotOf(t, f.m))
		got := call(t, f.m, "XREADGROUP", "GROUP", "g", "c", "NOACK", "STREAMS", fedStream, ">")
		if got.IsError() || rounds > 20 {
			t.Fatalf("round %d: %.200s", rounds, got.Str)
		}
		for _, entry := range got.Elems[0].Elems[1].Elems {
			all = append(all, entry.Elems[1].Elems[1].Str+entry.Elems[1].Elems[5].Str)
		}
	}
	slices.Sort(all)
	if n := len(all); n != 202 || len(slices.Compact(all)) != n {
		t.Fatalf("%d records: %q", n, all)
	}
}

func TestFeedAfterRecovery(t *testing.T) {
	f := newFed(t, "DB 0")
	f.do("XGROUP CREATE "+fedStream+" g $", "SET k 1")
	f.read("")
	survived, survivor := f.last, snapshotOf(t, f.m)
	applyNext(t, f.m, entryOf(testTime+1e6, 0, []string{"SET", "k", "lost"}))
	f.read("")

	f.m = restored(t, survivor)
	applyNext(t, f.m, rawEntry(EntryRecover, testTime+10, toJSON(t, Recovery{ClusterID: "test.1"})))
	f.expect("XREAD STREAMS "+fedStream+" "+f.last, "FEEDGAP")
	f.expect("XREADGROUP GROUP g c STREAMS "+fedStream+" >", "FEEDGAP")
	f.last = survived
	f.step(testTime+10, FeedStep{Keys: 10})
	f.expectRecords("op value cause", "flush {} recovery", "scan-begin {} recovery", "put 1 scan", "scan-end {} recovery")
	f.do("XGROUP SETID "+fedStream+" g 0", "XREADGROUP GROUP g c STREAMS "+fedStream+" >")

	f.m = restored(t, survivor) // The operator recovers from the same state again.
	applyNext(t, f.m, rawEntry(EntryRecover, testTime+5000, toJSON(t, Recovery{ClusterID: "test.1"})))
	f.expect("XREAD STREAMS "+fedStream+" "+f.last, "FEEDGAP")
}

func TestFeedStreamIsNoKey(t *testing.T) {
	f := newFed(t, "")
	f.do("SET k v")
	f.read("")
	for line, want := range map[string]string{
		"XADD __feed__:f * op put":              "can only be read",
		"DEL __feed__:f":                        "can only be read",
		"XREAD STREAMS __feed__:f k 0 0":        "both feeds and ordinary keys",
		"XGROUP CREATE __feed__:x g $ MKSTREAM": "NOFEED",
		"TYPE __feed__:f":                       "stream",
		"DBSIZE":                                "1",
		"FEED CREATE f":                         "BUSYFEED",
		"FEED CREATE a:b":                       "name",
		"FEED CREATE g MAXBYTES 1":              "from 64kb",
		"FEED CREATE g PREFIX order:":           "needs a count",
		"FEED ALTER f DB 1":                     "cannot change",
	} {
		f.expect(line, want)
	}
	f.do("XADD __feed__:own 1 a b", "XLEN __feed__:own")
	f.expect("FEED CREATE own", "has a key")
	if reserved := f.m.Memory() - MemoryBase; reserved < 64<<20 {
		t.Errorf("%d bytes are reserved", reserved)
	}
	f.do("FEED DROP f", "FEED CREATE f")
	f.expect("XREAD STREAMS "+fedStream+" 1699999999999-0", "FEEDGAP")
}

func TestFeedWakesBlockedReaders(t *testing.T) {
	f := newFed(t, "")
	clients := &fuzzClients{blocked: map[uint64]*replytest.Recorder{}}
	f.m.SetBlockedClients(clients)
	f.do("XGROUP CREATE " + fedStream + " g $")
	for _, c := range []struct{ wakes, want string }{{"SET k v", "put"}, {"FEED DROP f", "NOFEED"}} {
		read, rec := callOf("XREAD", "BLOCK", "0", "STREAMS", fedStream, "$"), &replytest.Recorder{}
		answered, _, _ := f.m.ViewBlocking(&read, command.ReadOptions{}, rec)
		groupRec := &replytest.Recorder{}
		target := Target{Units: 1, Reply: groupRec, OnBlocked: func(id uint64) { clients.blocked[id] = groupRec }}
		entry := entryOf(testTime, 1, []string{"XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", fedStream, ">"})
		testenv.Must(t, f.m.Apply(f.m.Index()+1, entry, []Target{target}))
		testenv.Must(t, f.m.Reload())
		clients.served = nil
		f.do(c.wakes)
		select {
		case <-answered:
		default:
			t.Fatalf("%s has not woken XREAD", c.wakes)
		}
		got, _ := rec.Take()
		if !strings.Contains(rendered(got)[0], c.want) || !strings.Contains(fmt.Sprint(clients.served), c.want) {
			t.Fatalf("after %s: XREAD %q, XREADGROUP %q", c.wakes, rendered(got), clients.served)
		}
	}
}
