package hashes

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

func hrandfield(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) == 2 {
		h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, r.Null)
		if ok && affordRanks(tx, h) {
			n, at := h.ByRank(tx)
			field, _ := at(tx.RandN(n))
			r.BulkString(field)
		}
		return
	}
	count, withValues, ok := engine.ParseRandomCount(c, "withvalues", r)
	if !ok {
		return
	}
	h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok || !affordRanks(tx, h) || !tx.AffordRandom(h, count) {
		return
	}
	n, at := h.ByRank(tx)
	if n == h.Size() { // Otherwise ByRank has listed the fields.
		at = h.Fields.ForDraws(count)
	}
	if !engine.RepeatsFit(tx, count, n, func(rank int) int {
		field, val := at(rank)
		if !withValues {
			return len(field)
		}
		return len(field) + len(val)
	}, r) {
		return
	}
	reply := func(rank int) {
		field, val := at(rank)
		if withValues {
			r.Pair()
		}
		r.BulkString(field)
		if withValues {
			r.BulkString(val)
		}
	}
	begin := r.Array
	if withValues {
		begin = r.Pairs
	}
	engine.RandomElements(tx, count, n, begin, reply)
}

// affordRanks announces Hash.ByRank, which lists all fields if some have expired.
func affordRanks(tx *engine.Tx, h *store.Hash) bool {
	first := h.FirstDeadline()
	return first == 0 || first > tx.Now || tx.AffordAll(h)
}
