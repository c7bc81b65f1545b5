package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const searchedIndex = "FT.CREATE i PREFIX 1 d SCHEMA n NUMERIC g TAG t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 " +
	"DISTANCE_METRIC L2"

// searched returns a machine with the index i over the documents that keep accepts, of 0 to n-1.
func searched(t testing.TB, n int, keep func(int) bool) *machine {
	m := withRoom(t, 0, searchedIndex)
	var calls [][]string
	for i := range n {
		if keep == nil || keep(i) {
			calls = append(calls, []string{
				"HSET", fmt.Sprint("d", i), "n", fmt.Sprint(i), "g", fmt.Sprint("g", i%3),
				"t", fmt.Sprint("word", i, " all"), "v", blobOf(float32(i)),
			})
		}
	}
	applyNext(t, m, entryOf(testTime, 0, calls...))
	return m
}

// viewWith returns the reply of a read, and whether that is valid.
func viewWith(m *machine, o command.ReadOptions, args ...string) (respclient.Value, bool) {
	rec := &replytest.Recorder{}
	o.Clock = max(o.Clock, testTime)
	if !m.View([]command.Call{callOf(args...)}, o, rec) {
		return respclient.Value{}, false
	}
	vs, _ := rec.Take()
	return vs[0], true
}

func wantView(t *testing.T, m *machine, line, want string) {
	t.Helper()
	if got := replytest.Render(viewCall(m, strings.Fields(line)...)); !strings.Contains(got, want) {
		t.Errorf("%.100s: got %.200s, want %s", line, got, want)
	}
}

func TestSearchWaitsForTheWholeIndex(t *testing.T) {
	m := restored(t, snapshotOf(t, searched(t, 2000, nil)))
	wantView(t, m, "FT.SEARCH i *", "LOADING")
	wantView(t, m, "FT.INFO i", `"indexing", 1`)
	patient := &command.SearchReads{Patient: true}
	_, valid := viewWith(m, command.ReadOptions{Searches: patient}, "FT.SEARCH", "i", "*")
	if valid || !patient.Building {
		t.Error("a patient search does not wait")
	}
	built, bare := restored(t, snapshotOf(t, m)), m.Memory()-m.IndexMemory()
	for built.BuildIndexes() {
	}
	wantView(t, built, "FT.SEARCH i * LIMIT 0 0", "[2000]")
	if stats := built.IndexStats(0); stats.Docs != 2000 || stats.Bytes == 0 || built.Memory() != bare+stats.Bytes {
		t.Errorf("%+v beside %d bytes of keys make %d", stats, bare, built.Memory())
	}
	// Nodes agree, however far each has got.
	for _, m := range []*machine{m, built} {
		txn := []command.Call{callOf("FT.SEARCH", "i", "*"), callOf("SPOP", "none"), callOf("FT.DROPINDEX", "i", "DD")}
		applyUnit(t, m, command.AppendTxn(nil, nil, txn))
	}
	wantView(t, m, "DBSIZE", "0")
	if m.Digest() != built.Digest() || built.Memory() != MemoryBase {
		t.Errorf("the nodes differ, or %d bytes are left", built.Memory())
	}
}

func TestSearchInTransactionsAndScripts(t *testing.T) {
	m := searched(t, 3, nil)
	txn := []command.Call{callOf("HSET", "d9", "n", "9"), callOf("FT.SEARCH", "i", "@n:[9 9]", "NOCONTENT")}
	if got := replytest.Render(applyUnit(t, m, command.AppendTxn(nil, nil, txn))); got != `[1, [1, "d9"]]` {
		t.Errorf("a transaction does not see its own write: %s", got)
	}
	const script = "return(redis.call('FT.SEARCH','i','*','LIMIT',0,0))"
	wantView(t, m, "EVAL_RO "+script+" 0", "[4]")
	if got := execute(t, m, "EVAL "+script+" 0"); !strings.Contains(got, "runs on every node") {
		t.Errorf("a logged script has searched: %s", got)
	}
	m = searched(t, 2000, nil)
	endless := callOf("FT.SEARCH", "i", strings.Repeat("*or* ", 5000))
	got := applyUnit(t, m, command.AppendTxn(nil, nil, []command.Call{endless}))
	if !strings.Contains(got.Elems[0].Str, "takes too long") {
		t.Errorf("an entry is held up without bound: %.100s", replytest.Render(got))
	}
}

