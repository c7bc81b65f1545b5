package series

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

func replySamples(tx *engine.Tx, all []samples.Sample, r command.Reply) {
	r.Array(len(all))
	for part := range slices.Chunk(all, engine.YieldEvery) {
		for _, s := range part {
			replySample(s, r)
		}
		tx.Yield()
	}
}

// replyLast writes the result of reading.last.
func replyLast(last []samples.Sample, r command.Reply) {
	if len(last) == 0 {
		r.Array(0)
		return
	}
	replySample(last[0], r)
}

func replySample(s samples.Sample, r command.Reply) {
	r.Array(2)
	r.Int(s.Time)
	if command.IsRESP3(r) {
		r.Double(s.Value)
	} else {
		r.Simple(formatValue(s.Value))
	}
}

// replyLabels writes an empty value as null. It stands for a selected label that the series lacks.
func replyLabels(set labels.Set, r command.Reply) {
	r.Entries(len(set))
	for _, l := range set {
		r.Entry()
		r.BulkString(l.Name)
		if l.Value == "" {
			r.Null()
		} else {
			r.BulkString(l.Value)
		}
	}
}

// beginRow starts one of the Entries of a reply, which has n elements after its name. They are an array of their own
// only in RESP3.
func beginRow(name string, n int, r command.Reply) {
	if command.IsRESP3(r) {
		r.BulkString(name)
		r.Array(n)
		return
	}
	r.Array(1 + n)
	r.BulkString(name)
}

// replyList writes a map from one name to some words.
func replyList(name string, list []string, r command.Reply) {
	r.Map(1)
	r.BulkString(name)
	r.Array(len(list))
	for _, word := range list {
		r.BulkString(word)
	}
}
