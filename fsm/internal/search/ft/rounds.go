package ft

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/plan"
)

// wanted is the content of command.SearchReads.Wanted: the rows that the shards must send whole in the next round.
// plan.Span explains the rounds.
type wanted struct {
	// Round counts the rounds that have lacked a row.
	Round int
	// Spans has one for each shard, under the first slot that it owned.
	Spans map[int]plan.Span
}

// margins widen the spans of each further round. After the last, the shards send all rows whole, so that no stream
// of writes can starve a search.
var margins = []int{4, 64, 1024}

func (rd *reading) wanted() (w wanted) {
	if text := rd.tx.Searches.Wanted; text != nil {
		if err := json.Unmarshal(text, &w); err != nil {
			panic(cmdargs.Errorf("ERR decode the rows that are wanted of a shard: %v", err))
		}
	}
	return w
}

// scope says what this shard contributes to a request.
func (rd *reading) scope(q *plan.Request) plan.Scope {
	switch {
	case !rd.sharing():
		return plan.Scope{Alone: true, TiesByKey: rd.state.Slots != nil, Whole: plan.AllRows}
	case rd.tx.Searches.Format < command.SearchFormatPaged:
		return plan.Scope{Whole: plan.AllRows}
	}
	scope, w := plan.Scope{TiesByKey: true, Whole: q.FirstSpan()}, rd.wanted()
	if w.Round > len(margins) {
		scope.Whole = plan.AllRows
		return scope
	}
	owned, least := rd.ownedSlots(), -1
	for slot, span := range w.Spans {
		if owned.Has(slot) && (least < 0 || slot < least) {
			least, scope.Whole = slot, span
		}
	}
	return scope
}

// askAgain abandons the read, so that the caller asks the shards for some rows of their shares.
func (rd *reading) askAgain(spans []plan.Span) {
	searches := rd.tx.Searches
	w := wanted{Round: rd.wanted().Round + 1, Spans: map[int]plan.Span{}}
	if w.Round > len(margins)+1 {
		panic(cmdargs.Error("ERR a shard has not sent the rows that it was asked for"))
	}
	for i, span := range spans {
		for slot := range searches.Shares[i].Slots.Slots() {
			w.Spans[slot] = span.Widen(margins[min(w.Round, len(margins))-1])
			break
		}
	}
	searches.Wanted, _ = json.Marshal(w) // Numbers always encode.
	searches.Lacking, rd.tx.Meter.Void = true, true
	panic(errAbandoned)
}
