package feeds

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// expectText sends a command whose reply, or error, must contain a text.
func expectText(t *testing.T, c *respclient.Conn, line, want string) {
	t.Helper()
	if v := talk.MustDo(t, c, strings.Fields(line)...); !strings.Contains(fmt.Sprint(v), want) {
		t.Errorf("%s: got %v, want %s", line, v, want)
	}
}

// shardRecords returns all records of the feed f in a shard.
func shardRecords(t *testing.T, shard *testcluster.Shard) (records []feedmirror.Record) {
	t.Helper()
	for _, entry := range shard.Do("XRANGE", changefeed.StreamName("f", shard.ID), "-", "+").Elems {
		r, err := feedmirror.Parse(entry)
		if err != nil {
			t.Fatal(err)
		}
		r.Stream = shard.ID
		records = append(records, r)
	}
	return records
}

// mergeShards orders the records of all shards as docs/build/FEEDS.md tells consumers to. It reads each stream as far
// as it may, which would expose a slots-in that lets it go on too early.
func mergeShards(t *testing.T, shards []*testcluster.Shard) (merged []feedmirror.Record) {
	t.Helper()
	left, readTo := map[string][]feedmirror.Record{}, map[string]string{}
	for _, shard := range shards {
		left[shard.ID], readTo[shard.ID] = shardRecords(t, shard), "0-0"
	}
	for before := -1; before < len(merged); {
		before = len(merged)
		for _, shard := range slices.Backward(shards) {
			for len(left[shard.ID]) > 0 {
				r := left[shard.ID][0]
				if d, _ := r.Details(); r.Op == changefeed.OpSlotsIn && d.After != "" && feedmirror.CompareIDs(readTo[d.Shard], d.After) < 0 {
					break
				}
				merged, left[shard.ID], readTo[shard.ID] = append(merged, r), left[shard.ID][1:], r.ID
			}
		}
	}
	for _, stuck := range left {
		if len(stuck) > 0 {
			t.Fatalf("a consumer waits forever at %v", stuck[0])
		}
	}
	return merged
}

