package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// newPager returns a consumer that uses FEED READ, and starts on the keys that exist.
func newPager(t testing.TB, feed string, count int, machines ...*machine) *consumer {
	c := newConsumer(t, feed)
	c.pages = true
	c.count = count
	c.restart(machines...)
	return c
}

// readBatch is consumer.read with FEED READ. It fetches stale keys at once, so their IDs are often ahead of it.
func (c *consumer) readBatch(m *machine) (done bool, err error) {
	stream, last := c.head(m)
	v := viewCall(m, "FEED", "READ", stream, c.last[stream], "COUNT", fmt.Sprint(c.count))
	switch {
	case strings.HasPrefix(v.Str, "FEEDGAP"):
		c.restart(m)
		return false, nil
	case v.IsError():
		return false, errors.New(v.Str)
	case len(v.Elems) == 0:
		return true, nil
	}
	b, err := feedmirror.ParseBatch(v)
	err = errors.Join(err, c.ApplyBatch(stream, b))
	c.last[stream] = b.Position
	for _, key := range c.Stale() {
		if v := physical(m, key.DB)("FEED", "GET", c.feed, key.Name); !v.IsError() { // Another shard may have it.
			fetched, parseErr := feedmirror.Parse(v)
			fetched.Stream = stream
			err = errors.Join(err, parseErr, c.ApplyFetched(fetched))
		}
	}
	return b.ID() == last, err
}

// The keys take many times MAXBYTES. Writes go on, others keep starting scans, and a group holds those up.
func TestFeedReadFinishesWhateverOthersDo(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	f.fill(400)
	f.do("XGROUP CREATE " + fedStream + " dead $")
	c := newPager(t, "f", 20, f.m)
	for round := 0; !c.Complete(); round++ {
		if round == 100 {
			t.Fatal("the copy does not become complete")
		}
		f.do("FEED SCAN f", fmt.Sprint("DEL k", round), fmt.Sprint("APPEND k", 399-round, " more"), fmt.Sprint("SET new", round, " v"))
		f.step(testTime+int64(round)*1000, FeedStep{Keys: 100})
		f.m = restored(t, snapshotOf(t, f.m))
		testenv.Must(t, c.check(f.m))
		if strings.HasSuffix(c.last[fedStream], "/scan") {
			t.Fatal("the reader has had a gap")
		}
	}
	if n := len(c.Keys()); n != 400 {
		t.Errorf("the copy has %d keys", n)
	}
}

func TestFeedReadChecksItsPosition(t *testing.T) {
	f, other := newFed(t, ""), newFed(t, "")
	other.do("FEED DROP f", "FEED CREATE f")
	f.m.core.Now = other.m.core.Now
	for _, x := range []*fed{f, other} {
		applyNext(t, x.m, entryOf(testTime+10, 0, []string{"SET", "k", "v"}))
	}
	position := viewCall(f.m, "FEED", "READ", fedStream, "$").Elems[0].Str
	if at, _, _ := strings.Cut(position, "/"); at != viewCall(other.m, "FEED", "INFO", "f").Fields()["last-id"] {
		t.Fatal("the IDs alone tell the two feeds apart")
	}
	other.expect("FEED READ "+fedStream+" "+position, "FEEDGAP")
	if v := viewCall(f.m, "FEED", "READ", fedStream, position); v.IsError() || len(v.Elems) > 0 {
		t.Errorf("at the end: %s", replytest.Render(v))
	}
	for line, want := range map[string]string{
		"FEED READ f $":                                             "name of a stream",
		"FEED READ __feed__:g $":                                    "NOFEED",
		"FEED READ __feed__:f x":                                    "a position is",
		"FEED READ __feed__:f $/":                                   "a position is",
		"FEED READ __feed__:f $/a/0/0/99999/":                       "a position is",
		"FEED READ __feed__:f $ COUNT 0":                            "positive",
		"FEED READ __feed__:f $ BLOCK":                              "milliseconds",
		"FEED READ __feed__:f 5-0":                                  "FEEDGAP",
		"FEED READ __feed__:f 0":                                    "put",
		"FEED READ __feed__:f 9900000000000-0":                      "FEEDGAP",
		"EVAL return(redis.call('FEED','READ','__feed__:f','$')) 0": "not allowed from script",
	} {
		f.expect(line, want)
	}
}