type copiesAllowed struct{}

func (copiesAllowed) AllowCopy(command.LongRead) bool { return true }

// The search's polls come after it has left the lock, or the write in them would never end.
func TestLongSearchLetsWritesPass(t *testing.T) {
	m := searched(t, 3000, nil)
	line := strings.Fields("FT.AGGREGATE i *or* GROUPBY 1 @g REDUCE SUM 1 @n REDUCE COUNT_DISTINCT 1 @t")
	want, writes := viewCall(m, line...), 0
	watch := func(int) func() bool {
		return func() bool {
			if m.mu.TryLock() {
				m.mu.Unlock()
				writes++
				call(t, m, "HSET", fmt.Sprint("d", writes), "n", "0", "t", "other", "g", "new")
				call(t, m, "DEL", fmt.Sprint("d", 2999-writes))
			}
			return false
		}
	}
	o := command.ReadOptions{Copies: copiesAllowed{}, Searches: &command.SearchReads{Watch: watch}}
	if got, _ := viewWith(m, o, line...); writes == 0 || !equalValues(got, want) {
		t.Errorf("beside %d writes: got %s, want %s", writes, replytest.Render(got), replytest.Render(want))
	}
	o.Searches.Watch = func(millis int) func() bool { return func() bool { return millis == 7 } }
	if got, _ := viewWith(m, o, append(line, "TIMEOUT", "7")...); got.Str != "Timeout limit was reached" {
		t.Errorf("TIMEOUT: %.100s", replytest.Render(got))
	}
}

func TestSearchNoticesExpiryByTheLeadersClock(t *testing.T) {
	for _, expire := range []string{"PEXPIRE d1 50", "HPEXPIRE d1 50 FIELDS 1 n"} {
		m := searched(t, 3, nil)
		execute(t, m, expire)
		o := command.ReadOptions{Clock: testTime + 50, LeaderClock: true}
		if _, valid := viewWith(m, o, "FT.SEARCH", "i", "@n:[1 1]"); valid {
			t.Errorf("%s: log time need not advance", expire)
		}
		applyNext(t, m, rawEntry(EntryTick, testTime+50, ""))
		if got, _ := viewWith(m, o, "FT.SEARCH", "i", "@n:[1 1]"); replytest.Render(got) != "[0]" {
			t.Errorf("%s: %s", expire, replytest.Render(got))
		}
	}
}

func TestCursors(t *testing.T) {
	wantView(t, searched(t, 5, nil), "FT.AGGREGATE i * SORTBY 1 @n WITHCURSOR COUNT 1", `[[5, ["n", "0"]], `)
	m := searched(t, 5, nil)
	first := viewCall(m, strings.Fields("FT.AGGREGATE i * LOAD 1 @n WITHCURSOR COUNT 2 MAXIDLE 100")...)
	if id := first.Elems[1].Int; id >= 1e14 {
		t.Errorf("Lua cannot print the cursor %d", id)
	}
	id := strconv.FormatInt(first.Elems[1].Int, 10)
	execute(t, m, "HSET d2 n 22")
	execute(t, m, "PEXPIRE d0 10")
	expiring := command.ReadOptions{Clock: testTime + 10, LeaderClock: true, Searches: &command.SearchReads{}}
	if m.View([]command.Call{callOf("FT.CURSOR", "READ", "i", id), callOf("EXISTS", "d0")}, expiring, command.Discard) {
		t.Fatal("the read is not abandoned")
	}
	wantView(t, m, "FT.CURSOR READ i "+id, `[[2, ["n", "2"], ["n", "3"]], `+id+"]")
	wantView(t, m, "FT.CURSOR READ i "+id+" COUNT 5", `[[1, ["n", "4"]], 0]`)
	wantView(t, m, "FT.CURSOR READ i "+id, "Cursor not found")
	viewCall(m, strings.Fields("FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 100")...)
	if m.IndexStats(testTime+99).Cursors != 1 || m.IndexStats(testTime+100).CursorBytes != 0 {
		t.Error("an idle cursor does not expire in time")
	}
}

