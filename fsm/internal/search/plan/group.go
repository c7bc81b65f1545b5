package plan

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Group is the state of one group of GROUPBY. Those of different shards can be merged.
type Group struct {
	// First has the values by which rows were grouped, and the origin of the earliest of them.
	First   Row
	Tallies []Tally // one for each reducer
}

// Tally is the state of a reducer. Each kind uses some of the fields.
type Tally struct {
	Count int
	// Squares is the sum of the squared differences from the mean.
	Sum, Squares, Min, Max float64
	Values                 []expr.Value
	// Best is the row of FIRST_VALUE, with its value and the one that it is sorted by.
	Best Row
	seen map[string]bool
}

type reducer struct {
	name, as string
	args     cmdargs.Reader
	// column is the property that is reduced. FIRST_VALUE is that of the row that comes first by the property at by.
	column, by int
	descending bool
	// number is the quantile or the size of the sample.
	number float64
}

func takeReducers(args *cmdargs.Reader) (all []*reducer) {
	for args.Take("REDUCE") {
		red := &reducer{name: args.Keyword("REDUCE"), by: -1}
		red.args = args.List(red.name, 8)
		if args.Take("AS") {
			red.as = args.Next("AS")
		} else {
			properties := strings.ReplaceAll(strings.Join(red.args, ","), "@", "")
			red.as = unicode15.ToLower("__generated_alias" + red.name + properties)
		}
		all = append(all, red)
	}
	return all
}

const sampleMax = 1000

func (r *Request) bind(red *reducer) {
	args := red.args
	property := func() int { return r.property(strings.TrimPrefix(args.Next(red.name), "@")) }
	switch red.name {
	case "COUNT":
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH", "SUM", "MIN", "MAX", "AVG", "STDDEV", "TOLIST":
		red.column = property()
	case "QUANTILE":
		red.column, red.number = property(), args.Float(red.name, 0, 1)
		if args.More() {
			args.Int(red.name, 1, math.MaxInt) // The resolution, which is always full.
		}
	case "RANDOM_SAMPLE":
		red.column, red.number = property(), float64(args.Int(red.name, 0, sampleMax))
	case "FIRST_VALUE":
		red.column = property()
		if args.Take("BY") {
			red.by = property()
			red.descending = !args.Take("ASC") && args.Take("DESC")
		}
	default:
		panic(cmdargs.Unsupported("REDUCE " + red.name))
	}
	if args.More() {
		panic(cmdargs.Bad(red.name, "Too many arguments"))
	}
}

type groupStep struct {
	meter    index.Meter
	keys     []int
	reducers []*reducer
	output   *table
	all      []*Group
	byKey    map[string]*Group
	key      []byte // working memory
	total    *int   // of the pipeline
}

func (r *Request) addGroup(keys []string, reducers []*reducer) {
	s := &groupStep{meter: r.meter, reducers: reducers, output: &table{}, byKey: map[string]*Group{}}
	add := func(name string) {
		if s.output.find(name) >= 0 {
			panic(cmdargs.Errorf("Property `%.100s` specified more than once", name))
		}
		s.output.add(column{name: name})
	}
	for _, key := range keys {
		name, isProperty := strings.CutPrefix(key, "@")
		if !isProperty {
			panic(cmdargs.Errorf("Bad arguments for GROUPBY: Unknown property `%.100s`. Did you mean `@%.100[1]s`?", key))
		}
		s.keys = append(s.keys, r.property(name))
		add(name)
	}
	for _, red := range reducers {
		r.bind(red)
		add(red.as)
	}
	r.addStep(s)
	p := r.pipeline
	r.output, s.total = s.output, &p.total
	p.open, p.grouped, p.counts = nil, len(p.steps), true
}

func (s *groupStep) fresh() *groupStep {
	return &groupStep{meter: s.meter, keys: s.keys, reducers: s.reducers, byKey: map[string]*Group{}}
}

// collecting keeps the groups of a step, for a Part.
type collecting struct{ *groupStep }

func (collecting) flush(func(*Row) bool) {}

func (s *groupStep) push(row *Row, _ func(*Row) bool) bool {
	s.spread(row, make([]expr.Value, 0, len(s.keys)))
	return true
}

// spread adds a row to its group, or to one for each element where a key is a list.
func (s *groupStep) spread(row *Row, values []expr.Value) {
	if len(values) == len(s.keys) {
		g := s.group(&Row{Key: row.Key, Version: row.Version, Values: values})
		for i, red := range s.reducers {
			s.add(&g.Tallies[i], red, row)
		}
		return
	}
	v := row.Values[s.keys[len(values)]]
	if v.Plain().Absent() || v.Kind == expr.List && len(v.List) == 0 {
		v = expr.Value{Kind: expr.Null}
	}
	if v.Kind != expr.List {
		s.spread(row, append(values, v))
	}
	for _, element := range v.List {
		s.spread(row, append(values, element))
	}
}

func (s *groupStep) group(first *Row) *Group {
	s.key = s.key[:0]
	for _, v := range first.Values {
		s.key = v.AppendKey(s.key)
	}
	s.meter.Spend(10 + len(s.key)/16 + 3*len(s.reducers))
	g := s.byKey[string(s.key)]
	if g == nil {
		const tallyBytes = 176
		s.meter.Hold(64 + len(s.key) + first.Bytes() + tallyBytes*len(s.reducers))
		g = &Group{*first, make([]Tally, len(s.reducers))}
		g.First.Values = slices.Clone(first.Values)
		s.byKey[string(s.key)], s.all = g, append(s.all, g)
	} else if compareOrigins(first, &g.First) < 0 {
		g.First.Key, g.First.Version = first.Key, first.Version
	}
	return g
}

