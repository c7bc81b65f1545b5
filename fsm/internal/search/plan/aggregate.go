package plan

import (
	"cmp"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/expr"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// pipeline is the steps of FT.AGGREGATE.
type pipeline struct {
	steps []step
	// open is the window that a SORTBY or a LIMIT would join, or nil.
	open *window
	// grouped is the number of steps up to and with the last GROUPBY.
	grouped int

	// total begins the reply. It is the number of matches, or of groups, less the rows that a FILTER has dropped since.
	// It is complete if counts is set, and otherwise stops at totalMax.
	total, totalMax int
	counts          bool
}

// step takes rows one by one.
type step interface {
	// push returns false if no more rows are needed. It may keep the row.
	push(row *Row, next func(*Row) bool) bool
	// flush passes on the rows that it has kept.
	flush(next func(*Row) bool)
}

// ParseAggregate parses the arguments of FT.AGGREGATE that follow the name of the index.
func ParseAggregate(def *schema.Definition, args cmdargs.Reader, meter index.Meter) *Request {
	r := newRequest(def, meter)
	r.pipeline = &pipeline{}
	source := args.Next("FT.AGGREGATE")
	// The steps refer to the query, whose parameters may come last. So they are built in a second pass.
	var builders []func()
	for args.More() {
		word := args.Next("")
		name := unicode15.ToUpper(word)
		if build := r.takeStep(name, &args); build != nil {
			builders = append(builders, build)
		} else if !r.takeAggregateOption(name, &args) && !r.takeCommon(name, &args) {
			panic(unknownArgument(word))
		}
		if len(builders) > StepsMax {
			panic(cmdargs.Errorf("ERR a pipeline is limited to %d steps", StepsMax))
		}
	}
	r.parseQuery(source)
	r.addDistances()
	for _, build := range builders {
		build()
	}
	r.pipeline.prepareTotal()
	return r
}

func (r *Request) takeAggregateOption(name string, args *cmdargs.Reader) bool {
	switch name {
	case "ADDSCORES":
		r.source.add(column{name: "__score", score: true})
	case "WITHCOUNT":
		r.pipeline.counts = true
	case "WITHCURSOR":
		for r.Cursor = (&CursorOptions{Count: 1000, IdleMillis: CursorIdleMillisMax}); ; {
			if args.Take("COUNT") {
				r.Cursor.Count = args.Int("COUNT", 1, math.MaxInt)
			} else if args.Take("MAXIDLE") {
				r.Cursor.IdleMillis = min(args.Int("MAXIDLE", 1, math.MaxInt), CursorIdleMillisMax)
			} else {
				break
			}
		}
	default:
		return false
	}
	return true
}

// takeStep reads a step and returns the function that adds it, or nil if name begins none.
func (r *Request) takeStep(name string, args *cmdargs.Reader) (build func()) {
	switch name {
	case "LOAD":
		if args.Take("*") {
			return r.loadAll
		}
		list := args.List(name, 3*ColumnsMax)
		return func() { r.load(list) }
	case "APPLY":
		source := args.Next(name)
		as := source
		if args.Take("AS") {
			as = args.Next("AS")
		}
		return func() { r.addApply(source, as) }
	case "FILTER":
		source := args.Next(name)
		return func() { r.addStep(&filterStep{passes: r.expression(source), total: &r.pipeline.total}) }
	case "SORTBY":
		keys, keep := args.List(name, 2*ColumnsMax), -1
		if args.Take("MAX") {
			keep = min(args.Int("MAX", 0, math.MaxInt), unlimited)
		}
		return func() { r.addSort(keys, keep) }
	case "LIMIT":
		offset, count := takeLimit(args)
		return func() { r.addLimit(offset, count) }
	case "GROUPBY":
		keys, reducers := args.List(name, ColumnsMax), takeReducers(args)
		return func() { r.addGroup(keys, reducers) }
	}
	return nil
}

func (r *Request) checkUngrouped() {
	if r.output != r.source {
		panic(cmdargs.Error("LOAD cannot be applied after projectors or reducers"))
	}
}

func (r *Request) loadAll() {
	r.checkUngrouped()
	r.content = true
	for i := range r.source.columns {
		r.retireIfFolded(i)
	}
}

func (r *Request) load(list cmdargs.Reader) {
	r.checkUngrouped()
	for list.More() {
		c := r.takeLoad(&list, "LOAD")
		i := r.source.find(c.name)
		if i >= 0 && !r.retireIfFolded(i) && (r.source.columns[i].field != nil || r.source.columns[i].score) {
			continue
		}
		r.source.add(c)
	}
}

// retireIfFolded makes way for the original of a field that the steps so far have used in lower case. They keep their
// column, which no later step and no reply sees.
func (r *Request) retireIfFolded(i int) bool {
	c := &r.source.columns[i]
	if !c.fold || slices.ContainsFunc(r.pipeline.steps, func(s step) bool { return overwrites(s, i) }) {
		return false
	}
	c.name = "\x00" + c.name
	r.addStep(&applyStep{column: i, compute: func([]expr.Value) expr.Value { return expr.Value{} }})
	return true
}

// property returns the place of a property in the rows at the end of the pipeline so far. Before any GROUPBY it loads
// a field of the schema, and after LOAD * any field of a hash.
func (r *Request) property(name string) int {
	if i := r.output.find(name); i >= 0 {
		return i
	}
	if r.output != r.source || r.def.Field(name) == nil && !r.content && name != "__key" {
		panic(unknownProperty(name))
	}
	c := r.columnFor(name)
	c.fold = c.field != nil && c.field.FoldsForSorting() && !r.content
	return r.source.add(c)
}

// elementBytes is the memory of a value in a list, whose text is shared with another value.
const elementBytes = expr.ValueBytes

func (r *Request) expression(source string) expr.Expr {
	spend := func(bytes int) {
		r.meter.Spend(bytes / 16)
		r.growRow(bytes)
	}
	e := expr.Parse(source, expr.Scope{Column: r.property, Spend: spend})
	return func(row []expr.Value) expr.Value {
		r.meter.Spend(2 + len(source)/4 + len(row)/8)
		r.rowBytes = 0
		for i := range row {
			r.rowBytes += len(row[i].Str) + elementBytes*len(row[i].List)
		}
		return e(row)
	}
}

func (r *Request) addStep(s step) { r.pipeline.steps = append(r.pipeline.steps, s) }

func (r *Request) addApply(source, as string) {
	s := &applyStep{compute: r.expression(source), column: r.output.find(as)}
	if s.column < 0 {
		s.column = r.output.add(column{name: as})
	}
	r.addStep(s)
}

type applyStep struct {
	stateless
	compute expr.Expr
	column  int
}

func overwrites(s step, column int) bool {
	apply, is := s.(*applyStep)
	return is && apply.column == column
}

type stateless struct{}

func (stateless) flush(func(*Row) bool) {}

func (s *applyStep) push(row *Row, next func(*Row) bool) bool {
	row.Values[s.column] = s.compute(row.Values)
	return next(row)
}

type filterStep struct {
	stateless
	passes expr.Expr
	total  *int
}

func isFilter(s step) bool {
	_, is := s.(*filterStep)
	return is
}

func (s *filterStep) push(row *Row, next func(*Row) bool) bool {
	if s.passes(row.Values).True() {
		return next(row)
	}
	*s.total--
	return true
}

// run passes the rows that feed yields through some steps, and returns what comes out.
func (r *Request) run(steps []step, feed func(push func(*Row) bool)) (rows []Row) {
	chain := make([]func(*Row) bool, len(steps)+1)
	chain[len(steps)] = func(row *Row) bool {
		r.meter.Hold(row.Bytes())
		rows = append(rows, *row)
		return true
	}
	for i, s := range slices.Backward(steps) {
		chain[i] = func(row *Row) bool { return s.push(row, chain[i+1]) }
	}
	feed(chain[0])
	for i, s := range steps {
		s.flush(chain[i+1])
	}
	return rows
}

// split returns how many steps look at one row at a time, and can thus run on the shards. With KNN or a fusion none
// can, because a shard does not know which of its rows are among the best.
func (r *Request) split() int {
	steps := r.pipeline.steps
	if r.query.KNN != nil || r.fusion != nil {
		return 0
	}
	return cmp.Or(1+slices.IndexFunc(steps, func(s step) bool {
		_, applies := s.(*applyStep)
		return !applies && !isFilter(s)
	}), 1+len(steps)) - 1
}

// collectRows runs the steps before the split. The one that follows cuts down what a shard must send, and runs again
// on the rows of all shards.
func (c *collector) collectRows() (p Part) {
	n := c.split()
	steps := slices.Clip(c.pipeline.steps[:n])
	var groups *groupStep
	if n < len(c.pipeline.steps) && c.query.KNN == nil {
		switch s := c.pipeline.steps[n].(type) {
		case *limitStep:
			steps = append(steps, &limitStep{count: s.offset + s.count, drains: s.drains})
		case *groupStep:
			groups = s.fresh()
			steps = append(steps, collecting{groups})
		default:
			steps = append(steps, s)
		}
	}
	p.Rows = c.run(steps, c.feed)
	p.Total = c.pipeline.total
	if groups != nil {
		p.Groups = groups.all
	}
	return p
}

// feed yields the rows of the matches in the order of their documents, or of their distances.
func (c *collector) feed(push func(*Row) bool) {
	type match struct {
		version  uint64
		id       uint32
		distance float32
	}
	var all []match
	c.matches.Each(func(id uint32) {
		if len(all) == cap(all) {
			c.meter.Hold(16 * len(all) / 2)
		}
		m := match{version: c.matches.Version(c.ix.Doc(id)), id: id}
		if knn := c.query.KNN; knn != nil {
			m.distance, _ = c.matches.Distance(knn, id)
		}
		all = append(all, m)
	})
	c.pipeline.total = len(all)
	c.meter.Spend(15 * len(all))
	slices.SortFunc(all, func(a, b match) int {
		if c := cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.version, b.version)); c != 0 {
			return c
		}
		return c.matches.Compare(c.ix.Doc(a.id), c.ix.Doc(b.id))
	})
	for _, m := range all {
		row := new(Row)
		c.fill(row, m.id)
		if !push(row) {
			return
		}
	}
}

// finishPipeline takes the rows of all parts and the sum of their totals, and returns those of the result.
func (r *Request) finishPipeline(rows []Row, total int, parts []Part, alone bool) ([]Row, int) {
	if slices.ContainsFunc(rows, func(row Row) bool { return len(row.Values) < len(r.source.columns) }) {
		panic(cmdargs.Error("TRYAGAIN a shard runs an older release, which plans this aggregation in another way"))
	}
	r.pipeline.total = total
	steps := r.pipeline.steps[r.split():]
	if !alone && r.query.KNN == nil {
		r.sort(rows, compareOrigins)
	}
	if len(steps) > 0 {
		if groups, is := steps[0].(*groupStep); is {
			for _, p := range parts {
				groups.merge(p.Groups)
			}
		}
		rows = r.run(steps, func(push func(*Row) bool) {
			for i := 0; i < len(rows) && push(&rows[i]); i++ {
			}
		})
	}
	// A shard of an older release sends no total.
	return rows, max(min(r.pipeline.total, r.pipeline.totalMax), len(rows))
}
