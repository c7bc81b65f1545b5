package series

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const (
	errUnreadable = "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the " +
		"specified filter"
	selectedLabelsMax = 50 // as in Redis
	filterBytesMax    = 1 << 20
)

func (p *parser) filter(args words) (f labels.Filter) {
	p.require(engine.StoredBytes(args) <= filterBytesMax, "a filter has up to 1 MiB")
	for i := 0; i < len(args) && p.err == ""; i++ {
		m, ok := labels.ParseMatcher(store.UnsafeString(args[i]))
		p.require(ok, "failed parsing labels")
		f = append(f, m)
	}
	p.require(slices.ContainsFunc(f, labels.Matcher.Selective), "please provide at least one matcher")
	return f
}

// shownLabels says which labels a reply has.
type shownLabels struct {
	all      bool
	selected []string
	lower    []string // the same in lower case, since Redis ignores case here
}

// afterSelectedLabels are the words that end the names of SELECTED_LABELS.
var afterSelectedLabels = []string{
	"aggregation", "count", "filter", "filter_by_ts", "filter_by_value", "groupby", "limit", "reduce",
}

func (p *parser) shownLabels() shownLabels {
	shown := shownLabels{all: p.has("withlabels")}
	args, found := p.after("selected_labels")
	if !found {
		return shown
	}
	p.require(!shown.all, "cannot accept WITHLABELS and SELECT_LABELS together")
	for i := 0; i < len(args) && p.err == "" && indexOfName(args[i], afterSelectedLabels) < 0; i++ {
		p.require(i < selectedLabelsMax, "reached max size for SELECT_LABELS")
		name := store.UnsafeString(args[i])
		shown.selected = append(shown.selected, name)
		shown.lower = append(shown.lower, unicode15.ToLower(name))
	}
	p.require(len(shown.selected) > 0, "SELECT_LABELS should have at least 1 parameter")
	return shown
}

func (shown shownLabels) of(set labels.Set) labels.Set {
	if shown.all {
		return set
	}
	chosen := make(labels.Set, len(shown.selected))
	for i, name := range shown.selected {
		chosen[i].Name = name
		for _, l := range set {
			if l.Name == name || engine.IsOption(store.UnsafeBytes(l.Name), shown.lower[i]) {
				chosen[i] = l
				break
			}
		}
	}
	return chosen
}

// newRow begins the row of a series whose samples are read. That counts as a use of its key for eviction.
func (rd *reading) newRow(key string, s *Series, shown shownLabels) row {
	rd.tx.Lookup(store.UnsafeBytes(key))
	rd.afford(len(shown.selected)*len(s.labels), len(shown.selected)*keyBytes)
	return row{key: key, labels: shown.of(s.labels)}
}

// unreadable returns a test for the rows that the user of a call may not see.
func unreadable(tx *engine.Tx, c *command.Call) func(row) bool {
	commands := []string{c.Spec.Name}
	return func(w row) bool {
		return tx.Caller != nil && !tx.Caller.MayReadKeyWith(commands, store.UnsafeBytes(w.key), tx.DB)
	}
}

// gatherAll is gather for a user who must be allowed all rows. A sum over some of them would look complete.
func (rd *reading) gatherAll(c *command.Call, f labels.Filter, rowOf rowFunc) ([]row, bool) {
	rows, ok := rd.gather(c, f, rowOf)
	if ok && slices.ContainsFunc(rows, unreadable(rd.tx, c)) {
		return nil, sketch.Refuse(rd.reply, errUnreadable)
	}
	return rows, ok
}

func queryIndex(tx *engine.Tx, c *command.Call, r command.Reply) {
	var p parser
	f, rd := p.filter(c.Args[1:]), reading{tx: tx, reply: r}
	if !p.done(r) {
		return
	}
	rows, ok := rd.gather(c, f, func(key string, _ *Series) row { return row{key: key} })
	if !ok {
		return
	}
	rows = slices.DeleteFunc(rows, unreadable(tx, c))
	r.Set(len(rows))
	for _, w := range rows {
		r.BulkString(w.key)
	}
}

func mget(tx *engine.Tx, c *command.Call, r command.Reply) {
	p, rd := newParser(c, 1), reading{tx: tx, reply: r}
	matchers, found := p.after("filter")
	p.requireArity(found)
	q, shown, f := query{latest: p.has("latest")}, p.shownLabels(), p.filter(matchers)
	if !p.done(r) {
		return
	}
	rows, ok := rd.gatherAll(c, f, func(key string, s *Series) row {
		w := rd.newRow(key, s, shown)
		w.samples = rd.last(&q, store.UnsafeBytes(key), s)
		return w
	})
	if !ok {
		return
	}
	r.Entries(len(rows))
	for _, w := range rows {
		beginRow(w.key, 2, r)
		replyLabels(w.labels, r)
		replyLast(w.samples, r)
	}
}

// multiRange has the arguments of TS.MRANGE.
type multiRange struct {
	query
	shown  shownLabels
	filter labels.Filter
	// reducer is 0 without GROUPBY.
	groupBy string
	reducer bucket.Func
}

func (p *parser) multiRange(order samples.Order) (m multiRange) {
	m.query = p.query(p.call.Args[1], p.call.Args[2], order)
	matchers, found := p.after("filter")
	p.require(found, "missing FILTER argument")
	m.shown = p.shownLabels()
	grouping, groups := p.after("groupby")
	if groups {
		p.require(len(grouping) < len(matchers), "GROUPBY should always come after filter")
		matchers = matchers[:max(len(matchers)-len(grouping)-1, 0)]
	}
	p.require(len(matchers) > 0, "missing labels for filter argument")
	m.filter = p.filter(matchers)
	if groups {
		p.requireArity(len(grouping) == 3 && engine.IsOption(grouping[1], "reduce"))
		m.groupBy = store.UnsafeString(grouping.at(0))
		m.reducer = bucket.Func(p.choice(grouping.at(2), bucket.Names, "Invalid reducer type"))
		p.require(m.reducer != bucket.First && m.reducer != bucket.Last && m.reducer != bucket.TWA, "Invalid reducer type")
	}
	return m
}

func mrangeIn(order samples.Order) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		p, rd := newParser(c, 3), &reading{tx: tx, reply: r}
		switch m := p.multiRange(order); {
		case !p.done(r):
		case m.reducer == 0:
			m.answerEach(rd, c)
		default:
			m.answerGroups(rd, c)
		}
	}
}

func (m *multiRange) answerEach(rd *reading, c *command.Call) {
	rows, ok := rd.gatherAll(c, m.filter, func(key string, s *Series) row {
		w := rd.newRow(key, s, m.shown)
		w.samples = rd.run(&m.query, store.UnsafeBytes(key), s)
		return w
	})
	if !ok {
		return
	}
	var aggregators []string
	if f := m.aggregation.Func; f != 0 {
		aggregators = []string{f.String()}
	}
	r := rd.reply
	r.Entries(len(rows))
	for _, w := range rows {
		if command.IsRESP3(r) {
			beginRow(w.key, 3, r)
			replyLabels(w.labels, r)
			replyList("aggregators", aggregators, r)
		} else {
			beginRow(w.key, 2, r)
			replyLabels(w.labels, r)
		}
		replySamples(rd.tx, w.samples, r)
	}
}
