package series

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

func reserveNew(tx *engine.Tx, key []byte, s *Series, r command.Reply) bool {
	tx.Spend(s.labels.IndexSteps())
	return tx.Reserve(len(key)+s.MemUsage(), r)
}

func create(tx *engine.Tx, c *command.Call, r command.Reply) {
	key, p, s := c.Args[1], newParser(c, 2), newSeries(tx.State.Gen)
	p.configure(s)
	p.require(tx.Lookup(key) == nil, "key already exists")
	if p.done(r) && reserveNew(tx, key, s, r) {
		sketch.Store(tx, key, nil, s, "ts.create")
		r.Simple("OK")
	}
}

func alter(tx *engine.Tx, c *command.Call, r command.Reply) {
	p, given := newParser(c, 2), newSeries(0)
	p.configure(given)
	if !p.done(r) {
		return
	}
	it, s, ok := find(tx, c.Args[1], r)
	if !ok || !reserveNew(tx, nil, given, r) || !tx.Overwrite(s.copyBytes(), r) {
		return
	}
	e := beginEdit(tx, c.Args[1], it, s.clone(tx.State.Gen)) // The index needs the former labels.
	p.configure(e.Series)
	e.samples.Plain = s.samples.Plain
	e.patch.Member("settings")
	e.saveAndNotify("ts.alter")
	r.Simple("OK")
}

func del(tx *engine.Tx, c *command.Call, r command.Reply) {
	var p parser
	key, span := c.Args[1], p.span(c.Args[2], c.Args[3])
	if !p.done(r) {
		return
	}
	it, s, ok := find(tx, key, r)
	if !ok {
		return
	}
	for _, u := range s.rulesInForce(tx, key) {
		p.require(u.At(span.From).From >= s.Horizon(), "When a series has compactions, deleting samples or compaction "+
			"buckets beyond the series retention period is not possible")
	}
	switch {
	case !p.done(r):
	case span.From > span.To:
		r.Int(0)
	case !s.canRefresh(tx, max(span.From-1, 0)) || !s.canRefresh(tx, span.To):
		r.Error(errLargeBuckets)
	case tx.Overwrite(s.copyBytes(), r):
		e := beginEdit(tx, key, it, s)
		removed := e.delete(span)
		e.saveAndNotify("ts.del")
		r.Int(int64(removed))
	}
}

func (p *parser) rule(destination []byte) rule {
	args, found := p.after("aggregation")
	p.requireArity(found && (len(p.options) == 3 || len(p.options) == 4))
	f, grid := p.buckets(args)
	if len(args) == 3 {
		grid.Alignment = p.time(args[2], "Couldn't parse alignTimestamp")
	}
	return newRule(string(destination), f, grid)
}

const tooManyRules = "a series has up to 128 rules"

func createRule(tx *engine.Tx, c *command.Call, r command.Reply) {
	from, to, p := c.Args[1], c.Args[2], newParser(c, 3)
	added := p.rule(to)
	p.require(!bytes.Equal(from, to), "the source key and destination key should be different")
	p.require(canLink(tx, from, to), "the source key and destination key must be in the same slot")
	if !p.done(r) {
		return
	}
	sourceItem, source, ok := find(tx, from, r)
	if !ok {
		return
	}
	if source.sourceItem(tx, from) != nil {
		r.Error(errPrefix + "the source key already has a source rule")
		return
	}
	destinationItem, destination, ok := find(tx, to, r)
	if !ok {
		return
	}
	rules := source.rulesInForce(tx, from)
	p.require(len(destination.rulesInForce(tx, to)) == 0, "the destination key already has a dst rule")
	p.require(destination.sourceItem(tx, to) == nil, "the destination key already has a src rule")
	p.require(len(rules) < rulesMax, tooManyRules)
	if !p.done(r) || !tx.Reserve(ruleBytes+len(from)+len(to), r) {
		return
	}
	e := beginEdit(tx, from, sourceItem, source)
	e.source, e.rules = nil, slices.Concat(rules, []rule{added})
	e.saveAndNotify("ts.createrule:src")
	e = beginEdit(tx, to, destinationItem, destination)
	e.source, e.rules = new(string(from)), nil
	e.saveAndNotify("ts.createrule:dest")
	r.Simple("OK")
}

func deleteRule(tx *engine.Tx, c *command.Call, r command.Reply) {
	from, to := c.Args[1], c.Args[2]
	it, source, ok := find(tx, from, r)
	if !ok {
		return
	}
	var destination *store.Item
	if u := source.ruleTo(to); u != nil {
		destination = u.destinationItem(tx, from)
	}
	if destination == nil {
		r.Error(errPrefix + "compaction rule does not exist")
		return
	}
	e := beginEdit(tx, from, it, source)
	e.dropRuleTo(to)
	e.saveAndNotify("ts.deleterule:src")
	e = editLinked(tx, destination)
	e.source = nil
	e.saveAndNotify("ts.deleterule:dest")
	r.Simple("OK")
}
