package strs

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// lcsCellsMax limits the product of the two lengths. It matches Redis, which fails when its table of 4-byte cells would
// exceed proto-max-bulk-len.
const lcsCellsMax = store.StringBytesMax / 4

type lcsOptions struct {
	length, index, withLength bool
	minLength                 int64
}

func parseLCS(args [][]byte, r command.Reply) (o lcsOptions, ok bool) {
	for i := 0; i < len(args); i++ {
		switch opt := args[i]; {
		case engine.IsOption(opt, "idx"):
			o.index = true
		case engine.IsOption(opt, "len"):
			o.length = true
		case engine.IsOption(opt, "withmatchlen"):
			o.withLength = true
		case engine.IsOption(opt, "minmatchlen") && i+1 < len(args):
			n, ok := engine.IntArg(args[i+1], r)
			if !ok {
				return o, false
			}
			o.minLength = max(0, n)
			i++
		default:
			r.Error(command.ErrSyntax)
			return o, false
		}
	}
	if o.length && o.index {
		r.Error("ERR If you want both the length and indexes, please just use IDX.")
		return o, false
	}
	return o, true
}

func lcs(tx *engine.Tx, c *command.Call, r command.Reply) {
	a, b := tx.Lookup(c.Args[1]), tx.Lookup(c.Args[2])
	if (a != nil && a.Kind() != store.KindString) || (b != nil && b.Kind() != store.KindString) {
		r.Error("ERR The specified keys must contain string values")
		return
	}
	o, ok := parseLCS(c.Args[3:], r)
	if !ok {
		return
	}
	va, vb := stringOf(a), stringOf(b)
	// Check before flattening the strings, because each may be hundreds of megabytes and reads run concurrently.
	if uint64(va.Len()+1)*uint64(vb.Len()+1) > lcsCellsMax {
		r.Error("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
		return
	}
	const stepCells = 4
	steps := (va.Len() + 1) * (vb.Len() + 1) / stepCells
	if !tx.Afford(steps) || !tx.Charge(steps) || !tx.Borrow(lcsBytes(va.Len(), vb.Len()), r) {
		return
	}
	t := newLCSTable(va.Text(), vb.Text())
	switch {
	case o.length:
		r.Int(int64(t.length))
	case o.index:
		t.replyMatches(o, r)
	default:
		t.replySubsequence(r)
	}
}

// lcsTable holds what backtracking needs, in 1/32 of the memory of the usual table of lengths. It has one bit for each
// pair of prefixes, which is set if dropping the last byte of a gives the longer subsequence.
type lcsTable struct {
	a, b   string
	dropA  []uint64
	length int
}

// lcsBytes returns the memory for strings of a and b bytes: their copies, the table, two rows, and the matches.
func lcsBytes(a, b int) int {
	const cellBytes, matchBytes = 4, 48
	return a + b + a*b/8 + 2*cellBytes*b + matchBytes*min(a, b)
}

func newLCSTable(a, b string) *lcsTable {
	t := &lcsTable{a: a, b: b, dropA: make([]uint64, (len(a)*len(b)+63)/64)}
	above, row := make([]uint32, len(b)+1), make([]uint32, len(b)+1)
	for i := range len(a) {
		for j := range len(b) {
			switch {
			case a[i] == b[j]:
				row[j+1] = above[j] + 1
			case above[j+1] > row[j]:
				row[j+1] = above[j+1]
				bit := i*len(b) + j
				t.dropA[bit/64] |= 1 << (bit % 64)
			default:
				row[j+1] = row[j]
			}
		}
		above, row = row, above
	}
	t.length = int(above[len(b)])
	return t
}

// walk backtracks from the ends of both strings and calls f for each match a[i:i+n] == b[j:j+n], last match first.
func (t *lcsTable) walk(f func(i, j, n int)) {
	i, j, n := len(t.a), len(t.b), 0
	for i > 0 && j > 0 {
		if t.a[i-1] == t.b[j-1] {
			i, j, n = i-1, j-1, n+1
			continue
		}
		if n > 0 {
			f(i, j, n)
			n = 0
		}
		if bit := (i-1)*len(t.b) + j - 1; t.dropA[bit/64]&(1<<(bit%64)) != 0 {
			i--
		} else {
			j--
		}
	}
	if n > 0 {
		f(i, j, n)
	}
}

func (t *lcsTable) replySubsequence(r command.Reply) {
	out := make([]byte, t.length)
	end := t.length
	t.walk(func(i, _, n int) {
		end -= n
		copy(out[end:], t.a[i:i+n])
	})
	r.Bulk(out)
}

func (t *lcsTable) replyMatches(o lcsOptions, r command.Reply) {
	type match struct{ i, j, n int }
	var found []match
	t.walk(func(i, j, n int) {
		if int64(n) >= o.minLength {
			found = append(found, match{i, j, n})
		}
	})
	r.Map(2)
	r.BulkString("matches")
	r.Array(len(found))
	for _, m := range found {
		if o.withLength {
			r.Array(3)
		} else {
			r.Array(2)
		}
		replyRange(m.i, m.n, r)
		replyRange(m.j, m.n, r)
		if o.withLength {
			r.Int(int64(m.n))
		}
	}
	r.BulkString("len")
	r.Int(int64(t.length))
}

func replyRange(from, n int, r command.Reply) {
	r.Array(2)
	r.Int(int64(from))
	r.Int(int64(from + n - 1))
}

// lcsCost charges for the table, which has a cell for each pair of bytes.
func lcsCost(tx *engine.Tx, c *command.Call) int {
	const unit, cellsPerStep = cmdutil.StringUnitBytes, 8
	return unit * cmdutil.Elements(tx, c.Args[1]) * cmdutil.Elements(tx, c.Args[2]) * (unit / cellsPerStep)
}
