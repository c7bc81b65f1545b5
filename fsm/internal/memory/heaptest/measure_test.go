package heaptest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	// The heap may exceed what was charged by these factors. A node's limit is half as much again as its budget.
	peakFactor  = 1.5
	afterFactor = 1.3
	// noiseBytes covers what a measurement cannot tell apart: pools, tables of a fixed size, floating garbage.
	noiseBytes = 768 << 10
	// workingShare is the part of the data that a command may borrow however full the memory is.
	workingShare = 7
)

// shape says how many parts a case has, and how long each is.
type shape struct {
	name         string
	parts, bytes int
}

var shapes = []shape{{"tiny", 40_000, 0}, {"medium", 4000, 1000}, {"huge", 8, 512 << 10}}

// repetition matches «text» and «count×text».
var repetition = regexp.MustCompile(`«(?:(\d+)×)?([^«»]*)»`)

var literals = strings.NewReplacer("·", " ", "¶", "\n", "♯", "#")

// expand turns a script of cases_test.go into calls.
func (s shape) expand(script string) (calls [][]string) {
	padding := strings.Repeat("x", s.bytes)
	numbered := func(text string, i int) string {
		n := strconv.Itoa(i + 1)
		return strings.ReplaceAll(strings.ReplaceAll(text, "§", n+padding), "#", n)
	}
	script = strings.ReplaceAll(script, "N°", strconv.Itoa(s.parts))
	for repetition.MatchString(script) {
		script = repetition.ReplaceAllStringFunc(script, func(match string) string {
			m := repetition.FindStringSubmatch(match)
			count, err := strconv.Atoi(m[1])
			if err != nil {
				count = s.parts
			}
			var out strings.Builder
			for i := range count {
				out.WriteString(strings.ReplaceAll(numbered(m[2], i), "¤", "#"))
			}
			return out.String()
		})
	}
	for line := range strings.SplitSeq(numbered(script, 0), ";") {
		args := strings.Fields(line)
		for i := range args {
			args[i] = literals.Replace(args[i])
		}
		if len(args) > 0 {
			calls = append(calls, args)
		}
	}
	return calls
}

func words(args []string) (out [][]byte) {
	for _, arg := range args {
		out = append(out, []byte(arg))
	}
	return out
}

// node is a machine with a log of its own.
type node struct {
	*fsm.Machine
	t testing.TB
	// empty is the heap before it had data.
	empty int64
}

func newNode(t testing.TB) *node {
	n := &node{Machine: fsm.New(), t: t, empty: settledHeap()}
	n.put(fsm.EntryInit, fsm.Genesis{ClusterID: "c", Databases: 2, Level: fsm.LevelNewest})
	return n
}

func entry(kind fsm.EntryKind, body []byte) []byte {
	return append(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind, Time: 1_700_000_000_000, Seed: 1}), body...)
}

func (n *node) put(kind fsm.EntryKind, v any) {
	body, err := json.Marshal(v)
	testenv.Must(n.t, err)
	testenv.Must(n.t, n.Apply(n.Index()+1, entry(kind, body), nil))
}

// failures keeps the first error among some replies. Replies have a quota of their own, so it drops the rest.
type failures struct {
	command.Reply
	first string
}

func (f *failures) Error(text string) {
	if f.first == "" {
		f.first = text
	}
}

// encode returns one entry for the calls, and what their arguments are charged. An argument DUMP:key stands for the
// payload of that key, HEADER:key and CUCKOO:key for the header of a Bloom or cuckoo filter, and LIBRARIES: for the
// payload of FUNCTION DUMP.
func (n *node) encode(calls [][]string) (data []byte, charged int64) {
	var body []byte
	for _, call := range calls {
		args := words(call)
		for i, arg := range call {
			if key, is := strings.CutPrefix(arg, "DUMP:"); is {
				args[i] = n.read("DUMP", key)
			} else if key, is := strings.CutPrefix(arg, "HEADER:"); is {
				args[i] = n.read("BF.SCANDUMP", key, "0")
			} else if key, is := strings.CutPrefix(arg, "CUCKOO:"); is {
				args[i] = n.read("CF.SCANDUMP", key, "0")
			} else if arg == "LIBRARIES:" {
				args[i] = n.read("FUNCTION", "DUMP")
			}
		}
		body, charged = command.AppendCall(body, 0, args), charged+engine.StoredBytes(args)
	}
	return entry(fsm.EntryCalls, body), charged
}

