package ft

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/plan"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The commands of this file tell of the words and tags of an index or a query, and return no documents.

func tagValues(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) {
		var tags []string
		if rd.merging() {
			for _, s := range rd.receive() {
				tags = append(tags, s.Tags...)
			}
			rd.Spend(40 * len(tags))
			slices.Sort(tags)
			tags = slices.Compact(tags)
		} else {
			rd.open(noSuchIndex)
			f := tagField(rd.status.Schema, store.UnsafeString(c.Args[2]))
			tags = rd.complete().Terms(rd.env()).Tags(f)
		}
		if rd.sharing() {
			rd.send(share{Tags: tags}, r)
			return
		}
		rd.pay()
		r.Set(len(tags))
		for _, tag := range tags {
			r.BulkString(tag)
		}
	})
}

func tagField(def *schema.Definition, name string) *schema.Field {
	f := def.Field(name)
	switch {
	case f == nil:
		panic(cmdargs.Error("No such field"))
	case f.Type != schema.Tag:
		panic(cmdargs.Error("Not a tag field"))
	}
	return f
}

func spellCheck(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) {
		var parts []*spellPart
		if rd.merging() {
			for _, s := range rd.receive() {
				parts = append(parts, s.Spelling)
			}
		} else {
			rd.open(noSuchIndex)
		}
		q := parseSpellCheck(rd.status.Schema, rd.arguments(), rd)
		if !rd.merging() {
			terms := rd.complete().Terms(rd.env())
			parts = append(parts, q.Collect(terms, rd.count().Stats.Docs, rd.state.Indexes))
		}
		if rd.sharing() {
			rd.send(share{Spelling: parts[0]}, r)
		} else {
			q.Write(parts, r)
		}
	})
}

// explanation needs only the definition of the index, so any shard gives it alone.
func (rd *reading) explanation() string {
	rd.find(noSuchIndex)
	q := plan.ParseSearch(rd.status.Schema, rd.arguments(), rd)
	q.Expand(rd.synonyms())
	return q.Explain()
}

func explain(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) { r.BulkString(rd.explanation()) })
}

func explainLines(tx *engine.Tx, c *command.Call, r command.Reply) {
	withIndexes(tx, c, func(rd *reading) {
		lines := strings.Split(rd.explanation(), "\n")
		r.Array(len(lines))
		for _, line := range lines {
			r.Simple(strings.ReplaceAll(line, "\r", `\r`))
		}
	})
}
