package suggest

import (
	"fmt"
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes dictionaries of suggestions to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Import: importDictionary,
	Module: command.ModuleInfo{Name: command.SearchModule, Version: 80800},
	View: command.View{
		Length: []string{"FT.SUGLEN"}, Fetch: []string{"FT.SUGGET", "", "MAX", "100"}, Paging: command.AsRows,
		Columns: []string{"Best suggestions"},
	},
}

const (
	group cmdutil.Group = "search"
	since string        = "1.0.0"
)

func spending(c engine.Command) engine.Command {
	c.CostAfter = engine.Spent
	return c
}

var commands = []engine.Command{
	spending(group.Write("ft.sugadd key string score:double [INCR] [PAYLOAD payload]", -4, since, command.DenyOOM,
		command.Access|command.Update, add, "Adds a suggestion, or changes its score.", "O(log N) for N suggestions")).
		WithPropagation(engine.Verbatim),
	spending(group.Write("ft.sugdel key string", 3, since, 0, command.Access|command.Delete, remove,
		"Removes a suggestion.", "O(log N) for N suggestions")).WithPropagation(engine.Verbatim),
	spending(group.Read("ft.sugget key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [TRIM] [MAX max:integer]", -3, since, 0,
		command.Access, get, "Returns the best suggestions that begin with a prefix.", "O(N) for the N that do")),
	group.Read("ft.suglen key", 2, since, command.Fast, command.Access, length, "Counts the suggestions.", "O(1)"),
}

// addition is a parsed FT.SUGADD.
type addition struct {
	text, payload string
	score         float32
	increments    bool
}

func parseAddition(c *command.Call) (a addition, refusal string) {
	a.text = store.UnsafeString(c.Args[2])
	for args := c.Args[4:]; len(args) > 0; args = args[1:] {
		switch {
		case engine.IsOption(args[0], "incr"):
			a.increments = true
		case !engine.IsOption(args[0], "payload"):
			return a, fmt.Sprintf("Unknown argument `%.100s`", args[0])
		case len(args) == 1:
			return a, "Invalid payload: Expected an argument, but none provided"
		default:
			a.payload, args = store.UnsafeString(args[1]), args[1:]
		}
	}
	score, ok := cmdargs.ParseFloat(store.UnsafeString(c.Args[3]))
	switch {
	case !ok:
		return a, "ERR invalid score"
	case len(a.payload) > payloadBytesMax:
		return a, fmt.Sprintf("ERR the payload of a suggestion is limited to %d bytes", payloadBytesMax)
	}
	a.score = narrow(score)
	return a, ""
}

func add(tx *engine.Tx, c *command.Call, r command.Reply) {
	a, refusal := parseAddition(c)
	if refusal == "" && !fits(a.text) && !tx.Imports { // Redis ignores such a text, and replicates the command.
		refusal = fmt.Sprintf("ERR a suggestion is limited to %d characters and %d bytes", textRunesMax, textBytesMax)
	}
	if refusal != "" {
		r.Error(refusal)
		return
	}
	it, d, ok := engine.Find[*dictionary](tx, c.Args[1], r)
	if !ok {
		return
	}
	if a.text == "" || a.score == 0 || !fits(a.text) { // As in Redis, these add nothing.
		r.Int(int64(d.Size()))
		return
	}
	old, _ := d.find(a.text)
	if a.increments {
		a.score += old.score
	}
	if math.IsNaN(float64(a.score)) {
		r.Error("ERR resulting score is not a number (NaN)")
		return
	}
	tx.Spend(2*seekSteps + (len(a.text)+len(a.payload))/16)
	if a.payload != "" || old.data == "" {
		old = newEntry(a.text, a.payload, 0)
	}
	old.score = a.score
	d = engine.Writable(tx, d, newDictionary)
	d.put(old)
	tx.Store(c.Args[1], it, d)
	tx.Event(command.EventModule, "suggestion.add", c.Args[1])
	r.Int(int64(d.Size()))
}

func remove(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, d, ok := engine.Find[*dictionary](tx, c.Args[1], r)
	if !ok {
		return
	}
	tx.Spend(2 * seekSteps)
	e, found := d.find(store.UnsafeString(c.Args[2]))
	if !found {
		r.Int(0)
		return
	}
	d = engine.Writable(tx, d, nil)
	d.remove(e)
	stays := tx.Store(c.Args[1], it, d)
	tx.Event(command.EventModule, "suggestion.del", c.Args[1])
	if !stays {
		tx.Event(command.EventGeneric, "del", c.Args[1])
	}
	r.Int(1)
}

func length(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, d, ok := engine.Find[*dictionary](tx, c.Args[1], r); ok {
		r.Int(int64(d.Size()))
	}
}

// request is a parsed FT.SUGGET.
type request struct {
	search
	withScores, withPayloads, trims bool
}

func parseRequest(c *command.Call) (q request, refusal string) {
	if !fits(store.UnsafeString(c.Args[2])) {
		return q, "Invalid query length"
	}
	q.prefix, q.keep = text.Fold(store.UnsafeString(c.Args[2])), 5
	for args := c.Args[3:]; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case engine.IsOption(word, "fuzzy"):
			q.edits = 1
		case engine.IsOption(word, "withscores"):
			q.withScores = true
		case engine.IsOption(word, "withpayloads"):
			q.withPayloads = true
		case engine.IsOption(word, "trim"):
			q.trims = true
		case engine.IsOption(word, "optimize"): // It has no effect in Redis either.
		case !engine.IsOption(word, "max"):
			return q, fmt.Sprintf("Unrecognized argument: %.100s", word)
		case len(args) == 1:
			return q, "MAX: Expected an argument, but none provided"
		default:
			args = args[1:]
			most, ok := command.ParseInt(args[0])
			if !ok || most < 1 {
				return q, "MAX: Value is not a positive integer"
			}
			q.keep = int(min(most, math.MaxInt32))
		}
	}
	return q, ""
}

// completionBytes is the working memory for each completion that is kept: twice as many wait in a slice that grows.
const completionBytes = 160

func get(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, refusal := parseRequest(c)
	if refusal != "" {
		r.Error(refusal)
		return
	}
	d, ok := engine.FindOr[*dictionary](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok {
		return
	}
	q.keep = max(min(q.keep, d.Size()), 1)
	if !tx.Borrow(completionBytes*q.keep, r) {
		return
	}
	q.afford = func(steps int) bool {
		tx.Spend(steps)
		return tx.Afford(steps)
	}
	all := q.run(d)
	if q.trims {
		all = trim(all)
	}
	bytes := 0
	for _, found := range all {
		bytes += len(found.data)
	}
	if q.afford(bytes / 32) {
		q.write(all, r)
	}
}

func (q *request) write(all []completion, r command.Reply) {
	each := 1
	for _, wanted := range []bool{q.withScores, q.withPayloads} {
		if wanted {
			each++
		}
	}
	r.Array(each * len(all))
	for _, c := range all {
		r.BulkString(c.text())
		if q.withScores {
			r.Double(float64(c.rank))
		}
		switch {
		case !q.withPayloads:
		case c.payload() == "":
			r.Null()
		default:
			r.BulkString(c.payload())
		}
	}
}
