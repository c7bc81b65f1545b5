package series

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// Type describes time series to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Import: importSeries,
	Module: command.ModuleInfo{Name: seriesinfo.Module, Version: 80400},
	View: command.View{ // The console shows 50 rows, and says if there are more.
		Fetch: []string{"TS.REVRANGE", "-", "+", "COUNT", "51"}, Paging: command.AsRows, Columns: []string{"Time", "Value"},
	},
}

var group = sketch.Group{Name: seriesinfo.Module, Since: "1.0.0"}

const (
	settingsSyntax = " [RETENTION retention:integer] [CHUNK_SIZE size:integer] [DUPLICATE_POLICY policy]" +
		" [IGNORE ignore(max-time-diff:integer max-value-diff:double)]"
	labelsSyntax    = " [LABELS labels(label value)...]"
	createSyntax    = " [ENCODING encoding]" + settingsSyntax + labelsSyntax
	incrementSyntax = " key value:double [TIMESTAMP timestamp]" + createSyntax
	rangeSyntax     = " from to [LATEST] [FILTER_BY_TS timestamp:integer...] [FILTER_BY_VALUE bounds(min:double max:double)]" +
		" [COUNT count] [ALIGN align] [AGGREGATION aggregation(aggregator duration:integer [BUCKETTIMESTAMP edge] [EMPTY])]"
	filterSyntax = " [WITHLABELS] [SELECTED_LABELS label...] FILTER matcher..."
	mrangeSyntax = rangeSyntax + filterSyntax + " [GROUPBY grouping(label REDUCE reducer)]"

	adding  = "O(R) for R rules; a sample that is not the latest rewrites its chunk and its buckets"
	ranging = "O(log N + M) for N samples, M of which are in the range"
)

var commands = []engine.Command{
	write("ts.create key"+createSyntax, -2, command.DenyOOM|command.Fast, create, "Creates a time series.", "O(L) for L labels").
		Amplifying(),
	write("ts.alter key"+settingsSyntax+labelsSyntax, -2, command.DenyOOM, alter,
		"Changes the settings or labels of a time series.", "O(L) for L labels").Amplifying(),
	addition("ts.add key timestamp value:double [ON_DUPLICATE override]"+createSyntax, -4, add,
		"Adds a sample, and creates the time series if need be."),
	withKeys(addition("ts.madd samples(key timestamp value:double)...", -4, madd, "Adds samples to existing time series."),
		command.KeySpec{Flags: changes, Index: 1, Last: -1, Step: 3}),
	addition("ts.incrby"+incrementSyntax, -3, incrBy(1), "Adds a sample that is higher than the last one by an amount."),
	addition("ts.decrby"+incrementSyntax, -3, incrBy(-1), "Adds a sample that is lower than the last one by an amount."),
	write("ts.del key from to", 4, 0, del, "Removes the samples from one time to another.", "O(C) for C chunks in the range"),
	withKeys(write("ts.createrule source:key destination:key AGGREGATION aggregator duration:integer [alignment:integer]",
		-5, 0, createRule, "Makes one time series receive the aggregates of another.", "O(R) for R rules").Amplifying(),
		engine.KeyAt(1, changes|command.Access), engine.KeyAt(2, changes)),
	withKeys(write("ts.deleterule source:key destination:key", 3, command.Fast, deleteRule,
		"Removes a compaction rule.", "O(R) for R rules"), engine.KeyAt(1, changes), engine.KeyAt(2, changes)),
	group.InternalLoad("ts._loadchunk", loadChunk),

	group.Read("ts.get key [LATEST]", -2, command.Fast, get, "Returns the last sample.", "O(1)"),
	group.Read("ts.info key [DEBUG]", -2, command.Fast, info, "Describes a time series.", "O(1), or O(C) for C chunks with DEBUG"),
	group.Read("ts.range key"+rangeSyntax, -4, 0, rangeIn(samples.Ascending),
		"Returns or aggregates the samples from one time to another.", ranging),
	group.Read("ts.revrange key"+rangeSyntax, -4, 0, rangeIn(samples.Descending),
		"Is like `TS.RANGE`, the latest sample first.", ranging),
	byLabels("ts.queryindex matcher...", -2, queryIndex, "Lists the time series whose labels match a filter."),
	byLabels("ts.mget [LATEST]"+filterSyntax, -3, mget, "Returns the last sample of each time series that matches a filter."),
	byLabels("ts.mrange"+mrangeSyntax, -4, mrangeIn(samples.Ascending),
		"Is like `TS.RANGE`, for all time series that match a filter."),
	byLabels("ts.mrevrange"+mrangeSyntax, -4, mrangeIn(samples.Descending), "Is like `TS.MRANGE`, the latest sample first."),
}

// changes lacks command.Access, so a sensor needs no permission to read its series.
const changes = command.RW | command.Update

func withKeys(c engine.Command, keys ...command.KeySpec) engine.Command {
	c.Keys = keys
	return c
}

func write(syntax string, arity int, flags command.Flags, run engine.Executor, summary, complexity string) engine.Command {
	return withKeys(group.Write(syntax, arity, flags, run, summary, complexity), engine.KeyAt(1, changes))
}

// addition describes a command that tells Redis replicas of its samples itself, with their times spelled out.
func addition(syntax string, arity int, run engine.Executor, summary string) engine.Command {
	return write(syntax, arity, command.DenyOOM, run, summary, adding).Amplifying().WithPropagation(engine.AlreadyPropagated)
}

func byLabels(syntax string, arity int, run engine.Executor, summary string) engine.Command {
	c := withKeys(group.Read(syntax, arity, 0, run, summary, "O(S) for S series with the rarest label of the filter, plus their samples"))
	c.AllShards = true
	return c
}
