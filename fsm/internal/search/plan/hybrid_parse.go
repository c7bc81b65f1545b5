package plan

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/query"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// The defaults of FT.HYBRID, which are those of Redis.
const (
	hybridK, hybridWindow, hybridConstant = 10, 20, 60
	hybridAlpha, hybridBeta               = 0.3, 0.7
)

const (
	scoreProperty = "__score"

	errHybridDialect = cmdargs.Error("DIALECT is not supported in FT.HYBRID or any of its subqueries")
)

// hybridParser has the parts of FT.HYBRID that can be resolved only once the parameters, which come last, are known.
type hybridParser struct {
	r    *Request
	args cmdargs.Reader

	text, filter   string
	field, operand string
	// options has those of KNN or of RANGE, and those of the FILTER, as names and values in turns.
	options []string
	ranged  bool
	// These name the properties that get the scores, or are empty.
	textAs, vectorAs, fusedAs string

	loads          []cmdargs.Reader
	loadsAll       bool
	steps          []func()
	sorts, noSorts bool
	combines       bool
}

// ParseHybrid parses the arguments of FT.HYBRID that follow the name of the index.
func ParseHybrid(def *schema.Definition, args cmdargs.Reader, meter index.Meter) *Request {
	r := newRequest(def, meter)
	r.pipeline, r.options.Dialect = &pipeline{counts: true}, 2
	r.fusion = &fusion{window: hybridWindow, constant: hybridConstant}
	p := hybridParser{r: r, args: args, filter: "*"}
	p.takeSearch()
	p.takeVectorSearch()
	for p.args.More() {
		p.takeOption()
	}
	p.buildQueries()
	p.buildColumns()
	p.buildPipeline()
	return r
}

func (p *hybridParser) takeSearch() {
	p.args.Take("2") // The number of subqueries.
	if !p.args.Take("SEARCH") {
		panic(cmdargs.Error("SEARCH keyword is required: FT.HYBRID takes two subqueries, SEARCH and VSIM"))
	}
	p.text = p.args.Next("SEARCH")
	for !p.args.Take("VSIM") {
		if !p.args.More() {
			panic(cmdargs.Error("VSIM argument is required"))
		}
		word := p.args.Next("")
		switch name := unicode15.ToUpper(word); name {
		case "SCORER":
			p.r.takeCommon(name, &p.args)
		case "YIELD_SCORE_AS":
			p.takeAlias(&p.textAs, &p.args)
		case "DIALECT":
			panic(errHybridDialect)
		default:
			panic(unknownIn(word, "SEARCH"))
		}
	}
}

func unknownIn(word, clause string) cmdargs.Error {
	return cmdargs.Errorf("Unknown argument `%.100s` in %s", word, clause)
}

func (*hybridParser) takeAlias(alias *string, args *cmdargs.Reader) {
	if *alias != "" {
		panic(cmdargs.Error("Duplicate YIELD_SCORE_AS argument"))
	}
	if !args.More() {
		panic(cmdargs.Error("Missing argument value for YIELD_SCORE_AS"))
	}
	*alias = args.Next("")
}

func (p *hybridParser) takeVectorSearch() {
	field, isField := strings.CutPrefix(p.args.Next("VSIM"), "@")
	if !isField {
		panic(cmdargs.Error("Missing @ prefix for vector field name"))
	}
	p.field, p.operand = field, p.args.Next("VSIM")
	if p.args.Take("KNN") {
		p.options = p.takeClause("KNN", &p.vectorAs, "K", "EF_RUNTIME", "SEARCH_WINDOW_SIZE", "SHARD_K_RATIO")
		requireOption(p.options, "K")
	} else if p.args.Take("RANGE") {
		p.options, p.ranged = p.takeClause("RANGE", &p.vectorAs, "RADIUS", "EPSILON"), true
		requireOption(p.options, "RADIUS")
	}
	if p.args.Take("FILTER") {
		p.takeFilter()
	}
	for p.args.Take("YIELD_SCORE_AS") {
		p.takeAlias(&p.vectorAs, &p.args)
	}
}

// takeClause reads a count and as many words, which are names and values in turns. It returns them with the names in
// upper case, except for YIELD_SCORE_AS, whose value goes to alias.
func (p *hybridParser) takeClause(clause string, alias *string, names ...string) (options []string) {
	list := p.args.List(clause, 2*len(names)+2)
	if len(list)%2 != 0 {
		panic(cmdargs.Errorf("%s expects pairs of key value arguments, argument count must be an even number", clause))
	}
	for list.More() {
		word := list.Next("")
		name := unicode15.ToUpper(word)
		switch {
		case name == "YIELD_SCORE_AS":
			p.takeAlias(alias, &list)
		case !slices.Contains(names, name):
			panic(unknownIn(word, clause))
		case hasOption(options, name):
			panic(cmdargs.Errorf("Duplicate %s argument", name))
		default:
			options = append(options, name, list.Next(name))
		}
	}
	return options
}

