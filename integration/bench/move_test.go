//go:build linux

package main

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestClusterClient(t *testing.T) {
	received := make(chan string, 10)
	target := serve(t, func(words []string) string {
		received <- words[len(words)-1]
		return ":1\r\n"
	})
	source := serve(t, func(words []string) string {
		return map[string]string{
			"moved": "-MOVED 1 " + target, "asked": "-ASK 2 " + target, "refused": "-TRYAGAIN no", "broken": "?",
		}[words[1]] + "\r\n"
	})
	r := &routes{seeds: []string{source}}
	c := r.newClient()
	defer c.close()
	var calls []*call
	for _, key := range []string{"moved", "asked", "refused", "broken"} {
		calls = append(calls, &call{words: []string{"INCR", key}})
	}
	c.do(t.Context(), calls...)
	var all tally
	for _, call := range calls {
		all.record(call)
	}
	if acked, unknown := all.acked.Load(), all.unknown.Load(); acked != 2 || unknown != 1 || len(received) != 3 {
		t.Fatalf("%d acknowledged, %d unknown, %d at the target", acked, unknown, len(received))
	}
	if got := []string{<-received, <-received, <-received}; !slices.Equal(got, []string{"moved", "ASKING", "asked"}) {
		t.Errorf("the target received %q", got)
	}
	if r.lookup(calls[0].slot()) != target || r.lookup(calls[1].slot()) != source {
		t.Error("MOVED must change the route of a slot, and ASK must not")
	}
}

func TestDatasetFindsLostAndRepeatedWrites(t *testing.T) {
	d := newDataset(1, 1, 3, 6)
	for _, tally := range []*tally{&d.keys[0], &d.fields[5]} {
		tally.acked.Store(1)
		tally.unknown.Store(1)
	}
	for _, tc := range []struct {
		key, field string
		ok         bool
	}{{"", "", false}, {d.value, "5", false}, {d.value + "+", "6", true}, {d.value + "++", "7", true}, {d.value + "+++", "8", false}} {
		if key, field := d.checkKey(0, tc.key), d.checkField(5, tc.field); (key == nil) != tc.ok || (field == nil) != tc.ok {
			t.Errorf("%+v: %v, %v", tc, key, field)
		}
	}
}

func TestShardModes(t *testing.T) {
	testenv.FullOnly(t, "TestClusterClient")
	b := testBench(t, "-mode", "move", "-nodes", "1", "-slots", "10", "-keys", "200", "-fields", "200", "-rate", "500")
	b.moves()
	for _, name := range []string{redoubt, redisReshard} {
		if b.table.row("keys and fields verified", name) == nil {
			t.Errorf("%s was not verified", name)
		}
	}
	b = testBench(t, "-mode", "shards", "-nodes", "1", "-shards", "3", "-keys", "200", "-conns", "2")
	b.shardCost()
	if len(b.table.rows) != 10 {
		t.Errorf("rows are missing:\n%s", &b.table)
	}
}