// Three machines that each have a part of the keys stand for shards.
func TestSharesMergeToTheWhole(t *testing.T) {
	whole := searched(t, 60, nil)
	for _, line := range []string{
		"FT.SEARCH i @g:{g1} SORTBY n DESC LIMIT 3 4 WITHSORTKEYS",
		"FT.SEARCH i *=>[KNN~7~@v~$q] PARAMS 2 q " + blobOf(20.3) + " SORTBY n LIMIT 1 9 RETURN 1 __v_score",
		"FT.AGGREGATE i *=>[KNN~7~@v~$q] PARAMS 2 q " + blobOf(20.3) + " GROUPBY 0 REDUCE SUM 1 @n",
		"FT.AGGREGATE i * APPLY @n%7 AS r FILTER @r>2 SORTBY 4 @r DESC @n ASC LIMIT 5 9",
		"FT.AGGREGATE i * GROUPBY 1 @g REDUCE STDDEV 1 @n REDUCE QUANTILE 2 @n 0.5 REDUCE COUNT_DISTINCT 1 @g " +
			"REDUCE FIRST_VALUE 4 @t BY @n DESC REDUCE MIN 1 @n REDUCE COUNT 0 SORTBY 1 @g",
		"FT.AGGREGATE i * LIMIT 50 20 GROUPBY 0 REDUCE COUNT 0",
		"FT.AGGREGATE i * WITHCOUNT FILTER @n>6 LIMIT 0 0",
		"FT.AGGREGATE i * FILTER @n>6 LIMIT 70 5",
		"FT.AGGREGATE i * LIMIT 2 5 FILTER @n>3 SORTBY 1 @n",
	} {
		args := strings.Fields(line)
		args[2] = strings.ReplaceAll(args[2], "~", " ")
		merging := &command.SearchReads{Shares: make([]command.SearchShare, 3)}
		for i := range merging.Shares {
			part := searched(t, 60, func(n int) bool { return n/2%3 == i })
			viewWith(part, command.ReadOptions{Searches: &command.SearchReads{Share: &merging.Shares[i]}}, args...)
		}
		got, _ := viewWith(withRoom(t, 0), command.ReadOptions{Searches: merging}, args...)
		want := viewCall(whole, args...)
		if !equalValues(got, want) || want.IsError() || merging.Shares[0].Slots != slots.All() {
			t.Errorf("%q: got %s, want %s", line, replytest.Render(got), replytest.Render(want))
		}
	}
}

func TestIndexesInBackups(t *testing.T) {
	m := searched(t, 3, nil)
	execute(t, m, "FT.ALIASADD a i")
	var backup bytes.Buffer
	testenv.Must(t, m.Snapshot().WriteBackup(&backup, BackupMeta{}))
	s, err := new(loader).run(&backup)
	if err != nil || s.needsLevel != release.LevelDocuments ||
		!slices.EqualFunc(s.Indexes.Commands(), m.IndexCommands(), slices.Equal) {
		t.Errorf("the backup has %q at level %d: %v", s.Indexes.Commands(), s.needsLevel, err)
	}
	wantView(t, restored(t, snapshotOf(t, m)), "FT.SEARCH a * LIMIT 0 0", "[3]")
}

func TestReplicasAreToldOfIndexes(t *testing.T) {
	m, takes := searched(t, 1, nil), false
	var streams []string
	m.SetReplicaModules(func() bool { return takes })
	m.OnPropagate(func(_ uint64, stream []byte) { streams = append(streams, string(stream)) })
	execute(t, m, "FT.ALIASADD a i")
	if !slices.Equal(streams, []string{""}) || !m.Snapshot().HasModuleValues() {
		t.Errorf("a replica without modules goes on: %q", streams)
	}
	takes = true
	execute(t, m, "FT.DROPINDEX a DD")
	at := 0
	for _, want := range []string{"FT._CREATEIFNX", "FT._ALIASADDIFNX", "DEL", "FT._DROPINDEXIFX"} {
		n := strings.Index(streams[1][at:], want)
		at += n
		if n < 0 {
			t.Fatalf("%s is missing: %q", want, streams[1])
		}
	}
}

