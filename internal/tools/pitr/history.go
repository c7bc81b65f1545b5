package pitr

import (
	"context"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/tools/content"
)

// History lists the changes of one key, oldest first.
type History struct {
	Changes []Change `json:"changes"`
	// Earlier counts the changes that the limit has dropped.
	Earlier  int           `json:"earlier"`
	Searched archive.Range `json:"searched"`
	Warnings []string      `json:"warnings,omitempty"`
}

// Change is a write with its result.
type Change struct {
	Match
	// Value describes the key after the write. Of the commands that share a position only the last has it, because no
	// other client could see the key between them.
	Value string `json:"value,omitempty"`
}

var patternEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// History finds the writes to a key within the query's times and limit. A second replay then reads the key after each,
// so that a large value with many changes is read only for those that are listed.
func (s *Source) History(ctx context.Context, db int, key string, q Query) (*History, error) {
	if _, err := s.pinCluster(ctx); err != nil {
		return nil, err
	}
	q.Keys, q.Databases = []string{patternEscaper.Replace(key)}, []int{db}
	found, err := s.Search(ctx, q)
	if err != nil {
		return nil, err
	}
	matches := found.Matches
	h := &History{Changes: []Change{}, Earlier: found.Total - len(matches), Searched: found.Searched, Warnings: found.Warnings}
	if len(matches) == 0 {
		return h, nil
	}
	q.Since = matches[0].Time
	r := &valueReader{search: &search{Source: s, Query: q}, db: db, key: key, values: map[string]content.Value{}}
	if err := r.readAfter(ctx, matches); err != nil {
		return nil, err
	}
	var previous content.Value
	for i, m := range matches {
		value, ofThisShard := r.values[m.Position]
		if !ofThisShard && m.AnyKey { // Another shard was flushed.
			continue
		}
		change := Change{Match: m}
		if ofThisShard && (i+1 == len(matches) || matches[i+1].Position != m.Position) {
			change.Value = describeAfter(previous, value)
			previous = value
		}
		h.Changes = append(h.Changes, change)
	}
	return h, nil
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

// valueReader reads a key at some positions of a replay.
type valueReader struct {
	search *search
	db     int
	key    string
	values map[string]content.Value // by position
}

func (r *valueReader) readAfter(ctx context.Context, matches []Match) error {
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
	dumps := map[int]*dumpReply{}
	var targets []fsm.Target
	done := 0
	for _, unit := range units {
		dumps[unit] = &dumpReply{Reply: command.Discard}
		if n := unit - done; n > 0 {
			calls := []command.PipelinedRead{{Units: n, Call: reads[0]}, {Units: n, Call: reads[1]}}
			targets = append(targets, fsm.Target{Units: n, Reply: dumps[unit], Reads: &command.PipelinedReads{Calls: calls, Options: options}})
		}
		done = unit
	}
	if err := m.Apply(e.Index, e.Data, targets); err != nil {
		return err
	}
	// An expiry precedes the commands of its entry, and what they write is not its result.
	if d := dumps[0]; d != nil && len(targets) == 0 {
		m.View(reads, options, d)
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
		r.values[r.position(e, unit)] = value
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
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryLevel, Time: timeMilli})
	return m.Apply(m.Index()+1, binary.LittleEndian.AppendUint32(entry, uint32(fsm.LevelNewest)), nil)
}
