package generic

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/topn"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// sequence is a collection that SORT accepts. Its iteration order is the same on every node.
type sequence interface {
	store.Collection
	Elements() iter.Seq[string]
}

type sortOptions struct {
	by            *sortPattern // nil compares the elements themselves
	noSort        bool         // keep the order of the collection
	alpha, desc   bool
	offset, count int64 // LIMIT; a negative count means all
	gets          []sortPattern
	stores        bool // STORE was given
	store         []byte
}

// lookupOption names the option that makes SORT read other keys, or returns "".
func (o *sortOptions) lookupOption() string {
	switch {
	case o.by != nil && o.by.hasStar:
		return "BY"
	case slices.ContainsFunc(o.gets, func(p sortPattern) bool { return p.hasStar }):
		return "GET"
	}
	return ""
}

// sortPattern is the argument of BY or GET. It selects the element itself (#), or a string or hash field at the key
// that results from substituting the element for the first *.
type sortPattern struct {
	element        bool
	hasStar        bool // a pattern without a * matches nothing
	prefix, suffix string
	field          string // empty for a string key
	bytes          int
}

func parseSortPattern(arg []byte) sortPattern {
	p := sortPattern{element: string(arg) == "#", bytes: len(arg)}
	p.prefix, p.suffix, p.hasStar = strings.Cut(string(arg), "*")
	// A trailing arrow is part of the key name.
	if key, field, arrow := strings.Cut(p.suffix, "->"); arrow && field != "" {
		p.suffix, p.field = key, field
	}
	return p
}

// sorter holds the state of one SORT call.
type sorter struct {
	tx *engine.Tx
	*sortOptions
	budget int // remaining lookup budget, in bytes
	// While the rows are collected, long strings wait in long instead of being flattened, if defersLong is set. A
	// result that cannot fit is then refused before any of it is allocated. row is the one that is being looked up.
	defersLong bool
	long       []longRow
	row        int
}

// longRow is a row whose text is still missing.
type longRow struct {
	row   int
	value store.Value
}

const (
	// sortWorkMax limits the bytes that the pattern lookups of one SORT touch. Without it, a short command could keep
	// every node busy for hours.
	sortWorkMax = 1 << 32
	// sortLookupBytes is the fixed cost of a lookup.
	sortLookupBytes = 64
	// These are the sizes of an element of the slices that SORT builds. That of the elements grows by copying.
	sortableBytes = 48
	elementBytes  = 32
	rowBytes      = 24
	longRowBytes  = 96
)

const (
	errSortWork   = "ERR SORT would look up too much: fewer elements or patterns are needed, or shorter values"
	errSortWeight = "ERR One or more scores can't be converted into double"
)

// patternValue is the result of a pattern lookup.
type patternValue struct {
	text  string
	found bool
}

// spend charges the budget and returns false once it is exhausted.
func (s *sorter) spend(bytes int) bool {
	s.budget -= bytes
	return s.budget >= 0 && s.tx.AffordBytes(bytes) && s.tx.Charge(bytes/cmdutil.StringUnitBytes)
}

// affordElements announces the work on the elements of q to the meter of a read, and charges a script for it.
func (s *sorter) affordElements(q sequence) bool {
	from, to := s.window(q.Size())
	visits := q.Size()
	if s.noSort && q.Kind() != store.KindSet {
		visits = to - from
	}
	visits += (to - from) * len(s.gets)
	return s.tx.AffordElements(q, visits, sortSteps) && s.tx.Charge(visits*sortSteps)
}

// borrow charges the memory budget and returns false once it is exhausted.
func (s *sorter) borrow(bytes int) bool { return s.tx.Borrow(bytes, command.Discard) }

// exhausted returns the error for the budget that has run out.
func (s *sorter) exhausted() string {
	if s.tx.Refused() {
		return command.ErrOOM
	}
	return errSortWork
}

