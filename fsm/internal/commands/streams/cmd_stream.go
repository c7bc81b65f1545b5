package streams

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var streamCommands = []engine.Command{
	group.Write("xadd key [NOMKSTREAM]@6.2.0 condition[KEEPREF | DELREF | ACKED]@8.2.0 "+
		"idmp[IDMPAUTO pid | IDMP idmp(pid iid)]@8.6.0 "+
		"trim[strategy(MAXLEN | MINID@6.2.0) operator[equal(=) | approximately(~)] threshold [LIMIT count]@6.2.0] "+
		"id_or_auto(auto_id(*) | id) (field value)...",
		-5, "5.0.0", command.DenyOOM|command.Fast, command.Update, xadd,
		"Appends an entry to a stream.", "O(1), and O(N) for N entries that are trimmed", engine.TipsVaries...).
		WithCostMax(trimCost).WithPropagation(engine.AlreadyPropagated),
	group.Write("xdel key id...", -3, "5.0.0", command.Fast, command.Delete, xdel,
		"Removes entries from a stream.", "O(log N) for each of them, for N entries in the stream").
		WithPropagation(engine.Verbatim),
	group.Write("xtrim key trim(strategy(MAXLEN | MINID@6.2.0) operator[equal(=) | approximately(~)] threshold "+
		"[LIMIT count]@6.2.0) condition[KEEPREF | DELREF | ACKED]@8.2.0",
		-4, "5.0.0", 0, command.Delete, xtrim,
		"Removes the oldest entries of a stream.", "O(N) for N entries that are removed", engine.TipsVaries...).
		WithCostMax(trimCost).WithPropagation(propagateTrimmed),
	group.Write("xsetid key last-id [ENTRIESADDED entries_added]@7.0.0 [MAXDELETEDID max_deleted_entry_id]@7.0.0",
		-3, "5.0.0", command.DenyOOM|command.Fast, command.Update, xsetid,
		"Sets the last ID of a stream. For internal use.", "O(1)").WithPropagation(engine.Verbatim),
	feed.Readable(group.Read("xlen key", 2, "5.0.0", command.Fast, 0, xlen,
		"Counts the entries of a stream.", "O(1)")),
}

// xaddOptions holds the options of XADD. XTRIM uses only the trimming options.
type xaddOptions struct {
	trims         bool
	trim          stream.Trim
	limit         int64 // -1 if not given
	noMkStream    bool  // NOMKSTREAM
	auto          bool  // "*"
	autoSeq       bool  // "5-*"
	id            stream.ID
	references    references // 0 if not given
	producer, iid []byte     // IDMP's arguments; IDMPAUTO derives iid from the fields
	fieldsPos     int        // index of XADD's first field in the arguments
}

// trimLimitDefault limits an approximate trim without LIMIT to 100 nodes of 100 entries, as in Redis.
const trimLimitDefault = 100 * 100

// parseAddOptions parses the options of XADD if add is set, and those of XTRIM otherwise.
func parseAddOptions(tx *engine.Tx, c *command.Call, add bool, r command.Reply) (o xaddOptions, ok bool) {
	o.limit = -1
	newer := tx.HasLevel(release.LevelCommands)
	for i := 2; i < len(c.Args) && o.fieldsPos == 0; i++ {
		opt, more := c.Args[i], len(c.Args)-1-i
		switch {
		case add && len(opt) == 1 && opt[0] == '*':
			o.auto, o.fieldsPos, ok = true, i+1, true
		case engine.IsOption(opt, "maxlen") && more > 0, engine.IsOption(opt, "minid") && more > 0:
			i, ok = o.parseTrim(c.Args, i, r)
		case engine.IsOption(opt, "limit") && more > 0:
			i++
			o.limit, ok = cmdutil.IntAtLeast(c.Args[i], 0, "ERR The LIMIT argument must be >= 0.", r)
		case add && engine.IsOption(opt, "nomkstream"):
			o.noMkStream, ok = true, true
		case newer && o.references == 0 && referencesOf(opt) != 0:
			o.references, ok = referencesOf(opt), true
		case newer && add && (engine.IsOption(opt, "idmp") && more > 1 || engine.IsOption(opt, "idmpauto") && more > 0):
			i, ok = o.parseProducer(c.Args, i, r)
		case add:
			o.fieldsPos = i + 1
			// During an import, the source server sends the ID that it generated.
			if ok = o.parseNewID(opt, r); ok && o.producer != nil && !tx.Imports {
				r.Error("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")
				ok = false
			}
		default:
			r.Error(command.ErrSyntax)
			ok = false
		}
		if !ok {
			return o, false
		}
	}
	return o, o.checkTrim(add, r)
}

