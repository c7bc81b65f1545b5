package fsm

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// withJobs returns a machine that queues what takes more than stepsMax, after the given commands and all their jobs.
func withJobs(t *testing.T, stepsMax int, lines ...string) *machine {
	m := withRoom(t, 0)
	m.OnIndexWork(nil)
	m.search.StepsMax = stepsMax
	for _, line := range lines {
		execute(t, m, line)
	}
	runJobs(m)
	return m
}

func runJobs(m *machine) {
	for m.BuildIndexes() {
	}
}

const (
	fewSteps  = 50_000
	textIndex = "FT.CREATE i PREFIX 1 d SCHEMA t TEXT"
)

// longText takes more than fewSteps.
var longText = "needle" + strings.ReplaceAll(numbered(1000, "w#"), " ", ",")

func TestCostlyIndexingLeavesTheApplyPath(t *testing.T) {
	jsonIndex := "FT.CREATE i ON JSON SCHEMA "
	for name, c := range map[string]struct {
		before []string
		write  string
		want   string
	}{
		"a long text":   {[]string{textIndex}, "HSET d t " + longText, "[1]"},
		"many tags":     {[]string{"FT.CREATE i SCHEMA t TAG"}, "HSET d t " + longText, "[1]"},
		"its removal":   {[]string{textIndex, "HSET d t " + longText}, "DEL d", "[0]"},
		"its overwrite": {[]string{textIndex, "HSET d t " + longText}, "HSET d t short", "[1]"},
		"a rename":      {[]string{textIndex, "HSET x t " + longText}, "RENAME x d", "[1]"},
		"many small documents": {
			[]string{textIndex}, "EVAL for/**/i=1,500/**/do/**/redis.call('HSET','d'..i,'t','word')end 0", "[500]",
		},
		"many numbers": {[]string{jsonIndex + "$[*] AS n NUMERIC"}, "JSON.SET d $ [0" + strings.Repeat(",0", 1000) + "]", "[1]"},
		"a slow path": {
			[]string{jsonIndex + "$[?(@==$[*].none)] AS a TAG"}, "JSON.SET d $ [0" + strings.Repeat(",0", 100) + "]", "[1]",
		},
		"a filter": {
			[]string{"FT.CREATE i FILTER upper(@t)!=lower(@t) SCHEMA t TEXT NOINDEX"}, "HSET d t " + longText + longText, "[1]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := withJobs(t, fewSteps, c.before...)
			was := m.IndexStats(0)
			call(t, m, strings.Split(strings.ReplaceAll(strings.ReplaceAll(c.write, " ", "\x00"), "/**/", " "), "\x00")...)
			wantView(t, m, "FT.SEARCH i * LIMIT 0 0", "LOADING the index has not taken in")
			if now := m.IndexStats(0); now.Building != 0 || now.Docs-was.Docs > 200 {
				t.Errorf("before the job: %+v", now)
			}
			runJobs(m)
			wantView(t, m, "FT.SEARCH i * LIMIT 0 0", c.want)
			if room, _ := m.IndexRoom(); room != live.QueuedBytesMax || m.IndexStats(0).Failures != 0 {
				t.Errorf("afterwards there is room for %d bytes; %+v", room, m.IndexStats(0))
			}
		})
	}
}

func TestOnlyTheIndexOfALargeDocumentWaits(t *testing.T) {
	m := withJobs(t, fewSteps, textIndex, "FT.CREATE other PREFIX 1 d SCHEMA n NUMERIC")
	execute(t, m, "HSET d1 n 1 t "+longText)
	execute(t, m, "HSET d2 n 2")
	wantView(t, m, "FT.SEARCH other * LIMIT 0 0", "[2]")
	waiting := &command.SearchReads{Patient: true}
	if _, valid := viewWith(m, command.ReadOptions{Searches: waiting}, "FT.INFO", "i"); valid || !waiting.Behind {
		t.Error("FT.INFO does not wait for the count of documents")
	}
}

// Large writes arrive during every job, so the index is never current.
func TestSearchIsAnsweredWhileLargeWritesGoOn(t *testing.T) {
	m := withJobs(t, fewSteps, textIndex)
	writes := 0
	write := func() {
		writes++
		execute(t, m, fmt.Sprintf("HSET d%d n %d t %s", writes, writes, longText))
		execute(t, m, fmt.Sprint("HSET d1 n ", writes))
	}
	job := func() {
		j := m.search.NextJob(&m.core)
		write()
		j.Run()
		m.search.Finish(j, &m.core)
		m.publish()
	}
	line := strings.Fields("FT.AGGREGATE i needle LOAD 1 @n GROUPBY 0 REDUCE COUNT 0 AS c REDUCE MAX 1 @n AS n")
	write()
	for range 3 {
		alone, inTxn := &command.SearchReads{Patient: true, Alone: true}, &command.SearchReads{Patient: true}
		acknowledged := writes
		if _, valid := viewWith(m, command.ReadOptions{Searches: alone}, line...); valid {
			t.Fatal("a search was answered from before its start")
		}
		job()
		got, _ := viewWith(m, command.ReadOptions{Searches: alone}, line...)
		if want := fmt.Sprintf(`[1, ["c", "%d", "n", "%[1]d"]]`, acknowledged); replytest.Render(got) != want {
			t.Fatalf("got %s, want %s", replytest.Render(got), want)
		}
		_, before := m.IndexRoom()
		inTxn.Since = alone.Since
		_, valid := viewWith(m, command.ReadOptions{Searches: inTxn}, line...)
		if _, stalls := m.IndexRoom(); valid || stalls == before {
			t.Fatal("a search beside other reads has used the past, or has not asked for a pause of the writes")
		}
	}
}

