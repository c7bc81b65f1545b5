package lists

import (
	"bytes"
	"iter"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var listPosCommands = []engine.Command{
	group.Read("lpos key element [RANK rank] [COUNT num-matches] [MAXLEN len]", -3, "6.0.6", 0, command.Access, lpos,
		"Returns the indexes of elements of a list by their value.", "O(N) for N elements that are compared").
		WithCostMax(cmdutil.PerElement(2)),
}

// posOptions are the options of LPOS.
type posOptions struct {
	// rank is the first match to return, counted from 1. A negative rank searches from the tail.
	rank int64
	// count limits the matches, unless it is 0. If COUNT was given, the reply is an array.
	count    int64
	hasCount bool
	// maxLen limits the number of comparisons, unless it is 0.
	maxLen int64
}

func parsePosOptions(args [][]byte, r command.Reply) (o posOptions, ok bool) {
	o.rank, o.count = 1, 1
	for i := 0; i < len(args); i += 2 {
		if i+1 == len(args) {
			r.Error(command.ErrSyntax)
			return o, false
		}
		switch opt, arg := args[i], args[i+1]; {
		case engine.IsOption(opt, "rank"):
			if o.rank, ok = engine.IntArg(arg, r); ok && o.rank == 0 {
				r.Error("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
					"or use negative to start from the end of the list")
				ok = false
			}
		case engine.IsOption(opt, "count"):
			o.hasCount = true
			o.count, ok = cmdutil.CountArg(arg, 0, "ERR COUNT can't be negative", r)
		case engine.IsOption(opt, "maxlen"):
			o.maxLen, ok = cmdutil.CountArg(arg, 0, "ERR MAXLEN can't be negative", r)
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

func lpos(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parsePosOptions(c.Args[3:], r)
	if !ok {
		return
	}
	_, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	if !ok {
		return
	}
	var found []int
	if l != nil {
		if found, ok = positionsOf(tx, l, c.Args[2], o, r); !ok {
			return
		}
	}
	switch {
	case o.hasCount:
		r.Array(len(found))
		for _, at := range found {
			r.Int(int64(at))
		}
	case len(found) == 0:
		r.Null()
	default:
		r.Int(int64(found[0]))
	}
}

// positionsOf returns the indexes of the elements that equal s.
func positionsOf(tx *engine.Tx, l *store.List, s []byte, o posOptions, r command.Reply) (found []int, ok bool) {
	const positionBytes = 16 // with an allowance for the growth of the slice
	e, rank := quicklist.Front, o.rank
	if rank < 0 {
		e, rank = quicklist.Back, -rank
	}
	seen := int64(0)
	for i := range matches(tx, l, e, s, o.maxLen) {
		if seen++; seen < rank {
			continue
		}
		if !tx.Borrow(positionBytes, r) {
			return nil, false
		}
		if found = append(found, i); int64(len(found)) == o.count {
			break
		}
	}
	return found, true
}

// matches yields the indexes of the elements that equal s, from one end, and charges for the comparisons. maxLen limits
// their number, unless it is 0. The search ends early if its read or its script is stopped.
func matches(tx *engine.Tx, l *store.List, e quicklist.End, s []byte, maxLen int64) iter.Seq[int] {
	// A comparison takes less time than paying for it would, so the steps are paid in portions.
	const elementSteps, portionSteps = 2, 256
	pay := func(steps int) bool { return tx.Afford(steps/elementSteps) && tx.Charge(steps) }
	return func(yield func(int) bool) {
		compared, owed := int64(0), 0
		visit := func(i int, elem []byte) (more bool) {
			if owed >= portionSteps {
				paid := pay(owed)
				owed = 0
				if !paid {
					return false
				}
			}
			compared++
			owed += elementSteps
			if len(elem) == len(s) {
				owed += len(s) / cmdutil.StringUnitBytes
				if bytes.Equal(elem, s) && !yield(i) {
					return false
				}
			}
			return compared != maxLen
		}
		if e == quicklist.Front {
			l.Elems.From(0)(visit)
		} else {
			l.Elems.Backward()(visit)
		}
		pay(owed)
	}
}
