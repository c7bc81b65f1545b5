package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A recording is a log together with what each entry led to, at each level from first to last.
type recording struct{ first, last Level }

// releasedRecordings were made by the code of their releases, and never change. A release that has a new level adds a
// line here, which freezes the file that was rewritten up to then.
//
// 0.1.0 and 0.2.0 had no recorder. Their own package fsm, built with Go 1.26, applied the entries of 0.3.0's recording
// that their level allows, and the other entries are stored empty. 0.1.0 took a snapshot before each entry, because its
// HGETDEL of an expired field had two results: the field stayed if a snapshot shared the hash, and was dropped
// otherwise. Every later release keeps the field.
var releasedRecordings = []recording{
	{release.Level010, release.Level010},             // 0.1.0
	{release.LevelCompat, release.LevelCompat},       // 0.2.0
	{release.Level010, release.LevelDocuments},       // 0.3.0
	{release.LevelServerIDs, release.LevelServerIDs}, // 0.4.0
	{release.Level050, release.Level050},
	{release.Level060, release.Level060},
	{release.Level070, release.Level070},
	{release.Level100, release.Level100},
	{release.Level110, release.Level110},
	{release.Level120, release.Level120},
}

// unreleasedRecording covers the levels that may still change. It is empty if first is above last.
var unreleasedRecording = recording{releasedRecordings[len(releasedRecordings)-1].last + 1, LevelNewest}

const rewriteRecording = "go test ./fsm -run TestRecordedLog -rewrite"

func (r recording) file() string { return fmt.Sprintf("testdata/recorded/level-%d.log.gz", r.last) }

// A chapter is the log of one cluster, from its EntryInit on.
type chapter struct {
	name    string
	entries []recordedEntry
}

type recordedEntry struct {
	data []byte
	// sums has the checksum of the outcome at each level. The entry is skipped at the levels that are missing.
	sums map[Level]uint32
}

// TestRecordedLog holds every level to its meaning (docs/adr/0057). Each entry must give the recorded reply and leave
// the recorded amount of memory in use, and each EntryCompare must find the recorded digest.
//
// If a released level fails, this build would diverge from that release, whether the cause is a change of ours, of Go
// or of a library. If only the unreleased level fails and that is intended, record it again with -rewrite.
//
//test:rewrite
//test:arm64
func TestRecordedLog(t *testing.T) {
	all := releasedRecordings
	if r := unreleasedRecording; r.first <= r.last {
		if *rewrite {
			r.write(t, recordChapters(t, r))
		}
		all = append([]recording{r}, all...)
	}
	for _, r := range all {
		chapters := r.read(t)
		for level := r.first; level <= r.last; level++ {
			t.Run(fmt.Sprintf("level %d of recording %d", level, r.last), func(t *testing.T) {
				seen := logCoverage{}
				for i, c := range chapters {
					// In a short run, the levels below a recording's last one take turns at the chapters.
					if level == r.last || (i+int(level))%testenv.Size(5, 1) == 0 {
						c.check(t, level, seen)
					}
				}
				if level == LevelNewest && !t.Failed() {
					seen.check(t)
				}
			})
		}
	}
}

// check replays a chapter up to the first entry that differs.
func (c *chapter) check(t *testing.T, level Level, seen logCoverage) {
	if c.name == chapterOfMath && level < release.LevelDocuments && runtime.GOARCH != "amd64" {
		return // Scripts use Go's package math at these levels, whose last bits depend on the processor.
	}
	advice := "a released level must never change: make the new behaviour depend on the newest level"
	if level >= unreleasedRecording.first {
		advice = "if the change is intended, run " + rewriteRecording
	}
	p := &logPlayer{t: t, m: newMachine(), level: level}
	for i, e := range c.entries {
		want, applies := e.sums[level]
		if !applies {
			p.skip()
			continue
		}
		got := p.apply(e.data)
		if got.sum() != want {
			t.Errorf("%s, entry %d, differs from the recording:\n%s\n%s\n%s", c.name, i+1, describeEntry(e.data), got, advice)
			return
		}
		if level == LevelNewest {
			seen.add(p.m, e.data, got)
		}
	}
}

// logPlayer applies the entries of a chapter as a cluster of one level would have logged them.
type logPlayer struct {
	t     testing.TB
	m     *machine
	level Level
}

// entryOutcome is what an entry has led to.
type entryOutcome struct {
	replies []respclient.Value
	// bytes is the size of the data as the budget counts it, which decides the fate of later writes.
	bytes  int64
	digest string // only for an EntryCompare
	waiter uint64 // the id of the call, if it has blocked
}

func (p *logPlayer) skip() {
	index := p.m.Index() + 1
	b := p.m.Begin()
	defer b.End()
	b.Skip(index)
}

func (p *logPlayer) apply(data []byte) (o entryOutcome) {
	h, body, err := DecodeEntry(data)
	testenv.Must(p.t, err)
	if h.Kind == EntryInit {
		var g Genesis
		testenv.Must(p.t, json.Unmarshal(body, &g))
		g.Level = min(g.Level, p.level)
		body = toJSON(p.t, g)
	}
	rec := &replytest.Recorder{Proto: 3}
	p.m.SetBlockedClients(oneClient{rec})
	targets := []Target{{Units: len(body), Reply: rec, OnBlocked: func(id uint64) { o.waiter = id }}}
	testenv.Must(p.t, p.m.Apply(p.m.Index()+1, append(AppendEntryHeader(nil, h), body...), targets))
	if what := p.m.TakePanic(); what != "" {
		p.t.Fatalf("%s: %s", describeEntry(data), what)
	}
	o.replies, _ = rec.Take()
	o.bytes = p.m.core.DBs[0].Total.Bytes
	if s := p.m.TakeCheckpoint(); s != nil {
		o.digest = s.Digest(func(w io.Writer) io.Writer { return w })
	}
	return o
}