// get looks up a pattern for an element. ok is false if either budget is exhausted.
func (s *sorter) get(p *sortPattern, elem string) (f patternValue, ok bool) {
	if !s.spend(sortLookupBytes + p.bytes + len(elem)) {
		return f, false
	}
	if p.element {
		return patternValue{elem, true}, true
	}
	if !p.hasStar {
		return f, true
	}
	it := s.tx.Lookup([]byte(p.prefix + elem + p.suffix))
	if it == nil {
		return f, true
	}
	v := it.Value()
	if h, isHash := v.Obj.(*store.Hash); isHash && p.field != "" {
		f.text, f.found = h.Get(s.tx, store.UnsafeBytes(p.field))
		return f, s.spend(len(f.text))
	}
	if v.Kind() != store.KindString || p.field != "" {
		return f, true
	}
	if s.defersLong && v.Len() > store.BlobBytesMin {
		s.long = append(s.long, longRow{s.row, v})
		return patternValue{found: true}, s.borrow(longRowBytes)
	}
	if !s.spend(v.Len()) || v.Len() > store.BlobBytesMin && !s.borrow(v.Len()) { // A blob has to be flattened.
		return f, false
	}
	return patternValue{v.Text(), true}, true
}

// sortable is an element with its sort key.
type sortable struct {
	elem   string
	by     patternValue
	weight float64
}

// elements returns the elements of q, sorted and cut to LIMIT.
func (s *sorter) elements(q sequence) (elems []string, errText string) {
	from, to := s.window(q.Size())
	if s.noSort {
		backwards := s.desc && q.Kind() != store.KindSet // Redis ignores DESC for an unsorted set
		return s.elementsBetween(q, from, to, backwards)
	}
	if !s.borrow(sortableBytes*q.Size() + elementBytes*(to-from)) {
		return nil, s.exhausted()
	}
	all := make([]sortable, 0, q.Size())
	for elem := range q.Elements() {
		if !s.borrowCopy(q, elem) {
			return nil, s.exhausted()
		}
		e := sortable{elem: elem}
		if errText := s.loadSortKey(&e); errText != "" {
			return nil, errText
		}
		all = append(all, e)
	}
	for _, e := range topn.Stable(all, to, s.compare)[from:] {
		elems = append(elems, e.elem)
	}
	return elems, ""
}

// borrowCopy charges for an element of q. Only a list yields copies.
func (s *sorter) borrowCopy(q sequence, elem string) bool {
	return q.Kind() != store.KindList || s.borrow(len(elem))
}

// window applies LIMIT to n elements.
func (s *sorter) window(n int) (from, to int) {
	from = int(min(max(s.offset, 0), int64(n)))
	if s.count < 0 || s.count > int64(n-from) {
		return from, n
	}
	return from, from + int(s.count)
}

// elementsBetween returns the elements with ranks [from, to), counted from the end if backwards is set.
func (s *sorter) elementsBetween(q sequence, from, to int, backwards bool) (elems []string, errText string) {
	if from == to {
		return nil, ""
	}
	if backwards {
		n := q.Size()
		from, to = n-to, n-from
	}
	for elem := range elementsFrom(q, from) {
		if len(elems) == to-from {
			break
		}
		if !s.borrow(elementBytes) || !s.borrowCopy(q, elem) {
			return nil, s.exhausted()
		}
		elems = append(elems, elem)
	}
	if backwards {
		slices.Reverse(elems)
	}
	return elems, ""
}

// elementsFrom yields the elements from a rank on. Only in a set does it have to pass over those before it.
func elementsFrom(q sequence, from int) iter.Seq[string] {
	return func(yield func(string) bool) {
		switch q := q.(type) {
		case *store.List:
			q.Elems.From(from)(func(_ int, elem []byte) bool { return yield(string(elem)) })
		case *store.ZSet:
			q.Members.Ascend(from)(func(e zset.Entry) bool { return yield(e.Member) })
		default:
			rank := 0
			for elem := range q.Elements() {
				if rank >= from && !yield(elem) {
					return
				}
				rank++
			}
		}
	}
}

