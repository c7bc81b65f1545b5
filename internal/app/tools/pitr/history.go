package pitr

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// History lists the changes of one key, oldest first.
type History struct {
	Changes []Change `json:"changes"`
	// Earlier counts the changes that the limit has dropped. It is 0 only if there are none, and may otherwise include
	// writes that have left the key as it was.
	Earlier  int           `json:"earlier"`
	Searched archive.Range `json:"searched"`
	// ReachesEnd and Incomplete are those of Found.
	Incomplete bool     `json:"incomplete,omitempty"`
	ReachesEnd bool     `json:"reaches_end"`
	Warnings   []string `json:"warnings,omitempty"`
}

// Change is a write with its result.
type Change struct {
	Match
	// Value describes the key after the write. Of the commands that share a position only the last has it, because no
	// other client could see the key between them.
	Value string `json:"value,omitempty"`
}

var patternEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// widening is the factor by which History raises its limit if too few of the newest writes have changed the key.
const widening = 16

// History finds the changes of a key within the query's times and limit. Only values tell whether a write has changed
// anything, and a large value with many changes is dear to read. So it looks at the newest writes, and at more only if
// those are not enough.
func (s *Source) History(ctx context.Context, db int, key string, q Query) (*History, error) {
	if _, err := s.pinCluster(ctx); err != nil {
		return nil, err
	}
	q.Keys, q.Databases = []string{patternEscaper.Replace(key)}, []int{db}
	limit := q.Limit
	for q.Limit += min(limit, widening); ; q.Limit *= widening {
		h, err := s.newestChanges(ctx, db, key, q)
		if err != nil {
			return nil, err
		}
		if surplus := len(h.Changes) - limit; limit > 0 && surplus > 0 {
			h.Changes, h.Earlier = h.Changes[surplus:], h.Earlier+surplus
			return h, nil
		} else if h.Earlier == 0 {
			return h, nil
		}
	}
}

// newestChanges searches for writes that may have changed a key. A second replay then reads the key around each.
func (s *Source) newestChanges(ctx context.Context, db int, key string, q Query) (*History, error) {
	found, err := s.Search(ctx, q)
	if err != nil {
		return nil, err
	}
	h := &History{
		Changes: []Change{}, Earlier: found.Total - len(found.Matches), Searched: found.Searched,
		ReachesEnd: found.ReachesEnd, Warnings: found.Warnings, Incomplete: found.Incomplete,
	}
	matches := slices.DeleteFunc(found.Matches, func(m Match) bool { return swapsOthers(m, db) })
	if len(matches) == 0 {
		return h, nil
	}
	q.Since = matches[0].Time
	r := &valueReader{search: &search{Source: s, Query: q}, db: db, key: key, results: map[string]writeResult{}}
	if err := r.readAround(ctx, matches); err != nil {
		return nil, err
	}
	var previous content.Value
	for len(matches) > 0 {
		n := 1
		for n < len(matches) && matches[n].Position == matches[0].Position {
			n++
		}
		result, ofThisShard := r.results[matches[0].Position]
		changes := result.changesAmong(matches[:n], ofThisShard)
		if ofThisShard && len(changes) > 0 {
			changes[len(changes)-1].Value = describeAfter(previous, result.value)
			previous = result.value
		}
		h.Changes, matches = append(h.Changes, changes...), matches[n:]
	}
	return h, nil
}

// writeResult is what the commands of one position have done to a key.
type writeResult struct {
	value content.Value
	// existed is set if the key was there before, and same if it has the same DUMP and expiry time afterwards.
	existed, same bool
}

// changesAmong returns those of the matches of one position that have changed the key.
func (w writeResult) changesAmong(matches []Match, ofThisShard bool) (changes []Change) {
	for _, m := range matches {
		flushesNothing := m.is("flushdb", "flushall") && !w.existed && len(changes) == 0
		if !flushesNothing && (ofThisShard || !m.AnyKey) {
			changes = append(changes, Change{Match: m})
		}
	}
	// Of several commands one may undo the other, as when a blocked client takes what was pushed.
	if len(changes) == 1 && w.same && showsInDump(changes[0].Match) {
		return nil
	}
	return changes
}

// showsInDump reports whether a DUMP would show the effect of a match. It has no compaction rules, and none can be
// taken of a key that has expired and is yet to be removed.
func showsInDump(m Match) bool {
	return !m.is("ts.createrule", "ts.deleterule") && (m.Cause == "" || m.AnyKey)
}

// swapsOthers reports whether a match is a SWAPDB that leaves a database alone.
func swapsOthers(m Match, db int) bool {
	if !m.is("swapdb") {
		return false
	}
	first, _ := strconv.Atoi(m.Command[1].String()) // The command has succeeded, so both are numbers.
	second, _ := strconv.Atoi(m.Command[2].String())
	return (first == db) == (second == db)
}

// is reports whether a match is a command with one of the names, which are in lower case.
func (m Match) is(names ...string) bool {
	return len(m.Command) > 0 && slices.Contains(names, strings.ToLower(m.Command[0].String()))
}

// describeAfter shows the part that has changed if the beginning of a long value would hide it.
func describeAfter(previous, value content.Value) string {
	if previous.String() != value.String() || previous.Equal(value) {
		return value.String()
	}
	_, after := content.Contrast(previous, value)
	return after
}

// pinCluster chooses the cluster once, for callers that replay it several times.
func (s *Source) pinCluster(ctx context.Context) (*archive.Cluster, error) {
	c, err := s.cluster(ctx)
	if err == nil {
		s.Cluster = c.ID
	}
	return c, err
}

