package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// searchedShards are machines that stand for shards. Each has a third of the documents, which are large.
type searchedShards struct {
	whole *machine
	parts [3]*machine
	// rounds and bytes are what the latest search has taken.
	rounds, bytes int
}

const paddingBytes = 2000

func newSearchedShards(t *testing.T, n int) *searchedShards {
	s := &searchedShards{whole: withRoom(t, 0, searchedIndex)}
	for i := range s.parts {
		s.parts[i] = withRoom(t, 0, searchedIndex)
	}
	s.write(t, 0, n, "first")
	s.whole.core.Slots = &slots.State{}
	s.whole.core.Slots.Owned = slots.All()
	for i, part := range s.parts {
		part.core.Slots = &slots.State{}
		part.core.Slots.Owned = s.slotsOf(i)
	}
	return s
}

func (*searchedShards) slotsOf(shard int) (owned slots.Set) {
	for slot := shard; slot < slots.Count; slot += 3 {
		owned.Add(slot)
	}
	return owned
}

// write writes the documents with the numbers from first up to end, in one entry.
func (s *searchedShards) write(t *testing.T, first, end int, mark string) {
	var all [][]string
	var parts [3][][]string
	for i := first; i < end; i++ {
		key := fmt.Sprint("d", i)
		call := []string{
			"HSET", key, "n", fmt.Sprint(i), "g", fmt.Sprint("g", i%3), "t", "all", "v", blobOf(float32(i)),
			"padding", mark + strings.Repeat("x", paddingBytes),
		}
		shard := slots.Of([]byte(key)) % 3
		all, parts[shard] = append(all, call), append(parts[shard], call)
	}
	applyNext(t, s.whole, entryOf(testTime, 0, all...))
	for i, calls := range parts {
		applyNext(t, s.parts[i], entryOf(testTime, 0, calls...))
	}
}

// search does what the server does. between runs after each round that has lacked a row.
func (s *searchedShards) search(args []string, between func()) respclient.Value {
	merging := &command.SearchReads{Shares: make([]command.SearchShare, len(s.parts))}
	for s.rounds, s.bytes = 1, 0; ; s.rounds++ {
		for i, part := range s.parts {
			sharing := &command.SearchReads{Share: &merging.Shares[i], Format: command.SearchFormatPaged, Wanted: merging.Wanted}
			if v, _ := viewWith(part, command.ReadOptions{Searches: sharing}, args...); v.IsError() {
				return v
			}
			s.bytes += len(merging.Shares[i].Data)
		}
		v, _ := viewWith(s.whole, command.ReadOptions{Searches: merging}, args...)
		if !merging.Lacking {
			return v
		}
		merging.Lacking = false
		between()
	}
}

func searchArgs(line string) []string {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "~", " ")
		if args[i] == "POINT" {
			args[i] = blobOf(20.3)
		}
	}
	return args
}

func TestShardsSendContentsForThePageAlone(t *testing.T) {
	const documents = 600
	s := newSearchedShards(t, documents)
	for _, line := range []string{
		"FT.SEARCH i * SORTBY n LIMIT 400 10",
		"FT.SEARCH i * SORTBY g DESC LIMIT 400 3 RETURN 1 padding WITHSORTKEYS",
		"FT.SEARCH i * LIMIT 595 10",
		"FT.SEARCH i *=>[KNN~500~@v~$q] PARAMS 2 q POINT SORTBY n DESC LIMIT 300 5",
		"FT.AGGREGATE i * LOAD * LIMIT 400 10",
		"FT.AGGREGATE i * LOAD 2 padding n SORTBY 2 @n DESC APPLY strlen(@padding) AS size LIMIT 400 10 FILTER @n%2",
		"FT.AGGREGATE i *=>[KNN~500~@v~$q] PARAMS 2 q POINT LOAD 1 padding SORTBY 1 @n LIMIT 300 5",
	} {
		got, want := s.search(searchArgs(line), func() {}), viewCall(s.whole, searchArgs(line)...)
		if !equalValues(got, want) || len(want.Elems) < 3 {
			t.Errorf("%s: got %.300s, want %.300s", line, replytest.Render(got), replytest.Render(want))
		}
		if s.rounds != 2 || s.bytes > documents*paddingBytes/8 {
			t.Errorf("%s takes %d rounds and %d bytes", line, s.rounds, s.bytes)
		}
	}
	s.search(searchArgs("FT.SEARCH i * SORTBY n LIMIT 20 10"), func() {})
	if s.rounds != 1 {
		t.Errorf("an early page takes %d rounds", s.rounds)
	}
}

// Between the rounds the documents of the page change, and ever more new ones push it away.
func TestPageOfShardsIsOfItsLastRound(t *testing.T) {
	for _, line := range []string{
		"FT.SEARCH i * SORTBY n LIMIT 250 5", "FT.AGGREGATE i * LOAD * SORTBY 1 @n LIMIT 250 5",
	} {
		s, least := newSearchedShards(t, 300), 0
		got := s.search(searchArgs(line), func() {
			s.write(t, 0, 300, fmt.Sprint("round", s.rounds))
			// Only the first shard gets new documents, so its rows take over the page.
			for added := 0; added < 100; least-- {
				if slots.Of(fmt.Append(nil, "d", least-1))%3 == 0 {
					s.write(t, least-1, least, "new")
					added++
				}
			}
		})
		if want := viewCall(s.whole, searchArgs(line)...); !equalValues(got, want) || s.rounds < 3 {
			t.Errorf("%s after %d rounds: got %.300s, want %.300s", line, s.rounds, replytest.Render(got), replytest.Render(want))
		}
	}
}

// A move of slots gives keys new versions, as a write does.
func TestTiesOfShardsIgnoreVersions(t *testing.T) {
	s := newSearchedShards(t, 30)
	for _, line := range []string{
		"FT.SEARCH i * NOCONTENT LIMIT 5 9", "FT.SEARCH i * NOCONTENT SORTBY g DESC LIMIT 5 9",
		"FT.AGGREGATE i * LOAD 1 n LIMIT 5 9", "FT.AGGREGATE i * LOAD 1 n SORTBY 1 @g LIMIT 5 9",
		"FT.AGGREGATE i * GROUPBY 1 @g REDUCE FIRST_VALUE 1 @n",
	} {
		s.write(t, 0, 30, "first")
		before := s.search(searchArgs(line), nil)
		s.write(t, 0, 15, "moved")
		if after := s.search(searchArgs(line), nil); !equalValues(before, after) || before.IsError() {
			t.Errorf("%s: %s, and then %s", line, replytest.Render(before), replytest.Render(after))
		}
	}
}