// loadSortKey fills in the sort key of an element.
func (s *sorter) loadSortKey(e *sortable) (errText string) {
	e.by = patternValue{e.elem, true}
	if s.by != nil {
		var ok bool
		if e.by, ok = s.get(s.by, e.elem); !ok {
			return s.exhausted()
		}
	}
	if s.alpha || !e.by.found {
		return ""
	}
	var ok bool
	if e.weight, ok = sortWeight(e.by.text); !ok || isSubnormal(e.weight) && !s.tx.HasLevel(release.Level070) {
		return errSortWeight
	}
	return ""
}

// compare orders strings bytewise, like the C locale. Ties keep the order of the collection.
func (s *sorter) compare(a, b *sortable) (c int) {
	switch {
	case !s.alpha:
		c = cmp.Compare(a.weight, b.weight)
		if c == 0 {
			c = strings.Compare(a.elem, b.elem)
		}
	case a.by.found == b.by.found:
		c = strings.Compare(a.by.text, b.by.text)
	case b.by.found:
		c = -1
	default:
		c = 1
	}
	if s.desc {
		return -c
	}
	return c
}

// rows expands each element by the GET patterns, if there are any.
func (s *sorter) rows(elems []string) (rows []patternValue, errText string) {
	if !s.borrow(rowBytes * len(elems) * max(1, len(s.gets))) {
		return nil, s.exhausted()
	}
	rows = make([]patternValue, 0, min(len(elems)*max(1, len(s.gets)), max(len(elems), s.budget/sortLookupBytes)))
	s.defersLong = s.tx.HasLevel(release.LevelMemory)
	for _, elem := range elems {
		if len(s.gets) == 0 {
			rows = append(rows, patternValue{elem, true})
		}
		for i := range s.gets {
			s.row = len(rows)
			f, ok := s.get(&s.gets[i], elem)
			if !ok {
				return nil, s.exhausted()
			}
			rows = append(rows, f)
		}
	}
	if !s.flattenLong(rows) {
		return nil, s.exhausted()
	}
	return rows, ""
}

// flattenLong completes the rows that have long strings, or returns false if either budget has no room for them.
func (s *sorter) flattenLong(rows []patternValue) bool {
	if len(s.long) == 0 {
		return true
	}
	bytes := 0
	for _, l := range s.long {
		bytes += l.value.Len()
	}
	if !s.borrow(bytes) || !s.spend(bytes) {
		return false
	}
	for _, l := range s.long {
		rows[l.row].text = l.value.Text()
	}
	return true
}

// sortWeight parses a number like C's strtod: it accepts hexadecimal and leading spaces, stops at a NUL, and takes the
// empty string as 0. It rejects NaN, overflow and underflow.
func sortWeight(s string) (float64, bool) {
	if n, ok := command.ParseInt(s); ok {
		return float64(n), true
	}
	s, _, _ = strings.Cut(s, "\x00")
	if s == "" {
		return 0, true
	}
	s = strings.TrimLeft(s, " \t\n\v\f\r")
	digits := s
	if s != "" && (s[0] == '-' || s[0] == '+') {
		digits = s[1:]
	}
	if unicode15.EqualFold(digits, "inf") || unicode15.EqualFold(digits, "infinity") {
		f, err := strconv.ParseFloat(s, 64)
		return f, err == nil
	}
	t := engine.FloatText{Base: 10}
	if !t.Scan(digits) {
		return 0, false
	}
	if t.Base == 16 && !strings.ContainsAny(s, "pP") {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && (f != 0 || strings.Trim(t.Digits, "0") == "")
}

// isSubnormal is true for the tiny numbers that Redis 7.0 does not sort, but Redis 8 does.
func isSubnormal(f float64) bool { return f != 0 && math.Abs(f) < 0x1p-1022 }
