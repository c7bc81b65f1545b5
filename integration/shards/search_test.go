package shards

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	createBooks = "FT.CREATE books PREFIX 1 book: SCHEMA shelf TAG n NUMERIC"
	// fillBooks writes the keys book:{TAG}1 to book:{TAG}N.
	fillBooks = "for i = 1, ARGV[1] do redis.call('HSET', KEYS[1] .. i, 'shelf', 's' .. i % 3, 'n', i) end"
)

// checkSearch compares a search on a node with a scan of the leaders' keys.
func checkSearch(t *testing.T, n *testcluster.Node, leaders ...*testcluster.Node) {
	t.Helper()
	const scan = "local found = {} for _, key in ipairs(redis.call('KEYS', 'book:*')) do " +
		"local f = redis.call('HMGET', key, 'shelf', 'n') " +
		"if f[1] == 's1' and tonumber(f[2]) >= 10 then found[#found + 1] = key end end return found"
	var want []string
	for _, leader := range leaders {
		want = append(want, leader.Do("EVAL_RO", scan, "0").Strings()...)
	}
	v := n.Do("FT.SEARCH", "books", "@shelf:{s1} @n:[10 +inf]", "NOCONTENT", "LIMIT", "0", "100000")
	got := slices.Sorted(slices.Values(v.Strings()[1:]))
	slices.Sort(want)
	if !slices.Equal(got, want) || int(v.Elems[0].Int) != len(want) || len(want) == 0 {
		t.Fatalf("%s finds %d of %d keys, but a scan finds %d", n.RespAddr, len(got), v.Elems[0].Int, len(want))
	}
}

func TestSearchThroughFailoverAndRestart(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	c.Do("EVAL", fillBooks, "1", "book:", "20000")
	c.Do(strings.Fields(createBooks)...)
	c.Do("HSET", "book:new", "shelf", "s1", "n", "11")
	first := c.Leader()
	checkSearch(t, first, first) // It waits for the index.
	first.Do("SAVE")
	c.Do("DEL", "book:13")
	first.Kill9()
	c.Do("HSET", "book:16", "shelf", "s2")
	checkSearch(t, c.Leader(), c.Leader())
	first.Restart()
	first.AwaitCaughtUp()
	checkSearch(t, first, c.Leader())
	c.CheckDigests()
}

func TestSearchCoversAllShardsDuringMoves(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	const tags, each = 20, 50
	for i := range tags {
		prefix := fmt.Sprintf("book:{%d}", i)
		s.Owner(prefix).Do("EVAL", fillBooks, "1", prefix, fmt.Sprint(each))
	}
	// Only one shard has the index, as after a failure halfway. That stops moves, and repeating the command mends it.
	first.Do(strings.Fields(strings.Replace(createBooks, "FT.CREATE", "FT._CREATEIFNX", 1))...)
	awaitReplyText(t, first, "FT.SEARCH books *", "no such index")
	awaitReplyText(t, second, "CLUSTER MIGRATION IMPORT 0 0", `search index "books"`)
	second.Do(strings.Fields(createBooks)...)
	awaitReplyText(t, first, createBooks, "Index already exists")

	moved := make(chan struct{})
	var searches sync.WaitGroup
	for _, n := range []*testcluster.Node{first, second} {
		searches.Go(func() {
			for over := false; !over; {
				select {
				case <-moved:
					over = true
				default:
				}
				v, err := n.Try(strings.Fields("FT.AGGREGATE books * GROUPBY 0 REDUCE SUM 1 @n AS sum")...)
				if want := fmt.Sprint(tags * each * (each + 1) / 2); err != nil || v.Elems[1].Fields()["sum"] != want {
					t.Errorf("during a move: %v, %v; want %s", v.Elems, err, want)
					return
				}
			}
		})
	}
	// The page lies among equal hits, and so far back that its contents take a second round.
	page := func() string {
		return fmt.Sprint(first.Do(strings.Fields("FT.SEARCH books * SORTBY shelf LIMIT 500 20")...))
	}
	before := page()
	for range testenv.Size(1, 5) {
		s.Move(s.All[0], s.All[1], slots.Range(0, 6000))
		if after := page(); after != before || !strings.Contains(after, "shelf") {
			t.Errorf("a move has changed a page from %.200s to %.200s", before, after)
		}
		s.Move(s.All[1], s.All[0], slots.Range(0, 6000))
	}
	close(moved)
	searches.Wait()
	if got := first.Do("FT.INFO", "books").Fields()["num_docs"]; got != fmt.Sprint(tags*each) {
		t.Errorf("FT.INFO counts %s documents", got)
	}
	if v := second.Do("FT.SEARCH", "books", "@n:[7 7]", "LIMIT", "0", "100", "NOCONTENT"); len(v.Elems) != 1+tags {
		t.Errorf("got %v", v.Strings())
	}
	s.AwaitIdle()
	first.Do("FT.DROPINDEX", "books", "DD")
	if left := first.Do("DBSIZE").Int + second.Do("DBSIZE").Int; left != 0 {
		t.Errorf("%d keys are left", left)
	}
}