// read returns the string that a read replies with, or the last one of its array.
func (n *node) read(call ...string) []byte {
	var r replytest.Recorder
	args := words(call)
	n.View([]command.Call{{Spec: engine.Table.Lookup(args), Args: args}}, command.ReadOptions{}, &r)
	got, _ := r.Take()
	if parts := got[0].Elems; len(parts) > 0 {
		return []byte(parts[len(parts)-1].Str)
	}
	return []byte(got[0].Str)
}

// apply applies an entry, builds the indexes, advances the scans, and returns the first error among the replies.
func (n *node) apply(data []byte) string {
	f := &failures{Reply: command.Discard}
	testenv.Must(n.t, n.Apply(n.Index()+1, data, []fsm.Target{{Units: 1 << 30, Reply: f}}))
	for n.BuildIndexes() {
	}
	for n.FeedsDue(0) {
		n.put(fsm.EntryFeeds, fsm.FeedStep{Keys: 1000})
	}
	return f.first
}

// forget makes the machine let go of its last entry.
func (n *node) forget() {
	data, _ := n.encode([][]string{{"PERSIST", "none"}})
	n.apply(data)
}

// counted returns what the machine has accounted for, without the room that its feeds have yet to fill.
func (n *node) counted() int64 {
	code := n.ScriptStats()
	return n.HeldMemory() + int64(code.ScriptBytes+code.FunctionBytes+code.CompiledBytes)
}

func metric(name string) int64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}

func settledHeap() int64 {
	runtime.GC()
	runtime.GC() // This one empties the pools.
	return metric("/gc/heap/live:bytes")
}

// allocatedBy is quick, and bounds peakOf.
func allocatedBy(f func()) int64 {
	before := metric("/gc/heap/allocs:bytes")
	f()
	return metric("/gc/heap/allocs:bytes") - before
}

// peakOf returns by how much f raises the live heap, as collections in quick succession find it. It may miss a
// brief peak on a busy machine.
func peakOf(f func()) int64 {
	defer debug.SetGCPercent(debug.SetGCPercent(5))
	before := settledHeap()
	done, peak := make(chan struct{}), make(chan int64)
	go func() {
		most := before
		for {
			most = max(most, metric("/gc/heap/live:bytes"))
			select {
			case <-done:
				peak <- most
				return
			case <-time.After(100 * time.Microsecond):
			}
		}
	}()
	f()
	close(done)
	return max(<-peak, settledHeap()) - before
}

// trial is one run of a case in a shape.
type trial struct {
	*node
	data    []byte
	charged int64
}

func prepare(t testing.TB, c measuredCase, s shape) trial {
	n := newNode(t)
	setup, _ := n.encode(s.expand(c.setup))
	if failure := n.apply(setup); failure != "" {
		t.Fatalf("setup: %s", failure)
	}
	data, charged := n.encode(s.expand(c.calls))
	n.forget()
	return trial{n, data, charged}
}

// run applies the calls with room for the data to grow by so much. It returns what meter says, and the first error.
func (tr trial) run(room int64, meter func(func()) int64) (bytes int64, failure string) {
	code := tr.ScriptStats()
	peak := tr.Memory() + int64(code.ScriptBytes+code.FunctionBytes) + room
	tr.put(fsm.EntryBudget, fsm.Budget{Peak: peak, Indexes: tr.IndexMemory()})
	bytes = meter(func() { failure = tr.apply(tr.data) })
	runtime.KeepAlive(tr)
	return bytes, failure
}