func TestSearchNeedsPermissionForThePrefixes(t *testing.T) {
	m := searched(t, 1, nil)
	for rule, want := range map[string][2]bool{
		"~*": {true, true}, "%R~d*": {true, false}, "~d0*": {}, "~d": {}, "~d?": {}, "%W~*": {}, "~[d]*": {true, true},
	} {
		user := acl.SetCall("u", acl.Defaults{}, []string{"reset", "on", "+@all", rule})
		applyUnit(t, m, command.AppendCall(nil, 0, user))
		searches, _ := viewWith(m, command.ReadOptions{User: "u"}, "FT.SEARCH", "i", "*")
		drops := applyUnit(t, m, command.AppendCall(nil, 0, acl.As("u", splitWords("FT.DROPINDEX i DD"))))
		if got := [2]bool{!searches.IsError(), !drops.IsError()}; got != want {
			t.Errorf("%s: may search and delete: %v", rule, got)
		}
		execute(t, m, searchedIndex)
	}
}

func TestSearchKeepsToTheBudget(t *testing.T) {
	m := searched(t, 2000, nil)
	applyNext(t, m, budgetEntry(t, m.Memory()-m.IndexStats(0).Bytes))
	wantView(t, m, "FT.AGGREGATE i * LOAD *", "OOM the search needs more memory")
	wantView(t, m, "FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0", "2000")
}

func TestIndexStaysWithinTheNodesMemory(t *testing.T) {
	m := searched(t, 2000, nil)
	execute(t, m, "FT.DROPINDEX i")
	m.search.Capacity = m.Memory() - MemoryBase + 100_000
	execute(t, m, searchedIndex)
	for m.BuildIndexes() {
	}
	wantView(t, m, "FT.SEARCH i *", "OOM the index does not fit")
	if m.IndexStats(0).Bytes != 0 {
		t.Error("the index keeps its memory")
	}
	execute(t, m, "DEL"+numbered(1900, "d#"))
	for m.BuildIndexes() {
	}
	wantView(t, m, "FT.SEARCH i * LIMIT 0 0", "[100]")
}

var badSearches = map[string]string{
	"FT.SEARCH i " + strings.Repeat("(", 300):                                   "nested more than",
	"FT.SEARCH i " + strings.Repeat("-", 300):                                   "nested more than",
	"FT.SEARCH i " + strings.Repeat("b|", 70_000) + "b":                         "more than 65536 terms",
	"FT.SEARCH i %" + strings.Repeat("b", 300) + "%":                            "longer than",
	"FT.SEARCH i * LIMIT 999999 2":                                              "exceeds maximum",
	"FT.SEARCH i @n:[nan,1]":                                                    "Invalid numeric value",
	"FT.SEARCH i *=>[KNN,1,@v,$q] PARAMS 2 q \xff\xff\xff\xff":                  "NaN",
	"FT.SEARCH i *=>[KNN,1,@v,$q]":                                              "No such parameter",
	"FT.AGGREGATE i * GROUPBY 1 @none":                                          "not loaded nor in schema",
	"FT.AGGREGATE i * GROUPBY 0 REDUCE HLL 1 @n":                                "HLL is not supported",
	"FT.AGGREGATE i * APPLY @t*2 AS x":                                          "Could not convert",
	"FT.AGGREGATE i *" + strings.Repeat(" APPLY format('%s%s',@t,@t) AS t", 40): "larger than",
	"FT.CREATE x SCHEMA a GEOSHAPE":                                             "GEOSHAPE is not supported",
	"FT.CREATE x TEMPORARY 1 SCHEMA a TAG":                                      "TEMPORARY is not supported",
	"FT.CREATE x FILTER log(@a) SCHEMA a NUMERIC":                               "not supported",
	"FT.CREATE x ON JSON SCHEMA $[ TAG":                                         "Invalid JSONPath",
	"FT.CREATE x SCHEMA v VECTOR HNSW 4 TYPE FLOAT32 DIM 99999":                 "outside acceptable bounds",
	"FT.ALTER i SCHEMA ADD INDEXMISSING b TAG":                                  "cannot be the name",
}

func TestBadSearches(t *testing.T) {
	m := searched(t, 3, nil)
	for line, want := range badSearches {
		if got := call(t, m, strings.Fields(line)...); !got.IsError() || !strings.Contains(got.Str, want) {
			t.Errorf("%.60q: %.100s, want %q", line, replytest.Render(got), want)
		}
	}
}