// valueReader reads a key before and after some positions of a replay.
type valueReader struct {
	search  *search
	db      int
	key     string
	results map[string]writeResult // by position
}

func (r *valueReader) readAround(ctx context.Context, matches []Match) error {
	units := map[string][]int{} // by the position of their entry
	for _, m := range matches {
		entry, number, _ := strings.Cut(m.Position, ".")
		unit, _ := strconv.Atoi(number) // It is 0 for a change that no command has made.
		units[entry] = append(units[entry], unit)
	}
	return r.search.run(ctx, func(m *fsm.Machine, e archive.Entry, _ fsm.EntryHeader) error {
		wanted := units[r.position(e, 0)]
		if len(wanted) == 0 || r.db >= m.Databases() {
			return e.Apply(m)
		}
		slices.Sort(wanted)
		return r.apply(m, e, slices.Compact(wanted))
	})
}

func (r *valueReader) position(e archive.Entry, unit int) string {
	return r.search.prefix + archive.Position{Index: e.Index, Command: unit}.String()
}

// apply reads the key between the commands of one entry, as a node does for a client's pipeline.
func (r *valueReader) apply(m *fsm.Machine, e archive.Entry, units []int) error {
	reads := []command.Call{r.call("pexpiretime"), r.call("dump")}
	options := command.ReadOptions{NoTouch: true}
	first := &dumpReply{Reply: command.Discard}
	m.View(reads, options, first)
	var targets []fsm.Target
	done, latest := 0, first
	dumpAfter := func(unit int) *dumpReply {
		if n := unit - done; n > 0 {
			done, latest = unit, &dumpReply{Reply: command.Discard}
			calls := []command.PipelinedRead{{Units: n, Call: reads[0]}, {Units: n, Call: reads[1]}}
			targets = append(targets, fsm.Target{Units: n, Reply: latest, Reads: &command.PipelinedReads{Calls: calls, Options: options}})
		}
		return latest
	}
	before, dumps := map[int]*dumpReply{}, map[int]*dumpReply{}
	for _, unit := range units {
		before[unit] = dumpAfter(unit - 1)
		dumps[unit] = dumpAfter(unit)
	}
	if err := m.Apply(e.Index, e.Data, targets); err != nil {
		return err
	}
	// An expiry precedes the commands of its entry, and what they write is not its result.
	if units[0] == 0 {
		dumps[0] = &dumpReply{Reply: command.Discard}
		if len(targets) == 0 {
			m.View(reads, options, dumps[0])
		}
	}
	for unit, d := range dumps {
		// A replayed shard knows no address to redirect to, so this is its answer for the key of another.
		if errcode.Reply(d.refusal).Is(errcode.TryAgain, errcode.ClusterDown) {
			continue
		}
		value, err := d.decode()
		if err != nil {
			return err
		}
		old := before[unit]
		r.results[r.position(e, unit)] = writeResult{value: value, existed: old.payload != nil || old.refusal != "", same: d.equals(old)}
	}
	return nil
}

func (r *valueReader) call(name string) command.Call {
	return command.Call{Spec: engine.Table.Get(name), Args: [][]byte{[]byte(name), []byte(r.key)}, DB: r.db}
}

// dumpReply keeps the last replies that it gets, which are those of PEXPIRETIME and DUMP.
type dumpReply struct {
	command.Reply
	expireAt int64
	payload  []byte
	refusal  string
}

func (d *dumpReply) Int(n int64)       { d.expireAt = n }
func (d *dumpReply) Bulk(b []byte)     { d.payload, d.refusal = slices.Clone(b), "" }
func (d *dumpReply) Null()             { d.payload, d.refusal = nil, "" }
func (d *dumpReply) Error(text string) { d.refusal = text }

// equals reports whether two replies surely show the same key.
func (d *dumpReply) equals(o *dumpReply) bool {
	return d.refusal == "" && o.refusal == "" && d.expireAt == o.expireAt && bytes.Equal(d.payload, o.payload)
}

// decode loads the value into an empty machine, whose time is so early that nothing expires.
func (d *dumpReply) decode() (content.Value, error) {
	if d.refusal != "" {
		return content.Value{Err: respclient.ReplyError(d.refusal)}, nil
	} else if d.payload == nil {
		return content.Value{}, nil
	}
	const key, dawn = "key", 1
	m := fsm.New()
	if err := Advance(m, dawn); err != nil {
		return content.Value{}, err
	}
	expireAt := strconv.AppendInt(nil, max(d.expireAt, 0), 10)
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls, Time: dawn})
	entry = command.AppendCall(entry, 0, [][]byte{[]byte("restore"), []byte(key), expireAt, d.payload, []byte("absttl")})
	if err := m.Apply(m.Index()+1, entry, []fsm.Target{{Units: 1, Reply: d}}); err != nil {
		return content.Value{}, err
	} else if d.refusal != "" {
		return content.Value{Err: respclient.ReplyError(d.refusal)}, nil
	}
	values, err := content.Read(content.OnMachine(m), 0, []string{key})
	if err != nil {
		return content.Value{}, err
	}
	return values[0], nil
}

// Advance sets the log time of a machine that no log feeds, and gives it the newest level, since a backup has none.
func Advance(m *fsm.Machine, timeMilli int64) error {
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryLevel, Time: timeMilli, Corrections: m.TimeCorrections()})
	return m.Apply(m.Index()+1, binary.LittleEndian.AppendUint32(entry, uint32(fsm.LevelNewest)), nil)
}
