package ft

import (
	"bytes"
	"encoding/gob"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/internal/search/plan"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/exthash"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The limits of a search.
const (
	// A search in a transaction that writes holds up all later entries, for about 50 ms at most. It may take
	// as much memory as all cursors, up to loggedBytesMax.
	loggedStepsMax = 5_000_000
	loggedBytesMax = 64 << 20
	// heldBytesMax applies where the cluster knows no memory limit.
	heldBytesMax = 4 << 30
)

// These end a search by a panic, and are never replies.
const (
	errMoved     = cmdargs.Error("the read has moved to a copy")
	errAbandoned = cmdargs.Error("the read is abandoned")
)

const errTimeout = cmdargs.Error("Timeout limit was reached")

// reading is one attempt at a command that reads an index. It is the search's meter.
type reading struct {
	tx   *engine.Tx
	call *command.Call
	// state is what the attempt has begun on. If tx has left it, its indexes must not be touched again.
	state  *engine.State
	status *live.Status
	reader live.Reader
	// keys are those that the index is equal to, and clock says which of them have expired. They are database 0 of
	// state and tx, unless the search reads a live.Past.
	keys  *store.Keyspace
	clock store.LogRules

	steps, unpaid int
	bytes, owed   int64
	timeoutMillis int
	stopped       func() bool
}

// withIndexes runs a command that reads an index. If that moves to a copy of the state, it begins again there.
func withIndexes(tx *engine.Tx, c *command.Call, f func(*reading)) {
	switch {
	case tx.Logged() && tx.Scripted:
		panic(cmdargs.Errorf("ERR %s cannot be called by a script that runs on every node, such as one that writes",
			unicode15.ToUpper(c.Spec.Name)))
	case !tx.Logged():
	case !tx.HasClient:
		panic(errAbandoned) // Nobody gets the reply.
	default:
		live.Of(tx.State).Demand(tx.State, store.UnsafeString(c.Args[1]))
	}
	for {
		rd := &reading{tx: tx, call: c, state: tx.State, keys: tx.State.DBs[0], clock: tx}
		rd.reader.Now, rd.reader.Meter = tx.Now, rd
		err := try(func() { f(rd) })
		if tx.Searches != nil && !tx.Abandoned() {
			tx.Searches.TimeoutMillis = 0
		}
		if err == nil {
			return
		}
		if err != errMoved {
			panic(err)
		}
	}
}

// limitTime applies the TIMEOUT of the search, which may be 0.
func (rd *reading) limitTime(millis int) {
	rd.timeoutMillis, rd.stopped = millis, nil
	if s := rd.tx.Searches; s != nil {
		s.TimeoutMillis = millis
		if millis > 0 && millis <= s.ExpiredMillis {
			panic(errTimeout)
		}
	}
}

// Spend implements index.Meter.
func (rd *reading) Spend(steps int) {
	const portion = 1000
	if rd.unpaid += steps; rd.unpaid >= portion {
		rd.pay()
	}
}

func (rd *reading) pay() {
	tx, steps := rd.tx, rd.unpaid
	rd.steps, rd.unpaid = rd.steps+steps, 0
	switch {
	case !tx.Afford(steps), tx.Abandoned():
		panic(errAbandoned)
	case tx.State != rd.state:
		panic(errMoved)
	case tx.Logged() && rd.steps > loggedStepsMax:
		panic(cmdargs.Error("ERR the search takes too long for a transaction that writes; send it alone"))
	case tx.Searches == nil || tx.Searches.Watch == nil:
	case rd.stopped == nil:
		const watchedSteps = 20_000 // Shorter searches are not worth reading a clock.
		if rd.steps > watchedSteps {
			rd.stopped = tx.Searches.Watch(rd.timeoutMillis)
		}
	case rd.stopped():
		panic(errTimeout)
	}
}

// Hold implements index.Meter. The budget of an entry decides outcomes on all nodes, so only a read draws on it.
func (rd *reading) Hold(n int) {
	const portion = 32 << 10
	if rd.owed += int64(n); rd.owed < portion {
		return
	}
	tx, owed := rd.tx, rd.owed
	rd.bytes, rd.owed = rd.bytes+owed, 0
	switch {
	case tx.Logged() && rd.bytes > min(loggedBytesMax, live.Of(rd.state).Cursors.BytesMax.Load()),
		!tx.Limited() && rd.bytes > heldBytesMax,
		!tx.Logged() && !tx.Borrow(int(min(owed, math.MaxInt)), command.Discard):
		panic(cmdargs.Error("OOM the search needs more memory than this node has for it"))
	}
}

// Document implements plan.Documents.
func (rd *reading) Document(key string) schema.Document {
	name := store.UnsafeBytes(key)
	it := rd.keys.Get(rd.state.Hash.Sum(name), name)
	if h := store.UnpackedHash(it); h != nil && h.Deadlines != nil {
		rd.Spend(h.Expired(rd.clock)) // It also notices a field that has expired by the leader's clock.
	}
	return rd.reader.Open(rd.status.Def, rd.status.Schema, it)
}

// Expect implements plan.Documents.
func (rd *reading) Expect(keys []string) {
	hashes := make([]uint64, 0, exthash.GroupMax)
	for _, key := range keys[:min(len(keys), exthash.GroupMax)] {
		hashes = append(hashes, rd.state.Hash.Sum(store.UnsafeBytes(key)))
	}
	rd.state.Prefetch(0, hashes)
}

// open is find for a command that reads the documents of all shards.
func (rd *reading) open(unknown func(name string) cmdargs.Error) {
	rd.find(unknown)
	if !rd.sharing() && !coversAllSlots(rd.tx) {
		panic(errOneShard(rd.call))
	}
}

// find finds the index that the command names, if the user may read it.
func (rd *reading) find(unknown func(name string) cmdargs.Error) {
	name := store.UnsafeString(rd.call.Args[1])
	d := rd.state.Indexes.Find(name)
	if d == nil {
		panic(unknown(name))
	}
	rd.status = live.Of(rd.state).Status(d)
	authorize(rd.tx, rd.status.Schema.Prefixes, command.Access)
}

// arguments returns those that follow the name of the index. The first is a query.
func (rd *reading) arguments() cmdargs.Reader {
	args := make(cmdargs.Reader, len(rd.call.Args)-2)
	for i, arg := range rd.call.Args[2:] {
		args[i] = store.UnsafeString(arg)
		rd.Spend(len(arg) / 8)
	}
	rd.Spend(2 * len(args[0]))
	return args
}

func (rd *reading) synonyms() *catalog.Synonyms { return rd.state.Indexes.Synonyms(rd.status.Def.Name) }

// complete returns the index once it has every document.
func (rd *reading) complete() *index.Index {
	rd.await()
	switch st := rd.status; {
	case st.Refusal != "":
		panic(cmdargs.Error(st.Refusal))
	case st.Behind:
		panic(cmdargs.Error("LOADING the index has not taken in the latest writes yet"))
	case st.Index == nil:
		panic(cmdargs.Errorf("LOADING the index is being built (%.0f %% done)", 100*st.Progress))
	}
	rd.tx.IsExpired(rd.status.FieldDeadline)
	if rd.tx.Abandoned() {
		panic(errAbandoned)
	}
	return rd.status.Index
}

// await deals with an index that is building or behind. It turns to the index's past if that is recent enough, or else
// abandons the read if the caller will try again.
func (rd *reading) await() {
	st, tx, searches := rd.status, rd.tx, rd.tx.Searches
	if st.Index != nil || st.Refusal != "" || searches == nil {
		return
	}
	if searches.Since == nil {
		searches.Since = &command.SearchStart{Applied: rd.state.Index, Time: rd.state.Now}
		if tx.LeaderClock { // What has expired by this clock must have expired in the past, too.
			searches.Since.Time = tx.Clock
		}
	}
	alone, since := searches.Alone && !tx.Scripted, searches.Since
	if p := st.Past; alone && p != nil && p.Applied >= since.Applied && p.Now >= since.Time && p.Slots == rd.state.Slots {
		rd.status, rd.keys, rd.clock, rd.reader.Now = &p.Status, p.Keys, &rd.reader, p.Now
		if tx.Now > rd.state.Now { // A read that may be stale hides what has expired by its estimate of log time.
			rd.reader.Now = tx.Now
		}
		return
	}
	if !searches.Patient {
		return
	}
	if st.Behind && !alone {
		live.Of(rd.state).Stalls.Add(1)
	}
	st.Want()
	searches.Building, searches.Behind, tx.Meter.Void = true, st.Behind, true
	panic(errAbandoned)
}

func (rd *reading) env() index.Env {
	env := index.Env{Meter: rd, Clock: rd.clock, Horizon: max(rd.tx.Now, rd.tx.Clock, rd.reader.Now)}
	if at := rd.status.FieldDeadline; at > rd.state.Now && at <= rd.tx.Now {
		env.Outdated = rd.hasHiddenField
	}
	if st := rd.state.Slots; st != nil && rd.keys.Hidden.Keys > 0 {
		env.Owned = &st.Owned
	}
	return env
}

// share is what a shard sends for a command that covers all. It is encoded with package gob.
type share struct {
	// Name and Args define the index, so that the shards can be compared, and the node that asks needs no index.
	Name     string
	Args     []string
	Part     plan.Part
	Info     *counts
	Tags     []string
	Spelling *spellPart
}

// sharing reports whether the reply is a share, and merging whether it is made from shares.
func (rd *reading) sharing() bool { return rd.tx.Searches != nil && rd.tx.Searches.Share != nil }
func (rd *reading) merging() bool { return rd.tx.Searches != nil && rd.tx.Searches.Shares != nil }

func (rd *reading) send(s share, r command.Reply) {
	s.Name, s.Args = rd.status.Def.Name, rd.status.Def.Args
	size := 0
	for _, rows := range [][]plan.Row{s.Part.Rows, s.Part.Nearest} {
		for i := range rows {
			size += rows[i].Bytes()
		}
	}
	for _, tag := range s.Tags {
		size += len(tag)
	}
	rd.Spend(size / 4)
	rd.Hold(2 * size)
	var out bytes.Buffer
	if err := gob.NewEncoder(&out).Encode(&s); err != nil {
		panic(cmdargs.Errorf("ERR encode the results of a shard: %v", err))
	}
	format, limit := min(rd.tx.Searches.Format, command.SearchFormatPaged), int64(command.SearchShareBytesMax)
	if format == command.SearchFormatPaged {
		limit = max(limit, live.Of(rd.state).Cursors.BytesMax.Load())
	}
	if int64(out.Len()) > limit {
		panic(cmdargs.Errorf("ERR the results of one shard exceed %d bytes", limit))
	}
	*rd.tx.Searches.Share = command.SearchShare{
		Data: out.Bytes(), Slots: rd.ownedSlots(), TimeoutMillis: rd.timeoutMillis, Definition: digest(s.Name, s.Args),
		Format: format,
	}
	r.Simple("OK")
}

func (rd *reading) ownedSlots() slots.Set {
	if rd.state.Slots == nil {
		return slots.All()
	}
	return rd.state.Slots.Owned
}

// digest is never 0.
func digest(name string, args []string) uint64 {
	sum := xxh3.HashString(name)
	for _, arg := range args {
		sum = xxh3.HashStringSeed(arg, sum)
	}
	return sum | 1
}

// receive decodes the shares, and takes the index from them.
func (rd *reading) receive() []share {
	rd.limitTime(rd.tx.Searches.Shares[0].TimeoutMillis)
	all := make([]share, len(rd.tx.Searches.Shares))
	for i, s := range rd.tx.Searches.Shares {
		rd.Spend(5000 + len(s.Data))
		rd.Hold(4 * len(s.Data))
		if err := gob.NewDecoder(bytes.NewReader(s.Data)).Decode(&all[i]); err != nil {
			panic(cmdargs.Errorf("ERR decode the results of a shard: %v", err))
		}
		rd.Hold(256 * len(all[i].Part.Rows)) // A bare row is far larger than its encoding.
		if all[i].Name != all[0].Name || !slices.Equal(all[i].Args, all[0].Args) {
			panic(cmdargs.Errorf("ERR the shards define '%.100s' differently; repeat its last change, "+
				`or see "redoubt cluster check"`, all[0].Name))
		}
	}
	if d := rd.state.Indexes.Named(all[0].Name); d != nil && slices.Equal(d.Args, all[0].Args) {
		rd.status = live.Of(rd.state).Status(d)
	} else {
		d = &catalog.Definition{Name: all[0].Name, Args: all[0].Args}
		s, err := live.ParseSchema(d.Args) // This node's own shard may be at a lower level.
		if err != nil {
			panic(err)
		}
		rd.status = &live.Status{Def: d, Schema: s}
	}
	authorize(rd.tx, rd.status.Schema.Prefixes, command.Access)
	return all
}

func search(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) { rd.query(plan.ParseSearch, r) })
}

