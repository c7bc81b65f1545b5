package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Query corresponds to the flags of "redoubt archive search". A match must fit each kind of condition that is given.
type Query struct {
	Commands     []string
	Keys         []string // patterns
	Databases    []int
	Since, Until string // see ParseTime
	// Limit is how many of the newest matches are kept, or 0 for all.
	Limit int
}

// Found is the result of a search.
type Found struct {
	// Matches are oldest first. Total also counts the earlier ones that the limit has dropped.
	Matches []Match `json:"matches"`
	Total   int     `json:"total"`
	// Searched spans the time that was searched.
	Searched archive.Range `json:"searched"`
	// ReachesEnd is set if the archive ends before the time that was asked for does.
	ReachesEnd bool     `json:"reaches_end"`
	Warnings   []string `json:"warnings,omitempty"`
	// Incomplete is set if a gap or damage has kept a part of that time from being searched.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Match is a command that was run, or a change without a command.
type Match struct {
	Time      string `json:"time"`
	TimeMilli int64  `json:"time_ms"`
	// Position is what --before takes. All commands of a script or transaction have the same.
	Position string `json:"position"`
	// Timeline is set if the position is not on the current one.
	Timeline string `json:"timeline,omitempty"`
	DB       int    `json:"db"`
	User     string `json:"user,omitempty"`
	// Command has the first argsMax words, of Words in all. Without any, Cause says what has happened instead.
	Command []Word `json:"command"`
	Words   int    `json:"words"`
	Cause   string `json:"cause,omitempty"`
	// Script has the first two words of the EVAL or FCALL that ran the command.
	Script []Word `json:"script,omitempty"`
	Txn    bool   `json:"transaction,omitempty"`
	// Keys has the first argsMax of the changed keys that fit the query. AnyKey is set if all may have changed.
	Keys   []Word `json:"keys"`
	AnyKey bool   `json:"any_key,omitempty"`

	shard *archive.Shard
}

// argsMax limits the words and the keys of a Match.
const argsMax = 32

type search struct {
	*Source
	Query
	since, until int64
	found        Found
	inspect      applier
	units        command.UnitReader
	// The other fields belong to the shard that is being searched.
	shard               *archive.Shard
	prefix, oldTimeline string
	recent              []Match
	// lastSlots is the state of the slots where the replay has ended.
	lastSlots *slots.State
}

// Search replays the source and lists what fits the query. A command that has failed and changed nothing is left out.
func (s *Source) Search(ctx context.Context, q Query) (*Found, error) {
	x := &search{Source: s, Query: q, found: Found{Matches: []Match{}}}
	if err := x.run(ctx, x.collect); err != nil {
		return nil, err
	}
	if x.found.Searched.To.Index == 0 {
		x.warnf("the archive has nothing in that time")
	}
	slices.SortStableFunc(x.found.Matches, func(a, b Match) int { return cmp.Compare(a.TimeMilli, b.TimeMilli) })
	x.found.Matches = x.newest(x.found.Matches)
	return &x.found, nil
}

// applier applies an entry in the time of a search, and takes note of what it looks for.
type applier func(*fsm.Machine, archive.Entry, fsm.EntryHeader) error

// run replays one shard after the other.
func (x *search) run(ctx context.Context, inspect applier) error {
	c, err := x.cluster(ctx)
	if err != nil {
		return err
	}
	if err := x.parse(); err != nil {
		return err
	}
	x.inspect = inspect
	for _, shard := range c.Shards {
		x.shard, x.prefix, x.lastSlots = shard, positionPrefix(c, shard), nil
		if err := x.searchShard(ctx, shard); err != nil {
			return inShard(c, shard.ID, err)
		}
		if x.Shard == "" && x.temp == "" { // Otherwise the operator has chosen the shards.
			for _, id := range lackingShards(c, x.lastSlots) {
				x.missf("the archive lacks shard %.8s of this cluster", id)
			}
		}
		x.found.Matches, x.recent = append(x.found.Matches, x.newest(x.recent)...), nil
	}
	return nil
}

func (x *search) parse() (err error) {
	now := time.Now()
	if x.Since != "" {
		x.since, err = ParseTime(x.Since, now)
	}
	if x.Until != "" && err == nil {
		x.until, err = ParseTime(x.Until, now)
	}
	if err == nil && x.until != 0 && x.until < x.since {
		err = errors.New("--until is earlier than --since")
	}
	x.Commands = slices.Clone(x.Commands)
	for i, name := range x.Commands {
		x.Commands[i] = strings.Join(strings.Fields(strings.ToLower(strings.ReplaceAll(name, "|", " "))), " ")
		if first, _, _ := strings.Cut(x.Commands[i], " "); first != "acl" && engine.Table.Get(first) == nil {
			return fmt.Errorf("%q is not a command that the log can have", name)
		}
	}
	return err
}

func (x *search) newest(matches []Match) []Match {
	if x.Limit > 0 && len(matches) > x.Limit {
		return slices.Delete(matches, 0, len(matches)-x.Limit)
	}
	return matches
}

func (x *search) warnf(format string, args ...any) {
	x.found.Warnings = append(x.found.Warnings, fmt.Sprintf(format, args...))
}

// missf warns of a part of the query's time that was not searched.
func (x *search) missf(format string, args ...any) {
	x.found.Incomplete = true
	if text := fmt.Sprintf(format, args...); !slices.Contains(x.found.Warnings, text) {
		x.warnf("%s", text)
	}
}

// covers reports whether any of a stretch is in the time of the query.
func (x *search) covers(r archive.Range) bool {
	return r.To.Time >= x.since && (x.until == 0 || r.From.Time <= x.until)
}

func (x *search) searchShard(ctx context.Context, shard *archive.Shard) error {
	t, err := x.timeline(shard, archive.Target{Time: x.until})
	if err != nil {
		return err
	}
	x.found.ReachesEnd = x.found.ReachesEnd || x.until == 0 || x.until > t.Through
	x.oldTimeline = ""
	if t != shard.Timelines[0] {
		x.oldTimeline = t.ID
	} else if t.Parent != "" && len(x.Timelines) == 0 && t.Began >= x.since {
		x.warnf("writes that the cluster has lost are not listed; --timeline %s has those after %s", t.Parent, t.Left)
	}
	if since := x.into.lacks[shard.ID]; since != 0 && x.temp == "" && (x.until == 0 || since <= x.until) {
		x.missf("the cluster's writes since %s have not reached the archive", archive.FormatTime(since))
	}
	if len(t.Ranges) == 0 && x.covers(archive.Range{To: t.End}) {
		x.missf("the entries up to %s were not searched, because the archive has no base for them", t.End)
	}
	gaps := t.Gaps()
	if !t.Whole() && len(t.Ranges) > 0 {
		gaps = append(gaps, archive.Range{From: t.Ranges[len(t.Ranges)-1].To, To: t.End})
	}
	for _, gap := range gaps {
		if x.covers(gap) {
			x.missf("the gap between %s and %s was not searched", gap.From, gap.To)
		}
	}
	for _, r := range t.Ranges {
		for x.covers(r) && r.From.Index != 0 && r.From.Index < r.To.Index {
			if r.From, err = x.searchRange(ctx, t, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// searchRange searches a range. If damage stops it, it returns the next point that works.
func (x *search) searchRange(
	ctx context.Context, t *archive.Timeline, r archive.Range,
) (next archive.Point, err error) {
	from, to := archive.Through(r.From.Index), archive.Through(r.To.Index)
	if x.since > r.From.Time {
		from = archive.Target{Time: x.since - 1}
	}
	if x.until != 0 && x.until < r.To.Time {
		to = archive.Target{Time: x.until}
	}
	reader, end := x.beginProgress("searched", replayBytes(t, from, to))
	defer end()
	p, err := reader.Play(ctx, t, from, archive.Options{Setup: pauseIndexes, Apply: x.apply})
	if err == nil {
		defer p.Close()
		err = p.Run(to)
		x.lastSlots = p.Machine.Slots()
		all, first := &x.found.Searched, archive.Point{Index: p.Base.Index, Time: max(p.Base.Time, x.since)}
		if all.From.Index == 0 || first.Time < all.From.Time {
			all.From = first
		}
		if p.At().Time >= all.To.Time {
			all.To = p.At()
		}
	}
	if e, ok := errors.AsType[*archive.UnreachableError](err); ok && e.Cause != nil {
		x.missf("not everything was searched: %s", e)
		if e.Later.Index <= r.From.Index {
			return next, nil
		}
		return e.Later, nil
	}
	return next, err
}

func (x *search) apply(m *fsm.Machine, e archive.Entry) error {
	h, _, ok := e.Header()
	if !ok || h.Time < x.since || h.Kind == fsm.EntrySlots { // Keys that move to another shard do not change.
		return e.Apply(m)
	}
	if x.prefix != "" && m.Slots() == nil && ownedBy(x.shard, m).Empty() { // It had not joined the cluster yet.
		return e.Apply(m)
	}
	return x.inspect(m, e, h)
}

func (x *search) collect(m *fsm.Machine, e archive.Entry, h fsm.EntryHeader) error {
	if x.lacksCommands(e, h) {
		return e.Apply(m)
	}
	return m.Trace(e.Index, e.Data, e.Units(), func(effect *fsm.Effect) {
		if args := asTyped(effect.Args); x.fits(effect, args) {
			x.add(e.Index, h, effect, args)
		}
	})
}

// lacksCommands reports whether the calls of an entry show that it runs none of the query's commands. Such an entry
// needs no trace, which takes about as long as applying it. That is known only for plain commands on keys: any other
// call may be a script, or stand for calls that earlier entries have carried.
func (x *search) lacksCommands(e archive.Entry, h fsm.EntryHeader) bool {
	if len(x.Commands) == 0 || h.Kind != fsm.EntryCalls && h.Kind != fsm.EntryCallsOOM && h.Kind != fsm.EntryForwarded {
		return false
	}
	x.units.Reset(e.Units())
	for u := x.units.Next(); u != nil; u = x.units.Next() {
		for _, c := range u.Calls {
			_, args, _ := acl.CutUser(c.Args)
			if len(args) == 0 || slices.ContainsFunc(x.Commands, func(name string) bool { return isCall(args, name) }) {
				return false
			}
			if spec := engine.Table.Lookup(args); spec == nil || !spec.NamesAllKeys() {
				return false
			}
		}
	}
	return true
}

// asTyped returns a logged call as a client sends it, without secrets. The log has no others than the hashes of
// passwords: AUTH, CONFIG and MIGRATE never get there.
func asTyped(args [][]byte) [][]byte {
	switch {
	case len(args) < 2:
	case string(args[0]) == acl.CallSet:
		return [][]byte{[]byte("ACL"), []byte("SETUSER"), args[1], []byte("(redacted)")}
	case string(args[0]) == acl.CallDelete:
		return append([][]byte{[]byte("ACL"), []byte("DELUSER")}, args[1:]...)
	}
	return args
}

func (x *search) fits(e *fsm.Effect, args [][]byte) bool {
	changed := e.Flushed || len(e.Keys) > 0
	named := func(name string) bool { return isCall(args, name) || isCall(e.Script, name) }
	switch {
	case !changed && (e.Failed || len(x.Commands) == 0 && !isWrite(args)):
		return false
	case !changed && clientuse.IsCheck(args): // "--before DEL" must not stop at a health check.
		return false
	case len(x.Commands) > 0 && !slices.ContainsFunc(x.Commands, named):
		return false
	case e.Flushed:
		return x.inDatabases(e.DB) || !isCall(args, "flushdb")
	case len(x.Keys) == 0 && !changed:
		return x.inDatabases(e.DB)
	}
	return slices.ContainsFunc(e.Keys, x.fitsKey)
}

// isWrite tells the writes that change no key, such as FUNCTION FLUSH, from reads and from writes that had no effect.
func isWrite(args [][]byte) bool {
	spec := engine.Table.Lookup(args)
	return isCall(args, "acl") || spec != nil && spec.Is(command.Write) && !spec.HasKeys()
}

// isCall reports whether a call has a name such as "del", "function" or "function flush".
func isCall(args [][]byte, name string) bool {
	for word := range strings.SplitSeq(name, " ") {
		if len(args) == 0 || !strings.EqualFold(string(args[0]), word) {
			return false
		}
		args = args[1:]
	}
	return true
}

func (x *search) inDatabases(db int) bool {
	return len(x.Databases) == 0 || slices.Contains(x.Databases, db)
}

func (x *search) fitsKey(k fsm.ChangedKey) bool {
	return x.inDatabases(k.DB) && matchesAny(x.Keys, k.Name)
}

var causes = map[fsm.EntryKind]string{
	fsm.EntryEvict: "evicted", fsm.EntryRestore: "restore", fsm.EntryImport: "import",
	fsm.EntryPutBack: "put back for a client that had left",
}

func (x *search) add(index uint64, h fsm.EntryHeader, e *fsm.Effect, args [][]byte) {
	m := Match{
		Time: archive.FormatTime(h.Time), TimeMilli: h.Time, Timeline: x.oldTimeline, DB: e.DB, User: e.User,
		Position: x.prefix + archive.Position{Index: index, Command: e.Unit}.String(),
		Command:  newWords(args, argsMax), Words: len(args), Script: newWords(e.Script, 2), Txn: e.Txn,
		Keys: []Word{}, AnyKey: e.Flushed, shard: x.shard,
	}
	for _, k := range e.Keys {
		if len(m.Keys) < argsMax && x.fitsKey(k) {
			m.Keys = append(m.Keys, newWord(k.Name))
		}
	}
	if len(args) == 0 {
		m.Cause = cmp.Or(causes[h.Kind], "expired")
		if e.Unit > 0 {
			m.Cause = "taken by a blocked client"
		}
		if i := slices.IndexFunc(e.Keys, x.fitsKey); i >= 0 {
			m.DB = e.Keys[i].DB
		}
	}
	x.found.Total++
	if x.recent = append(x.recent, m); len(x.recent) >= 2*x.Limit {
		x.recent = x.newest(x.recent)
	}
}
