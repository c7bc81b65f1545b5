package fsm

import (
	"bytes"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// recordChapters logs the behaviour scripts and recordedCases, and notes the outcomes at each level of r.
func recordChapters(t *testing.T, r recording) (chapters []chapter) {
	record := func(name string, write func(*logRecorder)) {
		rec := &logRecorder{logPlayer: logPlayer{t, newMachine(), LevelNewest}, t: t, now: testTime, probed: map[string]bool{}}
		write(rec)
		rec.compare()
		chapters = append(chapters, rec.chapter(name, r))
	}
	for _, s := range loadScripts(t) {
		if !s.Server {
			record(s.Name, func(rec *logRecorder) {
				rec.begin(LevelNewest)
				_, err := s.Run(rec)
				testenv.Must(t, err)
			})
		}
	}
	for _, c := range recordedCases {
		record(c.name, c.write)
	}
	return chapters
}

// logRecorder writes one chapter. It applies each entry at once, so that the next can depend on the reply.
type logRecorder struct {
	logPlayer
	t       *testing.T
	now     int64
	entries [][]byte
	from    []Level // the lowest level at which each entry can be in a log
	writes  int     // since the last comparison
	// probed has the commands whose charges this chapter has recorded. With probeAll it records those of every call.
	probed   map[string]bool
	probeAll bool
}

// writesPerComparison keeps the recording small, since each level has digests of its own.
const writesPerComparison = 16

func (rec *logRecorder) chapter(name string, r recording) chapter {
	c := chapter{name: name}
	for _, data := range rec.entries {
		c.entries = append(c.entries, recordedEntry{data, map[Level]uint32{}})
	}
	for level := r.first; level <= r.last; level++ {
		p := logPlayer{rec.t, newMachine(), level}
		for i, e := range c.entries {
			if level < rec.from[i] {
				p.skip()
			} else {
				e.sums[level] = p.apply(e.data).sum()
			}
		}
	}
	return c
}

func (rec *logRecorder) begin(level Level) {
	rec.log(release.Level010, EntryInit, toJSON(rec.t, Genesis{ClusterID: "test", HashKey0: 1, HashKey1: 2, Databases: 16, Level: level}))
}

func (rec *logRecorder) entry(k EntryKind, body []byte) []byte {
	return append(AppendEntryHeader(nil, EntryHeader{Kind: k, Time: rec.now, Seed: uint64(rec.now) * 7919}), body...)
}

func (rec *logRecorder) log(from Level, k EntryKind, body []byte) entryOutcome {
	return rec.add(from, rec.entry(k, body))
}

func (rec *logRecorder) add(from Level, data []byte) entryOutcome {
	rec.entries = append(rec.entries, data)
	rec.from = append(rec.from, from)
	return rec.apply(data)
}

func (rec *logRecorder) compare() {
	rec.writes = 0
	rec.log(release.Level010, EntryCompare, nil)
}

// do logs a command line, followed by arguments that may have blanks.
func (rec *logRecorder) do(line string, more ...string) respclient.Value {
	return rec.call(0, words(append(strings.Fields(line), more...)...))
}

// must is do for a command that has to succeed.
func (rec *logRecorder) must(line string, more ...string) {
	if v := rec.do(line, more...); v.IsError() {
		rec.t.Fatalf("%.100s %.100q: %s", line, more, v.Str)
	}
}

// readsIndex reports whether a command answers from what only one node has.
func readsIndex(s *command.Spec) bool {
	return s.Module == command.SearchModule && !s.Is(command.Write) && len(s.Keys) == 0 &&
		s.Name != "ft.syndump" && s.Name != "ft.dictdump"
}

// call logs a call. Reads are logged too, because a script can store what they return.
func (rec *logRecorder) call(db int, args [][]byte) respclient.Value {
	s := lookupLogged(args)
	if s == nil || !s.InFSM() || !s.ArityOK(len(args)) || nodeLocal[s.Name] || readsIndex(s) {
		return respclient.Value{Kind: respclient.Error, Str: "ERR the log has no part in this reply"}
	}
	if rec.writes > 0 && strings.HasPrefix(s.Name, "flush") || rec.writes == writesPerComparison {
		rec.compare()
	}
	if !s.Is(command.ReadOnly) {
		rec.writes++
	}
	rec.now++
	from, body := Level(s.Level), command.AppendCall(nil, db, args)
	limited := rec.probe(s, body)
	o := rec.log(from, EntryCalls, body)
	if limited {
		rec.setPeak(0)
		if o.replies[0].IsError() { // The refused attempt has left a script in the cache, which takes room.
			o = rec.log(from, EntryCalls, body)
		}
	}
	if len(o.replies) == 0 {
		o = rec.log(from, EntryUnblock, AppendUnblock(nil, o.waiter, command.UnblockTimeout))
	}
	return o.replies[0]
}

// probe records to the byte what the budget charges for a call. It finds the smallest budget that does not change the
// reply, logs the call under one byte less, and leaves that budget in force. It reports whether it has done so.
func (rec *logRecorder) probe(s *command.Spec, body []byte) bool {
	const peakMax = 1 << 28
	if rec.probed[s.Name] && !rec.probeAll || s.Is(command.Blocking) {
		return false
	}
	before := snapshotOf(rec.t, rec.m)
	under := func(peak int) []respclient.Value {
		p := logPlayer{rec.t, restored(rec.t, before), LevelNewest}
		p.apply(rec.entry(EntryBudget, toJSON(rec.t, Budget{Peak: int64(peak)})))
		return p.apply(rec.entry(EntryCalls, body)).replies
	}
	free := under(0)
	fits := func(peak int) bool { return slices.EqualFunc(under(peak), free, equalValues) }
	if free[0].IsError() || fits(1) {
		return false
	}
	rec.probed[s.Name] = true
	least := 1 + sort.Search(peakMax, func(n int) bool { return fits(n + 1) })
	rec.setPeak(least - 1)
	rec.log(max(release.LevelGuards, Level(s.Level)), EntryCalls, body)
	rec.setPeak(least)
	return true
}

func (rec *logRecorder) setPeak(peak int) {
	rec.log(release.LevelGuards, EntryBudget, toJSON(rec.t, Budget{Peak: int64(peak)}))
}

// Open implements replytest.Target.
func (rec *logRecorder) Open() (replytest.Conn, error) { return &logRecorderConn{rec: rec}, nil }

// Wait implements replytest.Target.
func (rec *logRecorder) Wait(d time.Duration) { rec.now += d.Milliseconds() }

type logRecorderConn struct {
	rec *logRecorder
	db  int
}

func (*logRecorderConn) Close() error { return nil }

func (c *logRecorderConn) Do(args ...string) (v respclient.Value, err error) {
	switch strings.ToLower(args[0]) {
	case "select":
		c.db, err = strconv.Atoi(args[1])
	case "hello": // The protocol is not in the log.
	default:
		return c.rec.call(c.db, words(args...)), nil
	}
	return respclient.Value{Kind: respclient.Simple, Str: "OK"}, err
}

// addLog appends a log that has one quoted entry in each line.
func (rec *logRecorder) addLog(from Level, log []byte) {
	for line := range bytes.Lines(log) {
		data, err := strconv.Unquote(string(bytes.TrimSpace(line)))
		testenv.Must(rec.t, err)
		if len(rec.entries) == 0 { // The EntryInit is needed at every level.
			rec.add(release.Level010, []byte(data))
		} else {
			rec.add(from, []byte(data))
		}
		if len(rec.entries)%4 == 0 {
			rec.compare()
		}
	}
}
