package streams

import (
	"iter"
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var streamReadCommands = []engine.Command{
	feed.Readable(group.Read("xrange key start end [COUNT count]", -4, "5.0.0", 0, command.Access, xrange,
		"Returns the entries of a stream from one ID to another.", "O(log N + M) for N entries, M of which are returned")),
	feed.Readable(group.Read("xrevrange key end start [COUNT count]", -4, "5.0.0", 0, command.Access, xrevrange,
		"Returns the entries of a stream from one ID to another, the last one first.", "O(log N + M) for N entries, M of which are returned")),
	feed.Readable(engine.Command{Spec: command.Spec{
		Syntax: "xread [COUNT count] [MAXCOUNT maxcount:integer]@8.10.0 [BLOCK milliseconds] STREAMS streams(key... id...)",
		Arity:  -4, Flags: command.ReadOnly | command.Blocking | command.MovableKeys, Group: "stream", Since: "5.0.0",
		Keys: streamsKeys(1), KeysFunc: findStreamKeys, Timeout: blockOption,
		TimeoutPlace: effect.BlockOption(1),
		Summary:      "Returns the entries of streams after the given IDs.", Complexity: "O(log N + M) a stream of N entries, M of which are returned",
	}, Run: xread}),
}

// findStreamKeys returns the keys of XREAD and XREADGROUP. It must parse the options instead of searching for the
// keyword, because a group or consumer can be named STREAMS.
func findStreamKeys(args [][]byte) (keys []command.KeyRef) {
	for i := 1; i < len(args); i++ {
		switch {
		case engine.IsOption(args[i], "block"), engine.IsOption(args[i], "count"), engine.IsOption(args[i], "claim"):
			i++
		case engine.IsOption(args[i], "group"):
			i += 2
		case engine.IsOption(args[i], "streams"):
			for key := i + 1; key <= i+(len(args)-1-i)/2; key++ {
				keys = append(keys, command.KeyRef{Pos: key, Flags: command.RO | command.Access})
			}
			return keys
		}
	}
	return nil
}

// streamsKeys describes the first half of the arguments after STREAMS. The search for the keyword starts at from.
func streamsKeys(from int) []command.KeySpec {
	return []command.KeySpec{{
		Flags: command.RO | command.Access, Keyword: "STREAMS", StartFrom: from, Last: -1, Step: 1, Limit: 2,
	}}
}

func xrange(tx *engine.Tx, c *command.Call, r command.Reply) {
	from, ok := startIDArg(c.Args[2], r)
	if !ok {
		return
	}
	if to, ok := endIDArg(c.Args[3], r); ok {
		replyStreamRange(tx, c, from, to, (*stream.Log).Range, r)
	}
}

func xrevrange(tx *engine.Tx, c *command.Call, r command.Reply) {
	to, ok := endIDArg(c.Args[2], r)
	if !ok {
		return
	}
	if from, ok := startIDArg(c.Args[3], r); ok {
		replyStreamRange(tx, c, from, to, (*stream.Log).Backward, r)
	}
}

// replyStreamRange implements XRANGE and XREVRANGE, which differ in the direction of walk.
func replyStreamRange(tx *engine.Tx, c *command.Call, from, to stream.ID, walk func(l *stream.Log, from, to stream.ID) iter.Seq[stream.Entry], r command.Reply) {
	most := int64(math.MaxInt64)
	for i := 4; i < len(c.Args); i += 2 {
		if !engine.IsOption(c.Args[i], "count") || i+1 == len(c.Args) {
			r.Error(command.ErrSyntax)
			return
		}
		var ok bool
		if most, ok = engine.IntArg(c.Args[i+1], r); !ok {
			return
		}
	}
	s, ok := engine.FindOr[*store.Stream](tx, c.Args[1], r, func() { r.Array(0) })
	switch {
	case !ok:
	case most <= 0:
		r.NullArray()
	default:
		replyStreamEntries(tx, s, s.Log.Count(from, to, int(most)), walk(&s.Log, from, to), r)
	}
}

// itemSteps is the work of replying with an entry, a pending entry, a consumer or a group.
const itemSteps = 3 * engine.ElementSteps

// replyStreamEntries writes the first n entries of a walk over s.
func replyStreamEntries(tx *engine.Tx, s *store.Stream, n int, walk iter.Seq[stream.Entry], r command.Reply) {
	r.Array(n)
	if n == 0 || !tx.AffordElements(s, n, itemSteps) {
		return
	}
	for e := range walk {
		replyStreamEntry(tx, e, r)
		if n--; n == 0 {
			return
		}
	}
}

func replyStreamEntry(tx *engine.Tx, e stream.Entry, r command.Reply) {
	r.Array(2)
	replyContent(tx, e, r)
}

// replyContent writes an entry's ID and its fields.
func replyContent(tx *engine.Tx, e stream.Entry, r command.Reply) {
	replyID(tx, e.ID, r)
	r.Array(2 * e.Fields)
	for name, val := range e.All() {
		r.BulkString(name)
		r.BulkString(val)
	}
}

// readOptions are the options of XREAD and XREADGROUP.
type readOptions struct {
	count           int // maximum number of entries of the next stream
	left            int // maximum number of entries of all remaining streams
	block, noAck    bool
	claim           bool
	minIdle         int64  // CLAIM's min-idle-time, in milliseconds
	group, consumer []byte // nil for XREAD
	keys, ids       [][]byte
}

// parseReadOptions parses the arguments of XREADGROUP if ofGroup is set, and those of XREAD otherwise.
func parseReadOptions(tx *engine.Tx, c *command.Call, ofGroup bool, r command.Reply) (o readOptions, ok bool) {
	o.count, o.left = math.MaxInt, math.MaxInt
	for i := 1; i < len(c.Args) && o.keys == nil; i++ {
		opt, more := c.Args[i], len(c.Args)-1-i
		ok = true
		switch {
		case engine.IsOption(opt, "block") && more > 0:
			i++
			o.block = true
			_, ok = millisArg(c.Args[i], "timeout", "is negative", r)
		case engine.IsOption(opt, "count") && more > 0:
			i++
			o.count, ok = countArg(c.Args[i], r)
		case engine.IsOption(opt, "maxcount") && more > 0 && tx.HasLevel(release.LevelStreamMaxCount):
			i++
			o.left, ok = maxCountArg(c.Args[i], r)
		case engine.IsOption(opt, "claim") && more > 0 && ofGroup:
			i++
			o.claim = true
			o.minIdle, ok = millisArg(c.Args[i], "min-idle-time", "must be a positive integer", r)
		case engine.IsOption(opt, "streams") && more > 0:
			ok = o.parseStreams(c.Args[i+1:], r)
		case engine.IsOption(opt, "group") && more > 1 && ofGroup:
			o.group, o.consumer = c.Args[i+1], c.Args[i+2]
			i += 2
		case engine.IsOption(opt, "noack") && ofGroup:
			o.noAck = true
		default:
			rejectReadOption(opt, more, r)
			ok = false
		}
		if !ok {
			return o, false
		}
	}
	switch {
	case o.keys == nil:
		r.Error(command.ErrSyntax)
	case ofGroup && o.group == nil:
		r.Error("ERR Missing GROUP option for XREADGROUP")
	case o.count != math.MaxInt && o.left < o.count:
		r.Error("ERR MAXCOUNT must be greater than or equal to COUNT")
	default:
		o.count = min(o.count, o.left)
		return o, true
	}
	return o, false
}

// took counts the entries of one stream against MAXCOUNT.
func (o *readOptions) took(entries int) {
	o.left -= entries
	o.count = min(o.count, o.left)
}

func maxCountArg(arg []byte, r command.Reply) (n int, ok bool) {
	count, ok := engine.IntArg(arg, r)
	if ok && count <= 0 {
		r.Error("ERR MAXCOUNT must be a positive integer")
	}
	return int(count), ok && count > 0
}

// rejectReadOption rejects an option that is unknown or valid only for XREADGROUP.
func rejectReadOption(opt []byte, more int, r command.Reply) {
	switch {
	case engine.IsOption(opt, "group") && more > 1, engine.IsOption(opt, "claim") && more > 0, engine.IsOption(opt, "noack"):
		r.Error("ERR The " + unicode15.ToUpper(string(opt)) + " option is only supported by XREADGROUP. You called XREAD instead.")
	default:
		r.Error(command.ErrSyntax)
	}
}

// millisArg parses the argument of BLOCK or CLAIM, which differ only in their error texts.
func millisArg(arg []byte, name, ifNegative string, r command.Reply) (millis int64, ok bool) {
	millis, ok = command.ParseInt(arg)
	switch {
	case !ok:
		r.Error("ERR " + name + " is not an integer or out of range")
	case millis < 0:
		r.Error("ERR " + name + " " + ifNegative)
	}
	return millis, ok && millis >= 0
}

// countArg parses COUNT. Zero and negative values mean no limit.
func countArg(arg []byte, r command.Reply) (n int, ok bool) {
	count, ok := engine.IntArg(arg, r)
	if count <= 0 {
		return math.MaxInt, ok
	}
	return int(count), ok
}

func (o *readOptions) parseStreams(rest [][]byte, r command.Reply) bool {
	if len(rest)%2 == 1 {
		r.Error("ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
		return false
	}
	o.keys, o.ids = rest[:len(rest)/2], rest[len(rest)/2:]
	return true
}

// readResult is XREAD's result for one stream: n entries, starting at from.
type readResult struct {
	key  []byte
	s    *store.Stream
	from stream.ID
	n    int
}

func xread(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseReadOptions(tx, c, false, r)
	if !ok {
		return
	}
	parts := make([]readResult, 0, len(o.keys))
	for i, key := range o.keys {
		if tx.Attempt == engine.AttemptRetry && (string(key) != tx.Ready || hasOtherType(tx, key)) {
			continue // as in Redis, a blocked client receives only the stream that woke it
		}
		_, s, ok := engine.Find[*store.Stream](tx, key, r)
		if !ok {
			return
		}
		after, ok := afterIDArg(tx, o.ids[i], s, r)
		if !ok {
			return
		}
		from, more := after.Next()
		if s == nil || !more || o.left == 0 {
			continue
		}
		if n := s.Log.Count(from, stream.Max, o.count); n > 0 {
			parts = append(parts, readResult{key, s, from, n})
			o.took(n)
		}
	}
	switch {
	case len(parts) == 0 && o.block:
		o.resolveLastIDs(tx)
		tx.Wait(c, o.keys, r, r.NullArray)
		return
	case len(parts) == 0:
		r.NullArray()
		return
	}
	r.Entries(len(parts))
	for _, p := range parts {
		r.Entry()
		r.Bulk(p.key)
		replyStreamEntries(tx, p.s, p.n, p.s.Log.Range(p.from, stream.Max), r)
	}
}

// afterIDArg parses the ID after which XREAD starts. "$" is the last ID and "+" the ID just before the last entry. s
// may be nil.
func afterIDArg(tx *engine.Tx, arg []byte, s *store.Stream, r command.Reply) (id stream.ID, ok bool) {
	switch {
	case string(arg) == ">":
		r.Error("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		return id, false
	case string(arg) == "+" && tx.HasLevel(release.LevelCommands):
		if s != nil && s.Size() > 0 {
			last, _ := s.Log.Last()
			id, _ = last.ID.Prev()
		}
	case string(arg) != "$":
		return idArg(arg, r)
	case s != nil:
		return s.Last, true
	}
	return id, true
}
