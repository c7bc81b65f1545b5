package streams

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var streamNackCommands = []engine.Command{
	feed.Readable(group.Write("xnack key group mode(SILENT | FAIL | FATAL) IDS ids(numids id...) [RETRYCOUNT count] [FORCE]",
		-7, "8.8.0", command.Fast, command.Update, xnack,
		"Releases pending entries of a group, so that any consumer can claim them at once.",
		"O(log N) for each of them, for N that are pending").WithPropagation(engine.AlreadyPropagated).Amplifying()),
}

// deliveriesFatal is the delivery count with which XNACK FATAL marks an entry as unprocessable.
const deliveriesFatal = math.MaxInt64

// incrDeliveries increments a delivery count, saturating at deliveriesFatal. Below LevelCommands it overflows, as it
// does in older builds.
func incrDeliveries(tx *engine.Tx, deliveries int64) int64 {
	if deliveries == deliveriesFatal && tx.HasLevel(release.LevelCommands) {
		return deliveries
	}
	return deliveries + 1
}

type nackOptions struct {
	ids        []stream.ID
	silent     bool  // the last delivery does not count
	deliveries int64 // the new delivery count, or negative if not given
	force      bool
}

// parseNack parses the arguments that follow the group name.
func parseNack(args [][]byte, r command.Reply) (o nackOptions, ok bool) {
	fail := func(text string) (nackOptions, bool) {
		r.Error(text)
		return o, false
	}
	o.deliveries, o.silent = -1, engine.IsOption(args[0], "silent")
	if engine.IsOption(args[0], "fatal") {
		o.deliveries = deliveriesFatal
	} else if !o.silent && !engine.IsOption(args[0], "fail") {
		return fail("ERR mode must be SILENT, FAIL, or FATAL")
	}
	var rawIDs [][]byte
	for args = args[1:]; len(args) > 0; {
		switch more := len(args) > 1; {
		case engine.IsOption(args[0], "force"):
			o.force, args = true, args[1:]
		case engine.IsOption(args[0], "ids") && more:
			n, ok := command.ParseInt(args[1])
			if !ok || n < 1 {
				return fail("ERR numids must be a positive integer")
			}
			if n > int64(len(args)-2) {
				return fail("ERR number of IDs doesn't match numids")
			}
			rawIDs, args = args[2:2+n], args[2+n:]
		case engine.IsOption(args[0], "retrycount") && more:
			if o.deliveries, ok = cmdutil.IntAtLeast(args[1], 0, "ERR Invalid RETRYCOUNT value, must be >= 0", r); !ok {
				return o, false
			}
			args = args[2:]
		default:
			return fail("ERR Unrecognized XNACK option '" + string(args[0]) + "'")
		}
	}
	if rawIDs == nil {
		return fail("ERR syntax error, expected IDS keyword")
	}
	o.ids, ok = idArgs(rawIDs, r)
	return o, ok
}

func xnack(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, g, ok := findPending(tx, c, r)
	if !ok {
		return
	}
	o, ok := parseNack(c.Args[3:], r)
	if !ok {
		return
	}
	if o.force {
		fits := feed.AdmitConsumer(tx, c.Args[1], g, nil, len(o.ids), r) && tx.Reserve(g.GrowthBy(nil, len(o.ids)), r)
		if !fits {
			return
		}
	}
	released := o.ids[:0]
	for _, id := range o.ids {
		p, found := g.Get(id)
		if !found && o.force {
			_, found = s.Log.Get(id)
		}
		switch {
		case !found:
			continue
		case o.deliveries >= 0:
			p.Deliveries = o.deliveries
		case o.silent && p.Deliveries > 0:
			p.Deliveries--
		}
		s = engine.Writable(tx, s, store.NewStream)
		g = s.WritableGroup(g)
		g.Release(id, p.Deliveries)
		released = append(released, id)
	}
	if len(released) > 0 {
		tx.StoreUnwatched(it, s)
		tx.SignalKeyAsReady(store.UnsafeString(c.Args[1])) // wake clients blocked in XREADGROUP CLAIM
		tx.State.Propagation.ForRedis(func() { propagatePending(tx, c.Args[1], s, g, released) })
		engine.VerbatimIfExact(tx, c)
	}
	r.Int(int64(len(released)))
}