func aggregate(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) { rd.query(plan.ParseAggregate, r) })
}

func noSuchIndex(name string) cmdargs.Error { return cmdargs.Errorf("%.100s: no such index", name) }

// parser is one of the Parse functions of package plan.
type parser func(*schema.Definition, cmdargs.Reader, index.Meter) *plan.Request

func (rd *reading) query(parse parser, r command.Reply) {
	switch q, res := rd.result(parse, r); {
	case res == nil:
	case q.Cursor != nil:
		rd.openCursor(res, *q.Cursor, r)
	default:
		res.Write(r, command.IsRESP3(r))
	}
}

// result runs a request. It returns no result if it has replied with a share.
func (rd *reading) result(parse parser, r command.Reply) (*plan.Request, *plan.Result) {
	var parts []plan.Part
	if rd.merging() {
		for _, s := range rd.receive() {
			parts = append(parts, s.Part)
		}
	} else {
		rd.open(noSuchIndex)
	}
	q := parse(rd.status.Schema, rd.arguments(), rd)
	q.Expand(rd.synonyms())
	rd.limitTime(q.TimeoutMillis)
	if !rd.merging() {
		parts = []plan.Part{q.Collect(rd.complete(), rd.env(), rd, rd.scope(q))}
	}
	if rd.sharing() {
		rd.send(share{Part: parts[0]}, r)
		return q, nil
	}
	res, wanted := q.Merge(parts, !rd.merging())
	if wanted == nil {
		q.Mark(res)
	}
	rd.pay()
	if wanted != nil {
		rd.askAgain(wanted)
	}
	return q, res
}

// EndReads ends the searches of a read. If the read is abandoned, it takes back what they have done.
func EndReads(s *command.SearchReads, abandoned bool) {
	for _, undo := range slices.Backward(s.Undo) {
		if abandoned {
			undo()
		}
	}
	s.Undo = nil
}

// hasHiddenField reports whether an indexed field of a hash has expired by a follower's estimate of log time, but not
// yet in the log. Only an entry takes that field out of the index. The search therefore leaves the whole hash out,
// since a read that may be stale can miss a key, but must not find a key by a field that has expired.
func (rd *reading) hasHiddenField(key string) bool {
	const lookupSteps = 20
	rd.Spend(lookupSteps)
	name := store.UnsafeBytes(key)
	h := store.UnpackedHash(rd.keys.Get(rd.state.Hash.Sum(name), name))
	if h == nil || h.Deadlines == nil {
		return false
	}
	for path := range rd.status.Schema.Paths {
		if at := h.Deadline(path.Text); at > rd.state.Now && at <= rd.tx.Now {
			return true
		}
	}
	return false
}
