package streams

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var streamClaimCommands = []engine.Command{
	feed.Readable(group.Write("xclaim key group consumer min-idle-time id... [IDLE ms] [TIME unix-time-milliseconds] "+
		"[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
		-6, "5.0.0", command.Fast, command.Update, xclaim,
		"Transfers pending entries of a group to another consumer.", "O(log N) for each of them, for N that are pending", engine.TipsVaries...).
		WithPropagation(engine.AlreadyPropagated).Amplifying()),
	feed.Readable(group.Write("xautoclaim key group consumer min-idle-time start [COUNT count] [JUSTID]",
		-6, "6.2.0", command.Fast, command.Delete, xautoclaim,
		"Transfers idle pending entries of a group to another consumer.",
		"O(log N) for each that is looked at, for N that are pending", engine.TipsVaries...).
		WithCostMax(cmdutil.PerElement(pendingSteps)).WithPropagation(engine.AlreadyPropagated).Amplifying()),
}

// claim holds the arguments and the result that XCLAIM and XAUTOCLAIM share.
type claim struct {
	key, consumer []byte
	minIdle       int64 // min-idle-time, in milliseconds
	deliveryTime  int64 // the new delivery time
	deliveries    int64 // the new delivery count; if negative, it is incremented unless justID is set
	justID        bool
	claimed       []stream.Entry
}

// transfer transfers a pending entry to the consumer.
func (cl *claim) transfer(tx *engine.Tx, g *store.Group, p stream.Pending, e stream.Entry) {
	touchConsumer(tx, g, cl.consumer, cl.key, true)
	p.Consumer, p.Delivered = store.UnsafeString(cl.consumer), cl.deliveryTime
	switch {
	case cl.deliveries >= 0:
		p.Deliveries = cl.deliveries
	case !cl.justID:
		p.Deliveries = incrDeliveries(tx, p.Deliveries)
	}
	g.Put(p)
	cl.claimed = append(cl.claimed, e)
}

// attempt notes that the consumer has tried to claim.
func (cl *claim) attempt(tx *engine.Tx, g *store.Group) {
	if countsAttempts(tx) {
		touchConsumer(tx, g, cl.consumer, cl.key, false)
	}
}

func (cl *claim) reply(tx *engine.Tx, r command.Reply) {
	r.Array(len(cl.claimed))
	for _, e := range cl.claimed {
		if cl.justID {
			replyID(tx, e.ID, r)
		} else {
			replyStreamEntry(tx, e, r)
		}
	}
}

type claimOptions struct {
	claim
	ids   []stream.ID
	force bool
	last  stream.ID
}

// parseIdle parses min-idle-time. A negative value counts as 0.
func parseIdle(arg []byte, of string, r command.Reply) (idle int64, ok bool) {
	if idle, ok = command.ParseInt(arg); !ok {
		r.Error("ERR Invalid min-idle-time argument for " + of)
	}
	return max(0, idle), ok
}

func parseClaim(tx *engine.Tx, c *command.Call, r command.Reply) (o claimOptions, ok bool) {
	o.claim = claim{key: c.Args[1], consumer: c.Args[3], deliveryTime: tx.Clock, deliveries: -1}
	if o.minIdle, ok = parseIdle(c.Args[4], "XCLAIM", r); !ok {
		return o, false
	}
	i := 5
	for ; i < len(c.Args); i++ {
		id, ok := stream.ParseID(c.Args[i], 0)
		if !ok {
			break
		}
		o.ids = append(o.ids, id)
	}
	for ; i < len(c.Args); i++ {
		switch opt, more := c.Args[i], i+1 < len(c.Args); {
		case engine.IsOption(opt, "force"):
			o.force = true
		case engine.IsOption(opt, "justid"):
			o.justID = true
		case more && engine.IsOption(opt, "lastid"):
			i++
			if o.last, ok = idArg(c.Args[i], r); !ok {
				return o, false
			}
		case more && (engine.IsOption(opt, "idle") || engine.IsOption(opt, "time") || engine.IsOption(opt, "retrycount")):
			i++
			if !o.parseNumber(tx, opt, c.Args[i], r) {
				return o, false
			}
		default:
			r.Error("ERR Unrecognized XCLAIM option '" + string(opt) + "'")
			return o, false
		}
	}
	return o, true
}

// parseNumber parses IDLE, TIME or RETRYCOUNT. A delivery time before the epoch or in the future is replaced by now.
func (o *claimOptions) parseNumber(tx *engine.Tx, opt, arg []byte, r command.Reply) bool {
	n, ok := command.ParseInt(arg)
	switch {
	case !ok:
		r.Error("ERR Invalid " + unicode15.ToUpper(string(opt)) + " option argument for XCLAIM")
	case engine.IsOption(opt, "retrycount"):
		o.deliveries = n
	default:
		if engine.IsOption(opt, "idle") {
			n = tx.Clock - max(n, -1)
		}
		o.deliveryTime = n
		if n < 0 || n > tx.Clock {
			o.deliveryTime = tx.Clock
		}
	}
	return ok
}

