package zsets

import (
	"bytes"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// span is a range of a sorted set, given by rank, by score or lexicographically.
type span interface {
	// ranks resolves the range to ranks [from, to). If back is set, it searches from the end.
	ranks(s *zset.Set, back bool) (from, to int)
}

type spanKind uint8

const (
	byRank spanKind = iota
	byScore
	byLex
)

// spanArg parses the two bounds of a range.
func spanArg(k spanKind, least, most []byte, r command.Reply) (span, bool) {
	switch k {
	case byScore:
		return scoreSpanArg(least, most, r)
	case byLex:
		return lexSpanArg(least, most, r)
	}
	first, last, ok := cmdutil.IntPair(least, most, r)
	return rankSpan{first, last}, ok
}

// rankSpan is an inclusive range of ranks. Negative ranks count from the end.
type rankSpan struct{ first, last int64 }

func (sp rankSpan) ranks(s *zset.Set, back bool) (from, to int) {
	n := int64(s.Len())
	first, last := sp.first, sp.last
	if first < 0 {
		first = max(first+n, 0)
	}
	if last < 0 {
		last += n
	}
	last = min(last, n-1)
	if first > last {
		return 0, 0
	}
	if back {
		first, last = n-1-last, n-1-first
	}
	return int(first), int(last) + 1
}

// scoreSpan is a range of scores. An open bound is exclusive.
type scoreSpan struct {
	min, max         float64
	minOpen, maxOpen bool
}

func scoreSpanArg(least, most []byte, r command.Reply) (sp scoreSpan, ok bool) {
	var okMax bool
	sp.min, sp.minOpen, ok = parseScoreBound(least)
	sp.max, sp.maxOpen, okMax = parseScoreBound(most)
	if !ok || !okMax {
		r.Error("ERR min or max is not a float")
		return sp, false
	}
	return sp, true
}

// parseScoreBound parses a score bound. Redis passes it straight to strtod, so leading spaces and anything after a NUL
// are ignored, the empty string is 0, and a value out of range is clamped.
func parseScoreBound(arg []byte) (score float64, open, ok bool) {
	if open = bytes.HasPrefix(arg, []byte("(")); open {
		arg = arg[1:]
	}
	arg, _, _ = bytes.Cut(arg, []byte{0})
	if len(arg) == 0 {
		return 0, open, true
	}
	score, _, ok = engine.ParseDouble(strings.TrimLeft(store.UnsafeString(arg), " \t\n\v\f\r"))
	return score, open, ok
}

func (sp scoreSpan) above(score float64) bool {
	return score > sp.min || score == sp.min && !sp.minOpen
}

func (sp scoreSpan) beyond(score float64) bool {
	return score > sp.max || score == sp.max && sp.maxOpen
}

func (sp scoreSpan) ranks(s *zset.Set, _ bool) (from, to int) {
	from = s.SearchScore(0, sp.above)
	return from, s.SearchScore(from, sp.beyond)
}

// lexSpan is a lexicographical range of members.
type lexSpan struct{ min, max lexBound }

type lexBound struct {
	infinite int // -1 for "-", 1 for "+"
	name     string
	open     bool // exclusive
}

func lexSpanArg(least, most []byte, r command.Reply) (sp lexSpan, ok bool) {
	var okMax bool
	sp.min, ok = parseLexBound(least)
	sp.max, okMax = parseLexBound(most)
	if !ok || !okMax {
		r.Error("ERR min or max not valid string range item")
		return sp, false
	}
	return sp, true
}

func parseLexBound(arg []byte) (end lexBound, ok bool) {
	if len(arg) == 0 {
		return end, false
	}
	switch c := arg[0]; {
	case c == '-' && len(arg) == 1:
		return lexBound{infinite: -1}, true
	case c == '+' && len(arg) == 1:
		return lexBound{infinite: 1}, true
	case c == '(' || c == '[':
		return lexBound{name: store.UnsafeString(arg[1:]), open: c == '('}, true
	}
	return end, false
}

// compare returns -1, 0 or 1 if the member sorts before, at or after the bound.
func (end lexBound) compare(e zset.Entry) int {
	if end.infinite != 0 {
		return -end.infinite
	}
	return strings.Compare(e.Member, end.name)
}

func (sp lexSpan) above(e zset.Entry) bool {
	c := sp.min.compare(e)
	return c > 0 || c == 0 && !sp.min.open
}

func (sp lexSpan) below(e zset.Entry) bool {
	c := sp.max.compare(e)
	return c < 0 || c == 0 && !sp.max.open
}

// ranks is well defined only if all scores are equal. Otherwise a small set still matches Redis, which checks the first
// and last entries, seeks the starting bound, and takes entries until one is out of range.
func (sp lexSpan) ranks(s *zset.Set, back bool) (from, to int) {
	n := s.Len()
	if n == 0 || !sp.above(s.At(n-1)) || !sp.below(s.At(0)) {
		return 0, 0
	}
	if back {
		to = s.SearchBackward(n, sp.below)
		return s.SearchBackward(to, func(e zset.Entry) bool { return !sp.above(e) }), to
	}
	from = s.SearchForward(0, sp.above)
	return from, s.SearchForward(from, func(e zset.Entry) bool { return !sp.below(e) })
}

// window holds the arguments of LIMIT. A negative limit means all entries.
type window struct{ offset, limit int64 }

var noLimit = window{0, -1}

// apply narrows the ranks [from, to) to the window, counting from the end if back is set.
func (w window) apply(from, to int, back bool) (int, int) {
	n := int64(to - from)
	if w.offset < 0 || w.offset >= n {
		return from, from
	}
	left := n - w.offset
	if w.limit >= 0 {
		left = min(left, w.limit)
	}
	if back {
		to -= int(w.offset)
		return to - int(left), to
	}
	from += int(w.offset)
	return from, from + int(left)
}