// countUp increments the keys n:0 to n:15 in turn, wherever they are, until stop is called.
func countUp(t *testing.T, s *testcluster.Shards) (acks *atomic.Int64, stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	acks = new(atomic.Int64)
	conns := []*respclient.Conn{talk.Dial(t, s.All[0].Leader().RespAddr), talk.Dial(t, s.All[1].Leader().RespAddr)}
	wg.Go(func() {
		for at := 0; !stopped.Load(); {
			switch v, err := conns[at].Do("INCR", fmt.Sprint("n:", acks.Load()%16)); {
			case strings.HasPrefix(v.Str, "MOVED"), strings.HasPrefix(v.Str, "TRYAGAIN"):
				at = 1 - at
			case err != nil || v.IsError():
				t.Errorf("INCR: %v %v", v, err)
				return
			default:
				acks.Add(1)
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	t.Cleanup(stop)
	return acks, stop
}

func TestFeedAcrossMoves(t *testing.T) {
	t.Parallel()
	o := testcluster.Options{Nodes: 1}
	s := testcluster.StartShards(t, 1, o)
	first := s.All[0]
	const oldKeys = 60
	fill := []string{"MSET"}
	for i := range oldKeys {
		fill = append(fill, fmt.Sprint("old:", i), "v")
	}
	first.Do(fill...)
	first.Do("FEED", "CREATE", "f", "MAXBYTES", "8mb", "SCANRATE", "1")
	second := s.Add(testcluster.Start(t, o))
	if adopted := shardRecords(t, second); len(adopted) > 0 {
		t.Errorf("the new shard begins with %v", adopted)
	}
	acks, stop := countUp(t, s)
	move := func(from, to *testcluster.Shard, set slots.Set) {
		s.Move(from, to, set)
		enough := acks.Load() + 32
		testcluster.Await(t, "each key is written again", func() bool { return acks.Load() > enough })
	}
	move(first, second, slots.Range(0, 8191))
	second.Do("FEED", "SCAN", "f") // At its rate it outlasts the moves.
	move(first, second, slots.Range(8192, 12000))
	move(second, first, slots.Range(4000, 10000))
	first.Do("FEED", "ALTER", "f", "SCANRATE", "100000")
	for _, shard := range s.All {
		shard.Await("the scan has ended", func() bool {
			return strings.Contains(fmt.Sprint(shardRecords(t, shard)), changefeed.OpScanEnd)
		})
	}
	move(first, second, slots.Range(4000, 6000)) // Both have done the same scan, so none follows.
	stop()

	counts, scanned, total, marks := map[string]int{}, map[string]bool{}, int64(0), map[string]int{}
	for _, r := range mergeShards(t, s.All) {
		switch {
		case r.Cause == "incr":
			counts[r.Key]++
			total++
			if r.Value != strconv.Itoa(counts[r.Key]) {
				t.Fatalf("%v is change %d of its key", r, counts[r.Key])
			}
		case strings.HasPrefix(r.Key, "old:"):
			scanned[r.Key] = true
		case r.Key == "":
			marks[r.Op]++
		}
	}
	const wantMarks = "map[scan-begin:2 scan-end:2 slots-in:4 slots-out:4]"
	if total != acks.Load() || len(scanned) != oldKeys || fmt.Sprint(marks) != wantMarks {
		t.Errorf("%d records of %d writes, %d of %d keys scanned, %v", total, acks.Load(), len(scanned), oldKeys, marks)
	}
}

func TestFeedClientsOnShards(t *testing.T) {
	testenv.FullOnly(t, "TestFeedsAreRoutedByTheirShard of package routing")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 2})
	first, second := s.All[0], s.All[1] // The first has the slot of {b}, the second that of {a}.
	leader, follower := talk.Dial(t, first.Leader().RespAddr), talk.Dial(t, first.Followers()[0].RespAddr)
	other := talk.Dial(t, second.Leader().RespAddr)
	stream := changefeed.StreamName("f", first.ID)
	ask := fmt.Sprint("ASK ", slots.Of([]byte(stream)), " ", first.Leader().RespAddr)

	// The second shard stands for one that a change has not reached.
	expectText(t, leader, "FEED _APPLY f 0 PREFIX 2 {a} {b} MAXBYTES 1mb", "OK")
	expectText(t, other, "FEED CREATE f", "with other options")
	expectText(t, other, "FEED CREATE f PREFIX 2 {a} {b} MAXBYTES 1mb", "OK")
	expectText(t, other, "FEED CREATE f PREFIX 2 {a} {b} MAXBYTES 1mb", "BUSYFEED")
	expectText(t, other, "CONFIG SET maxmemory 32mb", "OK")
	expectText(t, leader, "FEED CREATE large", "OOM")
	expectText(t, leader, "FEED INFO large", changefeed.CodeNoFeed)

	expectText(t, leader, "XGROUP CREATE "+stream+" g $", "OK")
	expectText(t, other, "XLEN "+stream, ask)
	first.Followers()[0].AwaitCaughtUp()
	expectText(t, follower, "XREADGROUP GROUP g c STREAMS "+stream+" >", ask)
	testenv.Must(t, follower.Send("XREAD", "BLOCK", "0", "STREAMS", stream, "0"))
	expectText(t, leader, "SET {b}1 v", "OK")
	if v, err := follower.Receive(); !strings.Contains(fmt.Sprint(v), "{b}1") {
		t.Errorf("XREAD at a follower: %v %v", v, err)
	}
	for _, line := range []string{"ASKING", "MULTI", "SET {b}2 v", "XREADGROUP GROUP g c STREAMS " + stream + " >"} {
		talk.MustDo(t, leader, strings.Fields(line)...)
	}
	expectText(t, leader, "EXEC", "{b}1")
	expectText(t, leader, "XREADGROUP GROUP g c STREAMS "+stream+" >", "{b}2")
	expectText(t, talk.Dial(t, s.Owner("__feed__:f").Leader().RespAddr), "XLEN __feed__:f", changefeed.CodeNoFeed)
	elsewhere := changefeed.StreamName("f", second.ID)
	for _, name := range []string{stream, elsewhere} {
		expectText(t, talk.Dial(t, s.Owner(name).Leader().RespAddr), "XADD "+name+" * f v", "can only be read")
	}

	for user, keys := range map[string]string{
		"whole": "~__feed__:f:* %R~{a}* %R~{b}*", "part": "~__feed__:f:* %R~{b}*", "unnamed": "%R~{a}* %R~{b}*",
	} {
		expectText(t, leader, "ACL SETUSER "+user+" on nopass +@stream +get "+keys, "OK")
		c, want := talk.Dial(t, first.Leader().RespAddr), "NOPERM"
		if user == "whole" {
			want = "{b}" + user
		}
		expectText(t, c, "AUTH "+user+" any", "OK")
		for _, read := range []string{"XREADGROUP GROUP g c BLOCK 0 STREAMS " + stream + " >", "XREAD BLOCK 0 STREAMS " + stream + " $"} {
			expectText(t, leader, "XGROUP SETID "+stream+" g $", "OK")
			testenv.Must(t, c.Send(strings.Fields(read)...))
			if user == "whole" {
				first.Await("the reader waits", func() bool { return first.Leader().Info("clients", "blocked_clients") == "1" })
				expectText(t, leader, "SET {b}whole v", "OK")
			}
			if v, err := c.Receive(); !strings.Contains(fmt.Sprint(v), want) {
				t.Errorf("%s as %s: %v %v", read, user, v, err)
			}
		}
	}

	// The stream is no key for keyspace events, but a client that caches it learns of new records.
	events, tracker := talk.Dial(t, first.Leader().RespAddr), talk.Dial(t, first.Leader().RespAddr)
	expectText(t, leader, "CONFIG SET notify-keyspace-events KA", "OK")
	talk.MustDo(t, events, "PSUBSCRIBE", "__keyspace@*")
	talk.MustDo(t, tracker, "HELLO", "3")
	expectText(t, tracker, "CLIENT TRACKING ON", "OK")
	talk.MustDo(t, tracker, "XLEN", stream)
	expectText(t, leader, "XGROUP CREATECONSUMER "+stream+" g new", "1")
	expectText(t, leader, "SET {b}3 v", "OK")
	for c, want := range map[*respclient.Conn]string{events: "__keyspace@0__:{b}3", tracker: stream} {
		if v, err := c.Receive(); !strings.Contains(fmt.Sprint(v), want) {
			t.Errorf("got %v %v, want a push with %s", v, err, want)
		}
	}

	expectText(t, other, "FEED DROP f", "OK")
	expectText(t, other, "FEED DROP f", changefeed.CodeNoFeed)
	expectText(t, talk.Dial(t, s.Owner(stream).Leader().RespAddr), "XADD "+stream+" 1-1 f v", "1-1")
	expectText(t, talk.Dial(t, s.Owner(stream).Leader().RespAddr), "XRANGE "+stream+" - +", "1-1")
}