// The words of the input are the arguments of a call, in which ~ stands for a blank.
func FuzzSearch(f *testing.F) {
	for line := range badSearches {
		f.Add(line[:min(len(line), 600)])
	}
	for _, line := range []string{
		searchedIndex + " INDEXMISSING",
		`FT.SEARCH i @t|g:(all~-"word1~all"~%wor%)=>{$slop:1}|@n>=1 DIALECT 2 WITHSCORES`,
		`FT.SEARCH i @g:{w'g?'|$p|*1}~@v:[VECTOR_RANGE,1,$q]=>{$yield_distance_as:d} PARAMS 4 p x q aaaa SORTBY d`,
		"FT.AGGREGATE i * LOAD * APPLY split(@t,'o') AS s GROUPBY 1 @s REDUCE TOLIST 1 @n SORTBY 2 @s DESC MAX 2",
		"FT.CREATE x ON JSON FILTER @a>1 STOPWORDS 1 b SCHEMA $..a AS a NUMERIC SORTABLE $.b TAG SEPARATOR ;",
	} {
		f.Add(line)
	}
	snapshot := snapshotOf(f, searched(f, 5, nil))
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "~", " ")
		}
		if spec := lookupLogged(words(args...)); spec == nil || spec.Module != command.SearchModule ||
			!spec.InFSM() || !spec.ArityOK(len(args)) {
			return
		}
		m := restored(t, snapshot)
		call(t, m, args...)
		if m.core.LastPanic.Load() != nil {
			t.Fatal(m.TakePanic())
		}
	})
}

func BenchmarkSearch(b *testing.B) {
	const docs = 200_000
	m := withRoom(b, 0, "FT.CREATE i SCHEMA shop TAG price NUMERIC")
	var calls [][]string
	for n := range docs {
		calls = append(calls, strings.Fields(fmt.Sprintf("HSET p:%d shop s%d price %d name some", n, n/100, n%100)))
	}
	applyNext(b, m, entryOf(testTime, 0, calls...))
	queries := make([][]command.Call, 1000)
	for i := range queries {
		query := fmt.Sprintf("@shop:{s%d} @price:[%d %d]", i, i%90, i%90+9)
		queries[i] = []command.Call{callOf("FT.SEARCH", "i", query)}
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		m.View(queries[i%len(queries)], command.ReadOptions{}, command.Discard)
	}
}

// Jobs, writes and searches on copies run at once. Each write keeps the number of documents and their sum.
//
//test:race
func TestIndexIsBuiltBesideWritesAndSearches(t *testing.T) {
	const docs = 1500
	m := searched(t, docs, nil)
	m.search.StepsMax = 2500 // Some of the writes are queued.
	var readers sync.WaitGroup
	var over atomic.Bool
	readers.Go(func() {
		for !over.Load() {
			m.BuildIndexes()
			runtime.Gosched()
		}
	})
	answers := make(chan string)
	readers.Go(func() {
		defer close(answers)
		waiting := &command.SearchReads{Patient: true, Alone: true}
		for !over.Load() {
			got, valid := viewWith(m, command.ReadOptions{Copies: copiesAllowed{}, Searches: waiting}, "FT.AGGREGATE", "i",
				"(*or*)=>[KNN 9999 @w $q]", "PARAMS", "2", "q", blobOf(1),
				"GROUPBY", "0", "REDUCE", "SUM", "1", "@n", "AS", "n")
			if valid && !got.IsError() {
				waiting.Since = nil
				answers <- got.Elems[1].Fields()["n"]
			} else {
				answers <- ""
			}
		}
	})
	execute(t, m, "FT.ALTER i SCHEMA ADD v AS w VECTOR HNSW 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 EF_CONSTRUCTION 8")
	for seen, i := 0, 0; seen < 20; i++ {
		a, b := fmt.Sprint("d", i%docs), fmt.Sprint("d", i*7%docs)
		applyNext(t, m, entryOf(testTime, 0, []string{"HINCRBY", a, "n", "1"}, []string{"HINCRBY", b, "n", "-1"},
			[]string{"HSET", a, "t", strings.Repeat(fmt.Sprint(" word", i), 1+i%3*10), "v", blobOf(float32(i))}))
		select {
		case sum := <-answers:
			if sum != "" && sum != fmt.Sprint(docs*(docs-1)/2) {
				t.Errorf("the sum is %s", sum)
			}
			seen += min(len(sum), 1)
		default:
			runtime.Gosched()
		}
	}
	over.Store(true)
	for range answers {
	}
	readers.Wait()
	if m.core.LastPanic.Load() != nil {
		t.Error(m.TakePanic())
	}
}