func TestFeedReadBlocks(t *testing.T) {
	f := newFed(t, "")
	position := viewCall(f.m, "FEED", "READ", fedStream, "$/scan").Elems[0].Str
	read, rec := callOf("FEED", "READ", fedStream, position, "BLOCK", "0"), &replytest.Recorder{}
	answered, _, _ := f.m.ViewBlocking(&read, command.ReadOptions{}, rec)
	f.do("SET k v")
	select {
	case <-answered:
	default:
		t.Fatal("the reader has not blocked, or is not woken")
	}
	if got, _ := rec.Take(); !strings.Contains(rendered(got)[0], "put") {
		t.Errorf("got %q", rendered(got))
	}
}

func TestFeedPositionInTheFuture(t *testing.T) {
	f := newFed(t, "")
	soon, later := fmt.Sprint(testTime+59_000, "-0"), fmt.Sprint(testTime+62_000, "-0")
	f.do("XREAD STREAMS "+fedStream+" "+soon, "XRANGE "+fedStream+" "+later+" +", "XGROUP CREATE "+fedStream+" g $")
	for _, line := range []string{"XREAD STREAMS # ?", "XRANGE # (? +", "XGROUP CREATE # h ?", "XGROUP SETID # g ?"} {
		f.expect(strings.NewReplacer("#", fedStream, "?", later).Replace(line), "FEEDGAP")
	}
	f.do("XGROUP SETID " + fedStream + " g +")
	f.expect("XREADGROUP GROUP g c STREAMS "+fedStream+" >", "FEEDGAP")
}

// The follower lacks an hour of the log, and a new era in it.
func TestFeedFollowerThatIsBehindGivesNoGap(t *testing.T) {
	const hourLater = testTime + 3600_000
	f := newFed(t, "DB 0")
	follower := restored(t, snapshotOf(t, f.m))
	entries := [][]byte{
		entryOf(testTime+1, 0, []string{"SET", "k", "early"}),
		rawEntry(EntryFeeds, hourLater, toJSON(t, FeedStep{Break: true})),
	}
	for _, entry := range entries {
		applyNext(t, f.m, entry)
	}
	f.read("")
	read, rec := callOf("XREAD", "BLOCK", "0", "STREAMS", fedStream, f.last), &replytest.Recorder{}
	follower.ViewBlocking(&read, command.ReadOptions{Clock: hourLater}, rec)
	for _, entry := range append(entries, entryOf(hourLater, 0, []string{"SET", "k", "next"})) {
		applyNext(t, follower, entry)
	}
	if got, _ := rec.Take(); len(got) != 1 || !strings.Contains(rendered(got)[0], "next") {
		t.Errorf("got %q", rendered(got))
	}
}

func keysRead(v respclient.Value) (keys []string) {
	for _, stream := range v.Elems {
		for _, entry := range stream.Elems[1].Elems {
			keys = append(keys, entry.Elems[1].Fields()["key"])
		}
	}
	return keys
}

func TestFeedOrderedGroupRepeatsWhatIsNotAcknowledged(t *testing.T) {
	f := newFed(t, "ORDERED one")
	f.do("XGROUP CREATE "+fedStream+" one 0", "XGROUP CREATE "+fedStream+" many 0", "SET a 1", "SET b 1", "SET c 1")
	expect := func(group, consumer string, want ...string) respclient.Value {
		t.Helper()
		v := call(t, f.m, "XREADGROUP", "GROUP", group, consumer, "COUNT", "2", "STREAMS", fedStream, ">")
		if got := keysRead(v); !slices.Equal(got, want) {
			t.Fatalf("group %s has got %q %s, want %q", group, got, v.Str, want)
		}
		return v
	}
	expect("many", "x", "a", "b")
	expect("many", "x", "c")
	expect("one", "x", "a", "b")
	testenv.Must(t, f.m.Reload())
	first := expect("one", "x", "a", "b").Elems[0].Elems[1].Elems[0].Elems[0].Str
	f.do("XACK " + fedStream + " one " + first)
	expect("one", "successor", "b", "c")
	if g := viewCall(f.m, "XINFO", "GROUPS", fedStream).Elems[1].Fields(); g["pending"] != "2" || g["lag"] != "0" {
		t.Errorf("the group is %v", g)
	}
	f.expect("XREADGROUP GROUP one x NOACK STREAMS "+fedStream+" >", "NOACK")
	f.do("FEED ALTER f UNORDERED one ORDERED many")
	expect("one", "x")
	expect("many", "x", "a", "b")
}