func xclaim(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, g, ok := findPending(tx, c, r)
	if !ok {
		return
	}
	o, ok := parseClaim(tx, c, r)
	if !ok {
		return
	}
	forced := len(o.ids) * int(engine.BoolInt(o.force))
	if !feed.AdmitConsumer(tx, o.key, g, o.consumer, forced, r) {
		return
	}
	if !tx.Borrow(deliveryBytes*len(o.ids), r) || !tx.ReserveForConsumer(g.GrowthBy(o.consumer, forced), r) {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	g = s.WritableGroup(g)
	o.attempt(tx, g)
	if o.last.Compare(g.LastDelivered) > 0 {
		g.LastDelivered = o.last
	}
	for _, id := range o.ids {
		e, exists := s.Log.Get(id)
		p, pending := g.Get(id)
		switch {
		case !exists:
			g.Remove(id)
		case !pending && o.force:
			o.transfer(tx, g, stream.Pending{ID: id, Deliveries: 1}, e)
		case p.Released(), pending && tx.Clock-p.Delivered >= o.minIdle:
			o.transfer(tx, g, p, e)
		}
	}
	tx.StoreUnwatched(it, s)
	propagatePending(tx, o.key, s, g, o.ids)
	if !o.last.IsZero() {
		propagateDelivered(tx, o.key, g)
	}
	o.reply(tx, r)
}

type autoClaimOptions struct {
	claim
	from  stream.ID
	count int64
}

const (
	autoClaimCountDefault = 100
	autoClaimCountMax     = math.MaxInt64 / 16 // as in Redis
	autoClaimScanFactor   = 10                 // entries scanned per entry requested
)

func parseAutoClaim(tx *engine.Tx, c *command.Call, r command.Reply) (o autoClaimOptions, ok bool) {
	o.claim = claim{key: c.Args[1], consumer: c.Args[3], deliveryTime: tx.Clock, deliveries: -1}
	o.count = autoClaimCountDefault
	if o.minIdle, ok = parseIdle(c.Args[4], "XAUTOCLAIM", r); !ok {
		return o, false
	}
	if o.from, ok = startIDArg(c.Args[5], r); !ok {
		return o, false
	}
	for i := 6; i < len(c.Args); i++ {
		switch opt := c.Args[i]; {
		case engine.IsOption(opt, "count") && i+1 < len(c.Args):
			i++
			if o.count, ok = command.ParseInt(c.Args[i]); !ok || o.count < 1 || o.count > autoClaimCountMax {
				r.Error("ERR COUNT must be > 0")
				return o, false
			}
		case engine.IsOption(opt, "justid"):
			o.justID = true
		default:
			r.Error(command.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

func xautoclaim(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseAutoClaim(tx, c, r)
	if !ok {
		return
	}
	it, s, g, ok := findPending(tx, c, r)
	if !ok || !feed.AdmitConsumer(tx, o.key, g, o.consumer, 0, r) {
		return
	}
	// Each entry is collected twice, by the scan and by the transfer.
	if !tx.Borrow(2*deliveryBytes*int(min(o.count, int64(g.Len()))), r) || !tx.ReserveForConsumer(g.GrowthBy(o.consumer, 0), r) {
		return
	}
	found := scanIdlePending(tx, s, g, &o)
	if !tx.Charge(transferSteps * (len(found.pending) + len(found.deleted))) {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	g = s.WritableGroup(g)
	o.attempt(tx, g)
	for i, p := range found.pending {
		o.transfer(tx, g, p, found.entries[i])
	}
	for _, id := range found.deleted {
		g.Remove(id)
	}
	tx.StoreUnwatched(it, s)
	propagateClaimed(tx, &found, o.key, s, g)
	r.Array(3)
	replyID(tx, found.next, r)
	o.reply(tx, r)
	r.Array(len(found.deleted))
	for _, id := range found.deleted {
		replyID(tx, id, r)
	}
}

// autoClaimScan is the result of XAUTOCLAIM's scan of the pending entries list (PEL).
type autoClaimScan struct {
	pending []stream.Pending
	entries []stream.Entry // parallel to pending
	deleted []stream.ID    // pending, but deleted from the stream
	next    stream.ID      // the next cursor, or 0-0 at the end
}

// scanIdlePending looks for pending entries that have been idle for long enough.
func scanIdlePending(tx *engine.Tx, s *store.Stream, g *store.Group, o *autoClaimOptions) (found autoClaimScan) {
	wanted, attempts := o.count, o.count*autoClaimScanFactor
	for p := range g.Pending(o.from) {
		if wanted == 0 || attempts == 0 || !tx.Charge(entryLookupSteps) {
			found.next = p.ID
			break
		}
		attempts--
		e, exists := s.Log.Get(p.ID)
		switch {
		case !exists:
			found.deleted = append(found.deleted, p.ID)
		case tx.Clock-p.Delivered < o.minIdle && !p.Released():
			continue
		default:
			found.pending = append(found.pending, p)
			found.entries = append(found.entries, e)
		}
		wanted--
	}
	return found
}