func (s *groupStep) add(t *Tally, red *reducer, row *Row) {
	if red.name == "COUNT" {
		t.Count++
		return
	}
	switch v := row.Values[red.column]; red.name {
	case "FIRST_VALUE":
		best := Row{Key: row.Key, Version: row.Version, Distance: row.Distance, Values: []expr.Value{v, {}}}
		if red.by >= 0 {
			best.Values[1] = row.Values[red.by].Plain()
		}
		s.combine(t, red, &Tally{Count: 1, Best: best})
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH", "RANDOM_SAMPLE":
		s.keep(t, red, v)
	case "TOLIST":
		for _, v := range elements(v) {
			s.keep(t, red, v)
		}
	default:
		for _, v := range elements(v) {
			if x, ok := v.Float(); ok && red.name == "QUANTILE" {
				s.keep(t, red, expr.Num(x))
			} else if ok {
				s.combine(t, red, &Tally{Count: 1, Sum: x, Min: x, Max: x})
			}
		}
	}
}

func elements(v expr.Value) []expr.Value {
	if v.Kind == expr.List {
		return v.List
	}
	return []expr.Value{v}
}

// keep adds a value to those of a tally, unless the reducer takes each value once and has it.
func (s *groupStep) keep(t *Tally, red *reducer, v expr.Value) {
	if v.Plain().Absent() {
		return
	}
	if red.name != "QUANTILE" && red.name != "RANDOM_SAMPLE" {
		s.key = v.AppendKey(s.key[:0])
		s.meter.Spend(10 + len(s.key)/16)
		if t.seen[string(s.key)] {
			return
		}
		if t.seen == nil {
			t.seen = map[string]bool{}
		}
		s.meter.Hold(48 + len(s.key))
		t.seen[string(s.key)] = true
	}
	s.meter.Hold(v.Bytes())
	t.Values = append(t.Values, v)
}

// combine adds the tally of later rows, or of another shard.
func (s *groupStep) combine(t *Tally, red *reducer, more *Tally) {
	for _, v := range more.Values {
		s.keep(t, red, v)
	}
	switch {
	case more.Count == 0:
		return
	case t.Count == 0:
		t.Min, t.Max, t.Best = more.Min, more.Max, more.Best
	case red.by >= 0:
		if compareKeys(&more.Best.Values[1], &t.Best.Values[1], red.descending) < 0 {
			t.Best = more.Best
		}
	default: // Chan's rule for the variance of a union
		n, m := float64(t.Count), float64(more.Count)
		gap := more.Sum/m - t.Sum/n
		t.Squares += gap * gap * n * m / (n + m)
	}
	t.Count, t.Sum, t.Squares = t.Count+more.Count, t.Sum+more.Sum, t.Squares+more.Squares
	t.Min, t.Max = min(t.Min, more.Min), max(t.Max, more.Max)
}

func (s *groupStep) merge(groups []*Group) {
	for _, other := range groups {
		g := s.group(&other.First)
		for i, red := range s.reducers {
			t, more := &g.Tallies[i], &other.Tallies[i]
			if red.name == "FIRST_VALUE" && t.Count > 0 && compareOrigins(&more.Best, &t.Best) < 0 {
				t.Best, more.Best = more.Best, t.Best // combine takes t for the earlier one.
			}
			s.combine(t, red, more)
		}
	}
}

func (s *groupStep) flush(next func(*Row) bool) {
	*s.total = len(s.all)
	s.meter.Spend(sortSteps * len(s.all))
	slices.SortStableFunc(s.all, func(a, b *Group) int { return compareOrigins(&a.First, &b.First) })
	for i, g := range s.all {
		// One row can be the first of several groups, which must still have an order.
		row := &Row{Version: uint64(i), Values: make([]expr.Value, len(s.output.columns))}
		copy(row.Values, g.First.Values)
		for i, red := range s.reducers {
			s.meter.Spend(5 + sortSteps*len(g.Tallies[i].Values))
			row.Values[len(s.keys)+i] = red.result(&g.Tallies[i], g)
		}
		if !next(row) {
			return
		}
	}
}

func (red *reducer) result(t *Tally, g *Group) expr.Value {
	n := float64(t.Count)
	or := func(x, without float64) expr.Value {
		if t.Count == 0 {
			return expr.Num(without)
		}
		return expr.Num(x)
	}
	switch red.name {
	case "COUNT":
		return expr.Num(n)
	case "SUM":
		return or(t.Sum, math.NaN())
	case "AVG":
		return or(t.Sum/n, math.NaN())
	case "MIN":
		return or(t.Min, math.Inf(1))
	case "MAX":
		return or(t.Max, math.Inf(-1))
	case "STDDEV":
		return expr.Num(math.Sqrt(t.Squares / max(n-1, 1)))
	case "QUANTILE":
		slices.SortFunc(t.Values, expr.Compare)
		if len(t.Values) == 0 {
			return expr.Num(math.NaN())
		}
		return t.Values[max(int(math.Ceil(red.number*float64(len(t.Values))))-1, 0)]
	case "FIRST_VALUE":
		v := t.Best.Values[0]
		v.Kind = cmp.Or(v.Kind, expr.Null)
		return v
	case "RANDOM_SAMPLE":
		return expr.Value{Kind: expr.List, List: sample(t.Values, int(red.number), g.First.Key)}
	case "TOLIST":
		return expr.Value{Kind: expr.List, List: t.Values}
	}
	return expr.Num(float64(len(t.Values)))
}

// sample draws n values. The same data give the same sample.
func sample(values []expr.Value, n int, seed string) []expr.Value {
	n = min(n, len(values))
	for i := range n {
		j := i + int(xxh3.HashStringSeed(seed, uint64(i))%uint64(len(values)-i))
		values[i], values[j] = values[j], values[i]
	}
	return values[:n]
}