func TestFeedSetIDLeavesNoHoleAfterPendingRecords(t *testing.T) {
	f := newFed(t, "MAXBYTES 64kb")
	pendingAfter := func(id string) int64 {
		f.do("XGROUP SETID " + fedStream + " g " + id)
		return viewCall(f.m, "XPENDING", fedStream, "g").Elems[0].Int
	}
	const readAll = "XREADGROUP GROUP g c STREAMS " + fedStream + " >"
	f.do("XGROUP CREATE "+fedStream+" g $", "SET a 1", readAll)
	if n := pendingAfter("$"); n != 1 {
		t.Errorf("%d are pending, although nothing was skipped", n)
	}
	f.do("DEL a")
	if n := pendingAfter("$"); n != 0 {
		t.Errorf("%d are pending from before a skipped record", n)
	}
	f.fill(40)
	f.do(readAll)
	f.fill(30)
	f.expect(readAll, "FEEDGAP")
	if n := pendingAfter("0"); n != 0 {
		t.Errorf("%d are pending from before a gap", n)
	}
}

func TestFeedScanKeepsItsRateBesideAGroup(t *testing.T) {
	f := newFed(t, "SCANRATE 8")
	f.fill(20)
	f.do("XGROUP CREATE "+fedStream+" g $", "FEED SCAN f")
	for f.m.FeedsDue(testTime) {
		f.step(testTime, FeedStep{Keys: 100})
	}
	if n := viewCall(f.m, "FEED", "INFO", "f").Fields()["scanned-keys"]; n != "4" {
		t.Errorf("%s keys were scanned in no time", n)
	}
}

func TestFeedGetsItsIdentityWithTheLevel(t *testing.T) {
	f := newFed(t, "")
	f.do("FEED DROP f")
	f.m.setLevel(release.LevelFeeds)
	f.expect("FEED CREATE f ORDERED g", "unknown option")
	f.do("FEED CREATE f", "SET old 1")
	f.expectRecords("key prev feed", "old")
	applyNext(t, f.m, rawEntry(EntryLevel, testTime, AppendLevel(nil, LevelNewest)))
	for f.m.FeedsDue(testTime) {
		f.step(testTime, FeedStep{})
	}
	identity := viewCall(f.m, "FEED", "INFO", "f").Fields()["identity"]
	f.do("SET new 1")
	f.expectRecords("key prev feed", "new "+f.last+" "+identity)
	f.expect("FEED READ "+fedStream+" 0", "old")
}

// FEED GET measures a value before it encodes it, and must agree with a put to the byte.
func TestFeedGetEqualsThePutAndNeedsNoWorkingMemory(t *testing.T) {
	f := newFed(t, "WHOLE 1mb MAXBYTES 1mb")
	for _, text := range []string{"plain", "\"\\\x00\n\t\x7fé", "\xff"} {
		for _, line := range []string{"APPEND a", "RPUSH l", "SADD s", "ZADD z 1.5", "HSET h f", "HSETEX e PX 9000 FIELDS 1 f", "XADD x * f", "BF.ADD b"} {
			words := append(strings.Fields(line), text)
			call(t, f.m, words...)
			put := viewCall(f.m, "XREVRANGE", fedStream, "+", "-", "COUNT", "1").Elems[0].Elems[1].Fields()
			got := viewCall(f.m, "FEED", "GET", "f", words[1]).Elems[1].Fields()
			if got["value"] != put["value"] || got["extra"] != put["extra"] {
				t.Errorf("%q: got %q, want %q", words, got, put)
			}
		}
	}
	call(t, f.m, slices.Concat([]string{"RPUSH", "large"}, slices.Repeat([]string{strings.Repeat("v", 1000)}, 4000))...)
	applyNext(t, f.m, rawEntry(EntryBudget, testTime, toJSON(t, Budget{Peak: f.m.Memory() + 1<<20})))
	if v := viewCall(f.m, "FEED", "GET", "f", "large"); v.IsError() {
		t.Error(v.Str)
	}
}

// The first read moves both to a copy of the state, which must have more than the keys that they name.
func TestFeedReadFindsKeysAfterALongRead(t *testing.T) {
	f := newFed(t, "PREFIX 1 k")
	f.do("RPUSH list "+strings.Repeat(strings.Repeat("e", 1000)+" ", 2000), "SET k v")
	l := new(limiter)
	got, _ := viewAll(f.m, callsOf("LRANGE list 0 -1", "FEED READ "+fedStream+" $/scan"), supervised(l))
	if b, err := feedmirror.ParseBatch(got[1]); len(l.asked) == 0 || err != nil || len(b.Records) != 1 {
		t.Errorf("after %d copies the reply is %+v, %v", len(l.asked), b, err)
	}
}