// parseTrim parses MAXLEN or MINID at args[i] and returns the index of its last argument.
func (o *xaddOptions) parseTrim(args [][]byte, i int, r command.Reply) (at int, ok bool) {
	if o.trims {
		r.Error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
		return i, false
	}
	o.trims, o.trim.ByID = true, engine.IsOption(args[i], "minid")
	i++
	if mark := args[i]; len(mark) == 1 && (mark[0] == '~' || mark[0] == '=') && i+1 < len(args) {
		o.trim.Approx = mark[0] == '~'
		i++
	}
	if o.trim.ByID {
		o.trim.MinID, ok = idArg(args[i], r)
		return i, ok
	}
	o.trim.MaxLen, ok = cmdutil.IntAtLeast(args[i], 0, "ERR The MAXLEN argument must be >= 0.", r)
	return i, ok
}

// parseNewID parses XADD's ID, whose sequence number may be "*".
func (o *xaddOptions) parseNewID(arg []byte, r command.Reply) (ok bool) {
	if n := len(arg); n > 2 && arg[n-2] == '-' && arg[n-1] == '*' {
		o.autoSeq = true
		arg = arg[:n-2]
	}
	o.id, ok = idArg(arg, r)
	return ok
}

// checkTrim validates the combination of trimming options and sets the effective limit.
func (o *xaddOptions) checkTrim(add bool, r command.Reply) bool {
	switch {
	case o.limit >= 0 && !o.trims:
		r.Error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
		return false
	case !add && !o.trims:
		r.Error("ERR syntax error, XTRIM must be called with a trimming strategy")
		return false
	case o.limit >= 0 && !o.trim.Approx:
		r.Error("ERR syntax error, LIMIT cannot be used without the special ~ option")
		return false
	case o.limit >= 0:
		o.trim.Limit = o.limit
	case o.trim.Approx:
		o.trim.Limit = trimLimitDefault
	}
	return true
}