func (o entryOutcome) sum() uint32 {
	return crc32.ChecksumIEEE(appendValues(binary.AppendVarint([]byte(o.digest), o.bytes), o.replies))
}

func appendValues(dst []byte, values []respclient.Value) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(values)))
	for _, v := range values {
		dst = binary.AppendVarint(append(dst, byte(v.Kind)), v.Int)
		dst = appendValues(store.AppendString(dst, v.Str), v.Elems)
	}
	return dst
}

func (o entryOutcome) String() string {
	if o.digest != "" {
		return "the digest is " + o.digest + "; an entry since the last comparison has left another state"
	}
	return fmt.Sprintf("the reply is %.500s, and the data count as %d bytes", fmt.Sprint(rendered(o.replies)), o.bytes)
}

// recordedCalls returns the calls of an EntryCalls with their specs.
func recordedCalls(data []byte) (calls []command.Call) {
	h, body, _ := DecodeEntry(data)
	if h.Kind != EntryCalls {
		return nil
	}
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		for _, c := range u.Calls {
			_, args, _ := acl.CutUser(c.Args)
			calls = append(calls, command.Call{DB: c.DB, Spec: lookupLogged(args), Args: append([][]byte(nil), args...)})
		}
	}
	return calls
}

func describeEntry(data []byte) string {
	h, body, _ := DecodeEntry(data)
	if calls := recordedCalls(data); len(calls) == 1 {
		return fmt.Sprintf("%.200q", calls[0].Args)
	}
	return fmt.Sprintf("%s %.200q", h.Kind, body)
}

// logCoverage has the kinds of entries that were applied, the commands that succeeded, and the types in digests.
type logCoverage map[string]bool

func (seen logCoverage) add(m *machine, data []byte, o entryOutcome) {
	h, _, _ := DecodeEntry(data)
	seen["the entry "+h.Kind.String()] = true
	if calls := recordedCalls(data); len(calls) == 1 && len(o.replies) > 0 && calls[0].Spec != nil {
		if name := calls[0].Spec.Name; !o.replies[0].IsError() || name == "feed|_oom" { // That one only ever fails.
			seen["the command "+name] = true
		}
	}
	if o.digest != "" {
		for it := range m.core.DBs[0].Each {
			seen[fmt.Sprint("the kind of value ", int(it.Kind()))] = true
		}
	}
}

func (seen logCoverage) check(t *testing.T) {
	var all []string
	for kind := range EntryKind(math.MaxUint8) {
		if kind.Known() {
			all = append(all, "the entry "+kind.String())
		}
	}
	for s := range testTable().Each {
		if s.InFSM() && (s.Is(command.Write) || s.MayLog()) {
			all = append(all, "the command "+s.Name)
		}
	}
	for s := range logTable.Each {
		all = append(all, "the command "+s.Name)
	}
	for _, typ := range typeregistry.All {
		if typ.Values != nil {
			all = append(all, fmt.Sprint("the kind of value ", int(typ.Values.Kind)))
		}
	}
	for _, what := range all {
		if !seen[what] {
			t.Errorf("the recording lacks %s: use it in testdata/script or recorded_cases_test.go, and run %s",
				what, rewriteRecording)
		}
	}
}

// write stores a recording as text. The line "# NAME" begins a chapter. Every other line is an entry, quoted, after
// pairs of LEVEL:CHECKSUM. A checksum holds from its level up to the next pair's.
func (r recording) write(t *testing.T, chapters []chapter) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	for _, c := range chapters {
		fmt.Fprintln(z, "#", c.name)
		for _, e := range c.entries {
			for level := r.first; level <= r.last; level++ {
				if sum, applies := e.sums[level]; applies && sum != e.sums[level-1] {
					fmt.Fprintf(z, "%d:%08x ", level, sum)
				}
			}
			fmt.Fprintf(z, "%+q\n", e.data)
		}
	}
	testenv.Must(t, z.Close())
	testenv.WriteFile(t, r.file(), packed.Bytes())
}

func (r recording) read(t *testing.T) (chapters []chapter) {
	z, err := gzip.NewReader(bytes.NewReader(testenv.ReadFile(t, r.file())))
	testenv.Must(t, err)
	text, err := io.ReadAll(z)
	testenv.Must(t, err)
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		if name, ok := strings.CutPrefix(line, "# "); ok {
			chapters = append(chapters, chapter{name: name})
			continue
		}
		c := &chapters[len(chapters)-1]
		c.entries = append(c.entries, r.parseEntry(t, line))
	}
	return chapters
}

func (r recording) parseEntry(t *testing.T, line string) recordedEntry {
	quote := strings.IndexByte(line, '"')
	data, err := strconv.Unquote(line[quote:])
	testenv.Must(t, err)
	e := recordedEntry{data: []byte(data), sums: map[Level]uint32{}}
	for pair := range strings.FieldsSeq(line[:quote]) {
		var from Level
		var sum uint32
		_, err := fmt.Sscanf(pair, "%d:%x", &from, &sum)
		testenv.Must(t, err)
		for level := from; level <= r.last; level++ {
			e.sums[level] = sum
		}
	}
	return e
}