// The nearest document and the one with the word are on different shards, and the user exists on only one.
func TestHybridSearchOfShards(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first := s.All[0].Leader()
	first.Do(strings.Fields("FT.CREATE i PREFIX 1 d: SCHEMA t TEXT v VECTOR SVS-VAMANA 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")...)
	s.Owner("d:{a}").Do("HSET", "d:{a}", "t", "tea", "v", "BBBB")
	s.Owner("d:{b}").Do("HSET", "d:{b}", "t", "pot", "v", "AAAA")
	line := strings.Fields("FT.HYBRID i SEARCH tea VSIM @v AAAA COMBINE RRF 2 CONSTANT 0")
	var got []string
	for _, row := range first.Do(line...).Elems[3].Elems {
		got = append(got, row.Strings()...)
	}
	if want := "__key d:{a} __score 1.5 __key d:{b} __score 1"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
	first.Do("ACL", "SETUSER", "app", "on", "nopass", "~app:*", "+@search")
	client := first.Dial()
	_, err := client.Do("AUTH", "app", "any")
	testenv.Must(t, err)
	if v, err := client.Do(line...); !strings.HasPrefix(v.Str, "NOPERM User does not have") {
		t.Errorf("without permission: %v, %v", v, err)
	}
}

func TestCursorOverShardsExceedsAFrame(t *testing.T) {
	testenv.FullOnly(t, "TestLargeSharesTravelInPieces")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first := s.All[0].Leader()
	first.Do(strings.Fields(createBooks)...)
	const each = 30
	large := strings.Repeat("x", 1<<20)
	for i := range each {
		for _, key := range []string{fmt.Sprint("book:{a}", i), fmt.Sprint("book:{b}", i)} { // One is on each shard.
			s.Owner(key).Do("HSET", key, "n", fmt.Sprint(i), "text", large)
		}
	}
	rows := 0
	for v := first.Do(strings.Fields("FT.AGGREGATE books * LOAD * WITHCURSOR COUNT 7")...); ; {
		for _, row := range v.Elems[0].Elems[1:] {
			if row.Fields()["text"] == large {
				rows++
			}
		}
		if v.Elems[1].Int == 0 {
			break
		}
		v = first.Do("FT.CURSOR", "READ", "books", fmt.Sprint(v.Elems[1].Int))
	}
	if rows != 2*each {
		t.Errorf("the cursor has %d whole rows", rows)
	}
}

// A user without permission gets the same refusal from each command, whatever the keys hold and whichever node is asked.
// The user exists only on that node's shard.
func TestSearchOfShardsChecksPermissionsFirst(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	first.Do(strings.Fields("FT.CREATE staff PREFIX 1 hr: SCHEMA n NUMERIC")...)
	first.Do(strings.Fields("FT.CREATE own PREFIX 1 app: SCHEMA n NUMERIC")...)
	first.Do("FT.ALIASADD", "people", "staff")
	defined := fmt.Sprint(first.Do("FT._DUMP"))
	for i, n := range []*testcluster.Node{first, second} {
		user := fmt.Sprint("app", i)
		n.Do("ACL", "SETUSER", user, "on", "nopass", "~app:*", "+@all")
		client := n.Dial()
		ask := func(line string) string {
			v, err := client.Do(strings.Fields(line)...)
			return fmt.Sprint(v.Str, v.Int, err)
		}
		ask("AUTH " + user + " any")
		for _, value := range []string{"1", "secret"} {
			for _, key := range []string{"hr:{a}", "hr:{b}"} { // One is on each shard.
				s.Owner(key).Do("HSET", key, "n", "1", "note", value)
				s.Owner(key).Do("HSET", key+"bad", "n", value)
			}
			for _, line := range []string{
				"FT.AGGREGATE staff * LOAD 1 @note APPLY to_number(@note) AS x", "FT.AGGREGATE people * LOAD 1 @note FILTER @note*2",
				"FT.AGGREGATE staff * WITHCURSOR COUNT 1", "FT.SEARCH staff *", "FT.SEARCH people @none:(", "FT.INFO staff",
				"FT.ALIASLIST staff", "FT._DUMP", "FT.CREATE more PREFIX 1 hr: SCHEMA note TAG",
				"FT.ALTER staff SCHEMA ADD note TAG", "FT.DROPINDEX people", "FT.DROPINDEX staff DD", "FT.ALIASADD x staff",
				"FT.ALIASUPDATE people own", "FT.ALIASDEL people", "FT._DROPINDEXIFX staff DD",
				"EVAL_RO return(redis.call('FT.SEARCH','staff','*')) 0",
			} {
				if got := ask(line); !strings.Contains(got, "NOPERM User does not have") {
					t.Errorf("%s, with %s: %s", line, value, got)
				}
			}
		}
		if got := ask("FT.SEARCH own *"); strings.Contains(got, "NOPERM") {
			t.Errorf("the user's own index: %s", got)
		}
		if got := fmt.Sprint(n.Do("FT._DUMP")); got != defined {
			t.Errorf("the indexes have changed: %s", got)
		}
	}
}

func TestCheckShowsShardsWithDifferentIndexes(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	check := func() error {
		_, err := clusteradmin.Check{}.Run(t.Context(), &clusterclient.Admin{Addr: first.RespAddr})
		return err
	}
	first.Do(strings.Fields("FT._CREATEIFNX i SCHEMA a TAG b TAG c TAG")...)
	second.Do(strings.Fields("FT._CREATEIFNX i SCHEMA a TAG c TAG b TAG")...)
	testcluster.Await(t, "check names the index and the remedy", func() bool {
		return strings.Contains(fmt.Sprint(check()), `search index "i" is defined differently; repeat the last`)
	}, func() string { return fmt.Sprint(check()) })
	second.Do(strings.Fields("FT.ALTER i SCHEMA ADD b TAG")...)
	first.Do("FT.SEARCH", "i", "*")
	testenv.Must(t, check())
}