func mib(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

func scaled(bytes int64, factor float64) int64 { return int64(float64(bytes)*factor) + noiseBytes }

func measure(t *testing.T, c measuredCase, s shape) {
	const ample = 1 << 30
	tr := prepare(t, c, s)
	data, indexes := tr.counted(), tr.IndexMemory()
	unfilled := tr.Memory() - tr.HeldMemory()
	peak, failure := tr.run(ample, allocatedBy)
	if failure != c.fails {
		t.Fatalf("the first error is %q, not %q", failure, c.fails)
	}
	tr.data = nil
	tr.forget()
	held, counted := settledHeap()-tr.empty, tr.counted()
	t.Logf("afterwards %s are counted, and the heap has %s", mib(counted), mib(held))
	if held > scaled(counted, afterFactor)+c.uncounted {
		t.Errorf("afterwards %s are counted, but the heap has %s", mib(counted), mib(held))
	}
	// An index refuses no write. Its growth is bounded by the node, as TestIndexesStayWithinTheNode shows.
	granted := tr.charged + c.uncounted + max(data, counted)/workingShare + max(tr.IndexMemory()-indexes, 0)
	// A feed has paid for its records in advance.
	granted += min(max(counted-data, 0), unfilled)
	if tr.IndexMemory() > 0 {
		checkEstimate(t, tr.node, c.uncounted)
	}
	if peak > scaled(granted, peakFactor) {
		peak, _ = prepare(t, c, s).run(ample, peakOf)
	}
	if peak <= scaled(granted, peakFactor) {
		return
	}
	room := int64(float64(peak-noiseBytes) / peakFactor)
	refused, failure := prepare(t, c, s).run(room, peakOf)
	t.Logf("takes %s; with room for %s it takes %s and fails with %.3q", mib(peak), mib(room), mib(refused), failure)
	switch {
	case !strings.HasPrefix(failure, "OOM"):
		t.Errorf("takes %s beside data of %s, but is not refused with room for %s", mib(peak), mib(data), mib(room))
	case refused > scaled(room, 1):
		// It may have been refused at its very end. With much less room that would show.
		room /= 3
		if refused, _ = prepare(t, c, s).run(room, peakOf); refused > scaled(room+granted, peakFactor) {
			t.Errorf("takes %s before it is refused, with room for %s", mib(refused), mib(room))
		}
	}
}

// checkEstimate compares what a restore expects of a node's backup with what the node has counted.
func checkEstimate(t *testing.T, n *node, uncounted int64) {
	var backup bytes.Buffer
	testenv.Must(t, n.Snapshot().WriteBackup(&backup, fsm.BackupMeta{}))
	planned, err := fsm.MeasureRDB(&backup, 0, 0)
	testenv.Must(t, err)
	if counted := n.Memory(); planned > scaled(counted, afterFactor) || counted > scaled(planned, afterFactor)+uncounted {
		t.Errorf("a restore expects %s, but %s are counted", mib(planned), mib(counted))
	}
}

func TestEstimatesMatchTheHeap(t *testing.T) {
	for _, c := range cases() {
		for _, s := range shapes {
			if c.only != "" && !strings.Contains(c.only, s.name) || testing.Short() && c.sample != s.name {
				continue
			}
			t.Run(fmt.Sprintf("%s/%.40s/%s", c.group, c.calls, s.name), func(t *testing.T) { measure(t, c, s) })
		}
	}
}

// A new write command, type of values or kind of index fails this test until it has a case.
func TestEverythingHasACase(t *testing.T) {
	var commands, groups, defined []string
	for _, c := range cases() {
		groups = append(groups, c.group)
		few := shape{parts: 1}
		short := func(script string) string { return regexp.MustCompile(`«\d+×`).ReplaceAllString(script, "«") }
		for _, call := range few.expand(short(c.calls)) {
			if spec := engine.Table.Lookup(words(call)); spec != nil {
				commands = append(commands, spec.Name)
			}
		}
		for _, call := range few.expand(short(c.setup + ";" + c.calls)) {
			if call[0] == "FT.CREATE" {
				defined = append(defined, call...)
			}
		}
	}
	for spec := range engine.Table.Each {
		if spec.InFSM() && (spec.Is(command.Write) || spec.RunsScript()) && !slices.Contains(commands, spec.Name) {
			t.Errorf("the command %s has no case", spec.Name)
		}
	}
	for _, d := range typeregistry.All {
		if d.Values != nil && !slices.Contains(groups, d.Values.Name) {
			t.Errorf("the type %s has no group of cases", d.Values.Name)
		}
	}
	for _, word := range append([]string{"HASH", "JSON", "FLAT", "HNSW", "FILTER"}, schema.TypeNames...) {
		if !slices.Contains(defined, word) {
			t.Errorf("no case has an index with %s", word)
		}
	}
}