func hasOption(options []string, name string) bool {
	for pair := range slices.Chunk(options, 2) {
		if pair[0] == name {
			return true
		}
	}
	return false
}

func requireOption(options []string, name string) {
	if !hasOption(options, name) {
		panic(cmdargs.Errorf("Missing required argument %s", name))
	}
}

// takeFilter reads a query alone, or a count that covers a query and its options.
func (p *hybridParser) takeFilter() {
	if strings.Trim(p.args.Peek(), "0123456789") != "" {
		p.filter = p.args.Next("FILTER")
		return
	}
	list := p.args.List("FILTER", 5)
	p.filter = list.Next("FILTER")
	for list.More() {
		switch word := list.Next(""); unicode15.ToUpper(word) {
		case "POLICY":
			policy := list.Keyword("POLICY")
			if policy != "ADHOC" && policy != "BATCHES" {
				panic(cmdargs.Error("POLICY: Invalid value for argument"))
			}
			p.options = append(p.options, "HYBRID_POLICY", strings.Replace(policy, "ADHOC", "ADHOC_BF", 1))
		case "BATCH_SIZE":
			p.options = append(p.options, "BATCH_SIZE", list.Next("BATCH_SIZE"))
		default:
			panic(unknownIn(word, "FILTER"))
		}
	}
}

func (p *hybridParser) takeCombine() {
	f := p.r.fusion
	if p.combines {
		panic(cmdargs.Error("COMBINE: Argument specified multiple times"))
	}
	p.combines = true
	var options []string
	switch method := p.args.Keyword("COMBINE"); method {
	case "RRF":
		options = p.takeClause(method, &p.fusedAs, "CONSTANT", "WINDOW")
	case "LINEAR":
		options = p.takeClause(method, &p.fusedAs, "ALPHA", "BETA", "WINDOW")
		f.linear, f.alpha, f.beta = true, hybridAlpha, hybridBeta
		if hasOption(options, "ALPHA") && !hasOption(options, "BETA") {
			panic(cmdargs.Error("Missing value for BETA"))
		}
		if hasOption(options, "BETA") && !hasOption(options, "ALPHA") {
			panic(cmdargs.Error("Missing value for ALPHA"))
		}
	default:
		panic(cmdargs.Errorf("Unknown COMBINE method `%.100s`", method))
	}
	for list := cmdargs.Reader(options); list.More(); {
		switch name := list.Next(""); name {
		case "WINDOW":
			f.window = min(list.Int(name, 1, math.MaxInt), ResultsMax)
		case "CONSTANT":
			f.constant = list.Float(name, 0, math.MaxFloat64)
		case "ALPHA":
			f.alpha = list.Float(name, -math.MaxFloat64, math.MaxFloat64)
		case "BETA":
			f.beta = list.Float(name, -math.MaxFloat64, math.MaxFloat64)
		}
	}
	if p.args.Take("YIELD_SCORE_AS") {
		p.takeAlias(&p.fusedAs, &p.args)
	}
}

// takeOption reads what may follow the subqueries.
func (p *hybridParser) takeOption() {
	word := p.args.Next("")
	switch name := unicode15.ToUpper(word); name {
	case "LOAD":
		if p.args.Take("*") {
			p.loadsAll = true
		} else {
			p.loads = append(p.loads, p.args.List(name, 3*ColumnsMax))
		}
	case "SORTBY", "GROUPBY", "APPLY", "FILTER", "LIMIT":
		p.steps, p.sorts = append(p.steps, p.r.takeStep(name, &p.args)), p.sorts || name == "SORTBY"
	case "COMBINE":
		p.takeCombine()
	case "NOSORT":
		p.noSorts = true
	case "WITHCURSOR":
		p.r.takeAggregateOption(name, &p.args)
	case "PARAMS", "TIMEOUT", "FORMAT", "EXPLAINSCORE":
		p.r.takeCommon(name, &p.args)
	case "DIALECT":
		panic(errHybridDialect)
	default:
		panic(cmdargs.Errorf("%.100s: Unknown argument", word))
	}
	if len(p.steps)+len(p.loads) > StepsMax {
		panic(cmdargs.Errorf("ERR a pipeline is limited to %d steps", StepsMax))
	}
}

