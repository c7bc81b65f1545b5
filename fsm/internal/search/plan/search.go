package plan

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/query"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

type searchOptions struct {
	offset, count                      int
	noContent, withScores, withSortKey bool
	// withPayloads adds a null to each hit, since no index has a PAYLOAD_FIELD.
	withPayloads bool
	// sortBy is nil for the order of scores, or of distances with KNN. Its value follows the columns of a row.
	sortBy     *column
	descending bool
}

// sortKey is the name of searchOptions.sortBy.
const sortKey = "\x00sort"

// ParseSearch parses the arguments of FT.SEARCH that follow the name of the index.
func ParseSearch(def *schema.Definition, args cmdargs.Reader, meter index.Meter) *Request {
	r := newRequest(def, meter)
	r.search = &searchOptions{count: 10}
	source := args.Next("FT.SEARCH")
	var p searchParser
	for args.More() {
		word := args.Next("")
		if name := unicode15.ToUpper(word); !p.take(r, name, &args) && !r.takeCommon(name, &args) {
			panic(unknownArgument(word))
		}
	}
	if p.badFilter != "" && r.options.Dialect > 1 {
		panic(p.badFilter)
	}
	r.parseQuery(source)
	for _, filter := range p.filters {
		r.query.Restrict(filter)
	}
	p.chooseColumns(r)
	return r
}

// searchParser has the options that can be resolved only once the query is parsed.
type searchParser struct {
	filters []*query.Node
	returns cmdargs.Reader
	sortBy  *string
	// badFilter is an error only from dialect 2 on.
	badFilter cmdargs.Error
}

func (p *searchParser) take(r *Request, name string, args *cmdargs.Reader) bool {
	switch s := r.search; name {
	case "NOCONTENT":
		s.noContent = true
	case "WITHSCORES":
		s.withScores = true
	case "WITHPAYLOADS":
		s.withPayloads = true
	case "WITHSORTKEYS":
		s.withSortKey = true
	case "LIMIT":
		if s.offset, s.count = takeLimit(args); s.count > ResultsMax-s.offset {
			panic(cmdargs.Errorf("LIMIT exceeds maximum of %d", ResultsMax))
		}
	case "RETURN":
		p.returns = args.List(name, 3*ColumnsMax)
		s.noContent = s.noContent || !p.returns.More()
	case "SORTBY":
		p.sortBy = new(strings.TrimPrefix(args.Next(name), "@"))
		s.descending = !args.Take("ASC") && args.Take("DESC")
	case "INKEYS":
		r.keys = map[string]bool{}
		for _, key := range args.List(name, ResultsMax) {
			r.keys[key] = true
		}
	case "INFIELDS":
		r.options.In = query.FieldSet{}
		for _, field := range args.List(name, schema.FieldsMax) {
			if f := r.def.Field(field); f != nil && f.Type == schema.Text {
				r.options.In.Add(f.TextPlace)
			}
		}
	case "FILTER":
		f := p.filterField(r, args.Next(name), schema.Numeric)
		p.filters = append(p.filters, query.NewRange(f, args.Next(name), args.Next(name)))
	case "GEOFILTER":
		f, number := p.filterField(r, args.Next(name), schema.Geo), func() float64 {
			return args.Float(name, -math.MaxFloat64, math.MaxFloat64)
		}
		p.filters = append(p.filters, query.NewRadius(f, number(), number(), number(), args.Next(name)))
	default:
		return false
	}
	if len(p.filters) > query.DepthMax {
		panic(cmdargs.Errorf("ERR there are more than %d filters", query.DepthMax))
	}
	return true
}

func takeLimit(args *cmdargs.Reader) (offset, count int) {
	offset, count = args.Int("LIMIT", 0, math.MaxInt), args.Int("LIMIT", 0, math.MaxInt)
	if offset != 0 && count == 0 {
		panic(cmdargs.Error("The `offset` of the LIMIT must be 0 when `num` is 0"))
	}
	return min(offset, math.MaxInt/4), min(count, math.MaxInt/4)
}

// filterField returns nil if the field can have no matches.
func (p *searchParser) filterField(r *Request, name string, want schema.Type) *schema.Field {
	f := r.def.Field(name)
	if f == nil || f.Type != want || f.NoIndex {
		p.badFilter = cmdargs.Errorf("Field `%.100s` is not an indexed %s field", name, schema.TypeNames[want])
		return nil
	}
	return f
}

func (p *searchParser) chooseColumns(r *Request) {
	s := r.search
	var sorted column
	if p.sortBy != nil {
		if sorted = r.columnFor(*p.sortBy); sorted.vector == nil && r.def.Field(*p.sortBy) == nil {
			panic(unknownProperty(*p.sortBy))
		}
		s.sortBy = new(sorted)
		s.sortBy.name, s.sortBy.fold = sortKey, sorted.field != nil && sorted.field.FoldsForSorting()
	}
	switch {
	case s.noContent:
	case p.returns.More():
		r.addLoads(p.returns, "RETURN")
	default:
		r.addDistances()
		if f := sorted.field; f != nil && f.Path.Text != f.Name || r.def.JSON && p.sortBy != nil {
			sorted.fold = s.sortBy.fold // Redis shows the key beside the document.
			r.source.add(sorted)
		}
		r.content = true
	}
}