func xadd(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseAddOptions(tx, c, true, r)
	if !ok {
		return
	}
	fields := c.Args[min(len(c.Args), max(o.fieldsPos, 2)):]
	if o.fieldsPos == 0 || len(fields) < 2 || len(fields)%2 == 1 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	if !o.auto && !o.autoSeq && o.id.IsZero() {
		r.Error("ERR The ID specified in XADD must be greater than 0-0")
		return
	}
	it, s, ok := engine.Find[*store.Stream](tx, c.Args[1], r)
	if !ok {
		return
	}
	if s == nil && o.noMkStream {
		r.Null()
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	if id, again := o.findDuplicate(s, fields, tx.Clock); again {
		s.Producers.Duplicates++
		tx.StoreUnwatched(it, s)
		tx.WholeIfExact(c.Args[1]) // No command sets the count of duplicates.
		replyID(tx, id, r)
		return
	}
	id, errText := nextID(s, &o, uint64(tx.Clock))
	if errText != "" {
		r.Error(errText)
		return
	}
	s.Add(id, fields)
	o.recordIID(s, id, tx.Clock)
	trimmed, holes := o.trimStream(tx, c.Args[1], s)
	reportIDs(tx.Patch(c.Args[1]), id)
	reportIDs(tx.Patch(c.Args[1]), holes...)
	tx.Store(c.Args[1], it, s)
	propagateAdded(tx, c, &o, s, holes)
	tx.Event(command.EventStream, "xadd", c.Args[1])
	if trimmed > 0 {
		tx.Event(command.EventStream, "xtrim", c.Args[1])
	}
	replyID(tx, id, r)
}

// reportIDs tells the feeds of entries that are added or deleted. They find out by themselves what has been trimmed.
func reportIDs(p *patch.Patch, ids ...stream.ID) {
	for i := 0; p != nil && i < len(ids); i++ {
		p.Member(ids[i].String())
	}
}

// nextID returns the ID for a new entry, or an error text.
func nextID(s *store.Stream, o *xaddOptions, now uint64) (id stream.ID, errText string) {
	if s.Last == stream.Max {
		return id, "ERR The stream has exhausted the last possible ID, unable to add more items"
	}
	switch {
	case o.auto && now > s.Last.Ms:
		return stream.ID{Ms: now}, ""
	case o.auto:
		id, _ = s.Last.Next()
		return id, ""
	case o.autoSeq && o.id.Ms == s.Last.Ms && s.Last.Seq == math.MaxUint64:
		return id, "ERR Elements are too large to be stored" // Redis gives this misleading error too
	case o.autoSeq && o.id.Ms == s.Last.Ms:
		id, _ = s.Last.Next()
		return id, ""
	}
	if o.id.Compare(s.Last) <= 0 {
		return id, "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	}
	return o.id, ""
}

func xlen(tx *engine.Tx, c *command.Call, r command.Reply) {
	if s, ok := engine.FindOr[*store.Stream](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		r.Int(int64(s.Size()))
	}
}

func xdel(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := engine.Find[*store.Stream](tx, c.Args[1], r)
	if !ok {
		return
	}
	if s == nil {
		r.Int(0)
		return
	}
	ids, ok := idArgs(c.Args[2:], r)
	if !ok {
		return
	}
	deleted := int64(0)
	for _, id := range ids {
		if _, exists := s.Log.Get(id); !exists {
			continue
		}
		s = engine.Writable(tx, s, store.NewStream)
		s.Delete(id)
		reportIDs(tx.Patch(c.Args[1]), id)
		deleted++
	}
	if deleted > 0 {
		tx.Store(c.Args[1], it, s)
		tx.Event(command.EventStream, "xdel", c.Args[1])
	}
	r.Int(deleted)
}

func xtrim(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseAddOptions(tx, c, false, r)
	if !ok {
		return
	}
	it, s, ok := engine.Find[*store.Stream](tx, c.Args[1], r)
	if !ok {
		return
	}
	if s == nil {
		r.Int(0)
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	removed, holes := o.trimStream(tx, c.Args[1], s)
	if removed > 0 {
		reportIDs(tx.Patch(c.Args[1]), holes...)
		tx.Store(c.Args[1], it, s)
		propagateHoles(tx, c.Args[1], holes)
		tx.Event(command.EventStream, "xtrim", c.Args[1])
	}
	r.Int(int64(removed))
}

// setIDOptions are the options of XSETID.
type setIDOptions struct {
	id, maxDeleted stream.ID
	added          int64 // -1 leaves it unchanged
}

func parseSetID(c *command.Call, r command.Reply) (o setIDOptions, ok bool) {
	o.added = -1
	if o.id, ok = idArg(c.Args[2], r); !ok {
		return o, false
	}
	for i := 3; i < len(c.Args); i += 2 {
		opt, more := c.Args[i], i+1 < len(c.Args)
		switch {
		case engine.IsOption(opt, "entriesadded") && more:
			o.added, ok = cmdutil.IntAtLeast(c.Args[i+1], 0, "ERR entries_added must be positive", r)
		case engine.IsOption(opt, "maxdeletedid") && more:
			if o.maxDeleted, ok = idArg(c.Args[i+1], r); ok && o.id.Compare(o.maxDeleted) < 0 {
				r.Error("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
				ok = false
			}
		default:
			r.Error(command.ErrSyntax)
			ok = false
		}
		if !ok {
			return o, false
		}
	}
	return o, true
}

func xsetid(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseSetID(c, r)
	if !ok {
		return
	}
	it, s, ok := existingStream(tx, c.Args[1], command.ErrNoSuchKey, r)
	if !ok {
		return
	}
	if top, exists := s.Log.Last(); exists && o.id.Compare(top.ID) < 0 {
		r.Error("ERR The ID specified in XSETID is smaller than the target stream top item")
		return
	}
	if o.added != -1 && o.added < int64(s.Log.Len()) {
		r.Error("ERR The entries_added specified in XSETID is smaller than the target stream length")
		return
	}
	capsReads := o.added != -1 && o.added < s.Added && tx.HasLevel(release.LevelReadCounts)
	if capsReads && !tx.Afford(itemSteps*s.Groups.Len()) {
		return
	}
	if o.id.Compare(s.Last) < 0 { // The first ID of a patch no longer tells which entries have been trimmed.
		tx.Patch(c.Args[1]).Lose()
	}
	s = engine.Writable(tx, s, store.NewStream)
	s.Last = o.id
	if o.added != -1 {
		s.Added = o.added
	}
	if capsReads {
		s.CapReads()
	}
	if !o.maxDeleted.IsZero() {
		s.MaxDeleted = o.maxDeleted
	}
	tx.StoreUnwatched(it, s)
	tx.Event(command.EventStream, "xsetid", c.Args[1])
	r.Simple("OK")
}
