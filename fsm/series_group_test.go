package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// groupInShards asks as a node that reads a format, and also returns the size of the shares.
func groupInShards(s *searchedShards, format int, args []string) (reply []string, bytes int) {
	shares := make([]command.SearchShare, len(s.parts))
	for i, part := range s.parts {
		viewWith(part, command.ReadOptions{Searches: &command.SearchReads{Share: &shares[i], Format: format}}, args...)
		bytes += len(shares[i].Data)
	}
	v, _ := viewWith(s.whole, command.ReadOptions{Searches: &command.SearchReads{Shares: shares}}, args...)
	return v.Flat(), bytes
}

// An entry of the former level reduces all samples at once. The values are exact in any order of summing.
func TestSeriesGroupsAreFoldedAsTheyAreRead(t *testing.T) {
	unfolded, folded, shards := foundedAt(t, release.Level060), withRoom(t, 0), newSearchedShards(t, 0)
	var payloads []string
	for i := range 5 {
		m := withRoom(t, 0, fmt.Sprint("TS.CREATE s LABELS a b g ", i%2), "TS.MADD"+numbered(600+50*i, fmt.Sprintf("s #%d %d#.5", i/3, i+1)))
		payloads = append(payloads, call(t, m, "DUMP", "s").Str)
	}
	for i := range 180 {
		key := fmt.Sprint("k", i)
		for _, m := range []*machine{unfolded, folded, shards.parts[slots.Of([]byte(key))%3]} {
			replyHas(t, call(t, m, "RESTORE", key, "0", payloads[i%5]), "OK")
		}
	}
	queries := []string{
		"TS.MRANGE - +", "TS.MREVRANGE - + COUNT 650", "TS.MRANGE - + COUNT 650 AGGREGATION max 7 EMPTY",
		"TS.MREVRANGE - + COUNT 30 AGGREGATION first 25",
	}
	reducers := []string{"std.s", "range", "avg", "sum", "min", "max", "count"}
	for i := range testenv.Size(len(queries), len(queries)*len(reducers)) {
		args := strings.Fields(queries[i%len(queries)] + " WITHLABELS FILTER a=b GROUPBY g REDUCE " + reducers[i%len(reducers)])
		want := call(t, unfolded, args...).Flat()
		ofCells, fewer := groupInShards(shards, seriesinfo.ShareFormatCells, args)
		ofSamples, more := groupInShards(shards, command.SearchFormatPaged, args)
		for j, got := range [][]string{call(t, folded, args...).Flat(), ofCells, ofSamples} {
			if len(want) < 100 || !slices.Equal(got, want) {
				t.Errorf("%s: reply %d differs: %.300s", args, j, fmt.Sprint(got))
			}
		}
		if i == 0 && fewer > more/2 {
			t.Errorf("the shards send %d bytes with cells, and %d without", fewer, more)
		}
	}
}

func TestSeriesGroupsHoldLittleMoreThanTheirReply(t *testing.T) {
	m := withRoom(t, 0, "TS.CREATE s LABELS a b")
	loadSteady(t, m, "s", 1)
	for i := range 39 {
		execute(t, m, fmt.Sprint("COPY s s", i))
	}
	for query, room := range map[string]int64{
		"TS.MREVRANGE - + COUNT 1":                   64 << 10,
		"TS.MREVRANGE - + COUNT 1 AGGREGATION avg 1": 64 << 10,
		"TS.MRANGE - +":                              3 << 20, // The samples take 10 MB.
	} {
		applyNext(t, m, budgetEntry(t, m.Memory()+room))
		got := flatText(viewCall(m, strings.Fields(query+" FILTER a=b GROUPBY a REDUCE count")...))
		if !strings.HasSuffix(got, "15999 40") {
			t.Errorf("%s: %.100s", query, got)
		}
	}
}