// hit is a match with what decides its rank.
type hit struct {
	id  uint32
	doc *index.Doc
	key expr.Value
}

// rank orders the keys of two hits.
func (r *Request) rank(a, b *expr.Value) int {
	switch s := r.search; {
	case s.sortBy != nil:
		return compareKeys(a, b, s.descending)
	case r.query.KNN != nil:
		return cmp.Compare(a.Num, b.Num)
	}
	return cmp.Compare(b.Num, a.Num)
}

// breakTie turns the order of two documents into that of their hits, whose keys are equal.
func (r *Request) breakTie(order int) int {
	if r.search.descending {
		return -order
	}
	return order
}

func (c *collector) compareHits(a, b hit) int {
	if order := c.rank(&a.key, &b.key); order != 0 {
		return order
	}
	return c.breakTie(c.matches.Compare(a.doc, b.doc))
}

func (r *Request) compareHitRows(a, b *Row) int {
	if order := r.rank(&a.Values[len(a.Values)-1], &b.Values[len(b.Values)-1]); order != 0 {
		return order
	}
	return r.breakTie(compareOrigins(a, b))
}

func (c *collector) hitOf(id uint32) hit {
	h, by := hit{id: id, doc: c.ix.Doc(id)}, c.search.sortBy
	switch {
	case by == nil && c.query.KNN != nil:
		distance, _ := c.matches.Distance(c.query.KNN, id)
		h.key = expr.Num(float64(distance))
		return h
	case by == nil:
		h.key = expr.Num(c.matches.Score(c.scorer, id))
		return h
	case by.field != nil && by.field.Type == schema.Numeric:
		if x, has, indexed := c.ix.Number(by.field.Place, id); has {
			h.key = expr.Num(x)
			return h
		} else if indexed {
			return h
		}
	}
	var doc schema.Document
	h.key = c.value(by, id, &doc)
	return h
}

// bestHits returns the first hits in their order, and the number of all.
func (c *collector) bestHits(keep int) (hits []hit, total int) {
	best := leaders[hit]{keep: keep, meter: c.matches, all: make([]hit, 0, min(2*keep, 32)), compare: c.compareHits}
	offer := func(id uint32) {
		if h := c.hitOf(id); best.add(h) {
			c.meter.Hold(2 * (16 + h.key.Bytes()))
		}
	}
	by := c.search.sortBy
	if keep == 0 || by != nil && by.field != nil && by.field.Type == schema.Numeric {
		n, counted := c.matches.Count()
		if counted && (keep == 0 || keep < n && c.matches.Leading(by.field.Place, c.search.descending, keep, n, offer)) {
			return best.sorted(), n
		}
		best.all, best.full = best.all[:0], false
	}
	c.matches.Each(func(id uint32) {
		total++
		if keep > 0 {
			offer(id)
		}
	})
	return best.sorted(), total
}

func (c *collector) collectHits(scope Scope) (p Part) {
	s, alone := c.search, scope.Alone
	keep := s.offset + s.count
	if c.query.KNN != nil && !alone { // Which of them are among the nearest of all shards is not known yet.
		keep = c.query.KNN.K
	}
	var hits []hit
	hits, p.Total = c.bestHits(keep)
	if alone {
		hits = page(hits, s.offset, s.count)
	}
	c.meter.Hold(128 * len(hits))
	p.Rows = make([]Row, len(hits))
	for i, h := range hits {
		row := &p.Rows[i]
		if !s.noContent && !scope.Whole.has(i) {
			*row = c.emptyRow(h.id)
			row.Bare, row.Values = true, []expr.Value{h.key}
			c.meter.Hold(row.Bytes())
			continue
		}
		if !s.noContent && (i-scope.Whole.From)%expectedMax == 0 {
			c.expect(page(hits, i, expectedMax))
		}
		c.fill(row, h.id)
		if s.withScores {
			row.Score = c.matches.Score(c.scorer, h.id)
		}
		if s.withSortKey || !alone {
			row.Values = append(row.Values, h.key)
		}
		c.meter.Hold(row.Bytes())
	}
	return p
}

const expectedMax = 16

func (c *collector) expect(hits []hit) {
	keys := make([]string, len(hits))
	for i, h := range hits {
		keys[i] = h.doc.Key
	}
	c.docs.Expect(keys)
}

// leaders collects the first keep elements of an order. It sorts whenever it has twice as many.
type leaders[T any] struct {
	keep    int
	compare func(a, b T) int
	meter   interface{ Spend(int) }
	all     []T
	// full is set once all[keep-1] is known to have keep-1 others before it. most is the greatest length of all.
	full bool
	most int
}

// add reports whether more elements are held than ever before.
func (l *leaders[T]) add(x T) (grew bool) {
	l.meter.Spend(2)
	if l.keep == 0 || l.full && l.compare(x, l.all[l.keep-1]) >= 0 {
		return false
	}
	l.all = append(l.all, x)
	if grew = len(l.all) > l.most; grew {
		l.most++
	}
	if len(l.all) >= 2*l.keep {
		l.sorted()
	}
	return grew
}

func (l *leaders[T]) sorted() []T {
	l.meter.Spend(sortSteps * len(l.all))
	slices.SortFunc(l.all, l.compare)
	if len(l.all) >= l.keep {
		l.all, l.full = l.all[:l.keep], true
	}
	return l.all
}
