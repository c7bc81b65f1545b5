package streams

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

var streamPendingCommands = []engine.Command{
	feed.Readable(engine.Command{Spec: command.Spec{
		Syntax: "xreadgroup GROUP group consumer [COUNT count] [MAXCOUNT maxcount:integer]@8.10.0 [BLOCK milliseconds] " +
			"[CLAIM min-idle-time:integer]@8.4.0 [NOACK] STREAMS streams(key... id...)",
		Arity: -7, Flags: command.Write | command.Blocking | command.MovableKeys, Group: "stream", Since: "5.0.0",
		Keys: streamsKeys(4), KeysFunc: findStreamKeys,
		Timeout:      blockOption,
		TimeoutPlace: effect.BlockOption(1),
		Summary:      "Returns new entries of streams, or pending ones, to a consumer of a group.",
		Complexity:   "O(log N + M) a stream of N entries, M of which are returned",
	}, Run: xreadgroup, Propagate: engine.AlreadyPropagated, Amplifies: true}),
	feed.Readable(group.Write("xack key group id...", -4, "5.0.0", command.Fast, command.Update, xack,
		"Acknowledges entries that were delivered to a group.", "O(log N) for each of them, for N that are pending").
		WithPropagation(engine.Verbatim)),
	feed.Readable(group.Read("xpending key group filters[[IDLE min-idle-time:integer]@6.2.0 start end count [consumer]]",
		-3, "5.0.0", 0, command.Access, xpending,
		"Returns which entries are pending in a group.", "O(log N + M) for N pending entries, M of which are returned; O(C) for C consumers where none are", engine.TipsVaries...).
		WithCostMax(cmdutil.PerElement(pendingSteps))),
}

func xack(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := engine.FindSource[*store.Stream](tx, c.Args[1], r)
	if !ok {
		return
	}
	g := s.Group(c.Args[2])
	if g == nil {
		r.Int(0)
		return
	}
	ids, ok := idArgs(c.Args[3:], r)
	if !ok {
		return
	}
	acked := int64(0)
	for _, id := range ids {
		if _, pending := g.Get(id); !pending {
			continue
		}
		s = engine.Writable(tx, s, store.NewStream)
		g = s.WritableGroup(g)
		g.Remove(id)
		acked++
	}
	if acked > 0 {
		tx.StoreUnwatched(it, s)
	}
	r.Int(acked)
}

// findPending looks up the stream and group that a command names in its first two arguments.
func findPending(tx *engine.Tx, c *command.Call, r command.Reply) (it *store.Item, s *store.Stream, g *store.Group, ok bool) {
	it, s, ok = engine.FindSource[*store.Stream](tx, c.Args[1], r)
	if !ok {
		return nil, nil, nil, false
	}
	if g = s.Group(c.Args[2]); g == nil {
		r.Error("NOGROUP No such key '" + string(c.Args[1]) + "' or consumer group '" + string(c.Args[2]) + "'")
		return nil, nil, nil, false
	}
	return it, s, g, true
}

// pendingOptions holds the arguments of the extended form of XPENDING.
type pendingOptions struct {
	minIdle  int64 // min-idle-time, in milliseconds
	from, to stream.ID
	count    int64
	consumer []byte // nil selects all consumers
}

const (
	pendingArgsMin = 6
	pendingArgsMax = 9
)

func parsePending(args [][]byte, r command.Reply) (o pendingOptions, ok bool) {
	if len(args) < pendingArgsMin-1 || len(args) > pendingArgsMax {
		r.Error(command.ErrSyntax)
		return o, false
	}
	first := 3
	if engine.IsOption(args[3], "idle") {
		if o.minIdle, ok = engine.IntArg(args[4], r); !ok {
			return o, false
		}
		first += 2
	}
	if len(args) < first+3 {
		r.Error(command.ErrSyntax)
		return o, false
	}
	if o.count, ok = engine.IntArg(args[first+2], r); !ok {
		return o, false
	}
	if o.from, ok = startIDArg(args[first], r); !ok {
		return o, false
	}
	if o.to, ok = endIDArg(args[first+1], r); !ok {
		return o, false
	}
	if len(args) > first+3 {
		o.consumer = args[first+3]
	}
	return o, true
}

func xpending(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) == 3 {
		_, _, g, ok := findPending(tx, c, r)
		if ok && tx.Afford(itemSteps*g.ConsumerCount()) && tx.Charge(pendingSteps*g.ConsumerCount()) {
			replyPendingSummary(tx, g, r)
		}
		return
	}
	o, ok := parsePending(c.Args, r)
	if !ok {
		return
	}
	if _, _, g, ok := findPending(tx, c, r); ok {
		replyPending(tx, g, &o, r)
	}
}

// replyPendingSummary writes the size of the PEL, its lowest and highest IDs, and the count for each consumer.
func replyPendingSummary(tx *engine.Tx, g *store.Group, r command.Reply) {
	r.Array(4)
	r.Int(int64(g.Len()))
	if g.Len() == 0 {
		r.Null()
		r.Null()
		r.NullArray()
		return
	}
	for p := range g.Pending(stream.ID{}) {
		replyID(tx, p.ID, r)
		break
	}
	last, _ := g.Last()
	replyID(tx, last.ID, r)
	busy := 0
	for cons := range g.Consumers() {
		if cons.Pending > 0 {
			busy++
		}
	}
	r.Array(busy)
	for cons := range g.Consumers() {
		if cons.Pending > 0 {
			r.Array(2)
			r.BulkString(cons.Name)
			r.BulkString(strconv.Itoa(cons.Pending))
		}
	}
}

// replyPending writes the extended form of XPENDING.
func replyPending(tx *engine.Tx, g *store.Group, o *pendingOptions, r command.Reply) {
	walk, steps := g.Pending(o.from), pendingSteps
	if o.consumer != nil {
		walk, steps = g.Owned(string(o.consumer), o.from), pendingLookupSteps
	}
	var found []stream.Pending
	for p := range walk {
		if p.ID.Compare(o.to) > 0 || int64(len(found)) >= o.count || !tx.Afford(itemSteps) || !tx.Charge(steps) {
			break
		}
		if p.Released() || idleSince(tx, p.Delivered) >= o.minIdle {
			found = append(found, p)
		}
	}
	r.Array(len(found))
	for _, p := range found {
		r.Array(4)
		replyID(tx, p.ID, r)
		r.BulkString(p.Consumer)
		if p.Released() {
			r.Int(-1)
		} else {
			r.Int(idleSince(tx, p.Delivered))
		}
		r.Int(p.Deliveries)
	}
}

// idleSince returns the milliseconds elapsed since a time, or 0 if it is in the future.
func idleSince(tx *engine.Tx, since int64) int64 { return max(0, tx.Clock-since) }