func TestSearchInAnEntryIndexesWhatItNeedsOrFails(t *testing.T) {
	m := withJobs(t, fewSteps, textIndex, "FT.CREATE other SCHEMA t TEXT")
	txn := func(key string) string {
		calls := []command.Call{callOf("HSET", key, "t", longText), callOf("FT.SEARCH", "i", "needle", "LIMIT", "0", "0")}
		return replytest.Render(applyUnit(t, m, command.AppendTxn(nil, nil, calls)))
	}
	execute(t, m, "HSET d1 t "+longText)
	if got := txn("d2"); got != "[1, [2]]" {
		t.Errorf("with a queue: %s", got)
	}
	wantView(t, m, "FT.SEARCH other *", "LOADING")
	runJobs(m)
	execute(t, m, "FT.DROPINDEX other")
	execute(t, m, "HSET d3 t "+longText)
	job := m.search.NextJob(&m.core)
	if got := txn("d4"); !strings.Contains(got, "LOADING") {
		t.Errorf("beside a job: %s", got)
	}
	job.Run()
	m.search.Finish(job, &m.core)
	runJobs(m)
	wantView(t, m, "FT.SEARCH i needle LIMIT 0 0", "[4]")
}

func TestIndexLoadOfWrites(t *testing.T) {
	m := withJobs(t, fewSteps, textIndex, "FT.CREATE j PREFIX 2 d e SCHEMA t TAG")
	large := strings.Repeat("x", live.LargeWriteBytes)
	check := func(line string, wantIndexes int64, wantCrowded bool) {
		t.Helper()
		bytes, crowded := m.IndexLoad(command.AppendCall(nil, 0, splitWords(line)))
		if bytes/live.LargeWriteBytes != wantIndexes || crowded != wantCrowded {
			t.Errorf("%.20s: %d bytes, crowded: %v", line, bytes, crowded)
		}
	}
	check("HSET d t "+large, 2, false)
	check("HSET e t "+large, 1, false)
	check("EVAL script 0 "+large, 2, false)
	check("HSET x t "+large, 0, false)
	check("SET d "+large, 0, false)
	for i := range 32 {
		check("HSET d t small", 0, false)
		execute(t, m, fmt.Sprintf("HSET e%d t %s", i, large))
	}
	if room, _ := m.IndexRoom(); room > 0 {
		t.Errorf("there is room for %d bytes", room)
	}
	check("HSET d t small", 0, true)
	check("HSET x t small", 0, false)
	execute(t, m, "FT.DROPINDEX j")
	check("HSET d t small", 0, false)
}

// pauseCounter is a node that counts how often jobs let it pause.
type pauseCounter struct{ pauses int }

func (c *pauseCounter) Yield()                         { c.pauses++ }
func (c *pauseCounter) MayRebuild() bool               { return true }
func (c *pauseCounter) OpenGraph(string) io.ReadCloser { return nil }

// Writes wait for a full queue, so a build that went on pausing would hold them up for seconds.
func TestBuildStopsPausingBeforeWritesWait(t *testing.T) {
	const documents = 3000
	for name, c := range map[string]struct {
		changed int
		pauses  bool
	}{"a short queue": {10, true}, "a queue that is more than half full": {documents, false}} {
		t.Run(name, func(t *testing.T) {
			m, node := withJobs(t, fewSteps), &pauseCounter{}
			m.SetIndexHost(node)
			write := func(count int) {
				for i := range count {
					execute(t, m, fmt.Sprintf("HSET d%d t word other %s", i, strings.Repeat("x", 800)))
				}
			}
			write(documents)
			execute(t, m, textIndex)
			job := m.search.NextJob(&m.core)
			write(c.changed)
			if _, crowded := m.search.Backlog().CoveringAny(); crowded {
				t.Fatal("the queue is full already")
			}
			job.Run()
			if paused := node.pauses > 0; paused != c.pauses {
				t.Errorf("the job has offered %d pauses", node.pauses)
			}
		})
	}
}

// busyNode changes a document at every other pause of a job, as clients do while a node sleeps.
type busyNode struct {
	pauseCounter
	write func(document int)
}

func (n *busyNode) Yield() {
	n.pauses++
	if n.pauses%2 == 0 {
		n.write(n.pauses / 2)
	}
}

// A build that stops pausing holds up all writes on a node with one thread, so it must keep its queue short.
func TestBuildKeepsPausingWhileDocumentsChange(t *testing.T) {
	const documents = 40_000
	m, filler := withJobs(t, fewSteps), strings.Repeat("x", 300)
	var calls [][]string
	node := &busyNode{write: func(document int) {
		calls = append(calls, []string{"HSET", fmt.Sprint("d", document%documents), "t", "word", "other", filler})
		if len(calls) == 100 {
			applyNext(t, m, entryOf(testTime, 0, calls...))
			calls = nil
		}
	}}
	for i := range documents {
		node.write(i)
	}
	m.SetIndexHost(node)
	execute(t, m, textIndex)
	var longest int64
	for job := m.search.NextJob(&m.core); job != nil; job = m.search.NextJob(&m.core) {
		job.Run()
		longest = max(longest, m.search.Backlog().Bytes)
		m.search.Finish(job, &m.core)
	}
	const endOfPauses = 2 << 20
	if longest >= endOfPauses || node.pauses < documents {
		t.Errorf("the queue has reached %d bytes, and the jobs have offered %d pauses", longest, node.pauses)
	}
}