func (p *hybridParser) buildQueries() {
	f := p.r.fusion
	p.r.meter.Spend(2 * (len(p.text) + len(p.filter)))
	p.r.parseQuery(p.text)
	p.r.query.Root.UnweighTags() // As in Redis, they only filter here.
	f.query = query.Parse(p.filter, p.r.def, p.r.options)
	switch {
	case len(p.r.query.Vectors) > 0:
		panic(cmdargs.Error("Vector expressions are not allowed in FT.HYBRID SEARCH"))
	case len(f.query.Vectors) > 0:
		panic(cmdargs.Error("Vector expressions are not allowed in FT.HYBRID VSIM FILTER"))
	case f.query.Root.Weighted():
		panic(cmdargs.Error("Weight attributes are not allowed in FT.HYBRID VSIM FILTER"))
	}
	v := query.NewVector(p.r.def, p.r.options, p.field, p.operand)
	v.K, f.vector = hybridK, v
	for list := cmdargs.Reader(p.options); list.More(); {
		switch name := list.Next(""); name {
		case "K":
			v.K = list.Int(name, 1, math.MaxInt)
		case "RADIUS":
			v.Radius = list.Float(name, 0, math.MaxFloat64)
		case "SHARD_K_RATIO": // It allows shards to send fewer than K. They always send K, which loses no hit.
			list.Float(name, math.SmallestNonzeroFloat64, 1)
		default:
			v.Set(name, list.Next(name), !p.ranged)
		}
	}
	if p.ranged {
		v.K = f.window
		f.query.KeepWithin(v)
	} else {
		v.K = min(v.K, f.window)
		f.query.KeepNearest(v)
	}
}

// buildColumns adds the scores and what is loaded. LOAD counts for all steps, wherever it stands.
func (p *hybridParser) buildColumns() {
	f := p.r.fusion
	f.textColumn, f.vectorColumn = p.addScore(p.textAs), -1
	if len(p.loads) == 0 && !p.loadsAll {
		p.loads = []cmdargs.Reader{{"@__key", "@" + scoreProperty}}
	}
	p.r.content = p.loadsAll
	for _, list := range p.loads {
		for list.More() {
			p.addHybridLoad(&list)
		}
	}
	f.vectorColumn = p.addScore(p.vectorAs)
	if p.fusedAs != "" {
		f.fusedColumns = []int{p.addScore(p.fusedAs)} // As in Redis, it takes the place of __score.
	}
}

// addScore adds a column that the fusion fills, and returns its place, or -1 if it has no name.
func (p *hybridParser) addScore(name string) int {
	if name == "" {
		return -1
	}
	if i := p.r.source.find(name); i >= 0 && !p.isUnknownField(i) {
		panic(cmdargs.Errorf("Could not create score alias, name already exists in query, score alias: %.100s", name))
	}
	return p.r.source.add(column{name: name})
}

// isUnknownField reports whether a column loads a name that the schema lacks, which is how LOAD names a score.
func (p *hybridParser) isUnknownField(i int) bool {
	c := p.r.source.columns[i]
	return !c.key && i != p.r.fusion.textColumn && i != p.r.fusion.vectorColumn && p.r.def.Field(c.name) == nil
}

func (p *hybridParser) addHybridLoad(list *cmdargs.Reader) {
	path := (*list)[0]
	if !strings.HasPrefix(path, "@") && !strings.HasPrefix(path, "$") {
		panic(cmdargs.Errorf("Missing prefix: name requires '@' prefix, JSON path require '$' prefix, got: %.100s in LOAD",
			path))
	}
	c := p.r.takeLoad(list, "LOAD")
	switch {
	case p.r.source.find(c.name) >= 0:
	case path == "@"+scoreProperty:
		p.r.fusion.fusedColumns = append(p.r.fusion.fusedColumns, p.r.source.add(column{name: c.name}))
	default:
		p.r.source.add(c)
	}
}

func (p *hybridParser) buildPipeline() {
	switch {
	case p.sorts && p.noSorts:
		panic(cmdargs.Error("NOSORT is not allowed with SORTBY"))
	case p.r.Cursor != nil && len(p.steps) > 0:
		panic(cmdargs.Error("ERR the cursors of FT.HYBRID have the rows of its subqueries, so it takes no steps with them"))
	}
	for _, build := range p.steps {
		build()
	}
	// The rows arrive in the order of their scores, so the default order needs no step, and only the default size does.
	if !p.noSorts {
		p.r.pipeline.window()
	}
	p.r.pipeline.prepareTotal()
}
