package inspect

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// describeStep summarizes the body of an fsm.EntrySlots.
func describeStep(body []byte) []string {
	var step slots.Step
	d := store.Decoder{Rest: body}
	if err := json.Unmarshal(d.Bytes(), &step); err != nil {
		return []string{err.Error()}
	}
	what := []string{string(step.Op)}
	add := func(present bool, format string, args ...any) {
		if present {
			what = append(what, fmt.Sprintf(format, args...))
		}
	}
	add(step.Migration != "", "migration %.8s", step.Migration)
	add(step.Shard != "", "shard %.8s", step.Shard)
	add(!step.Slots.Empty(), "slots %s", step.Slots)
	if step.Move != nil {
		what = append(what, DescribeMove(step.Move))
	}
	if step.Report != nil {
		what = append(what, DescribeReport(step.Report))
	}
	b := step.Batch
	add(b.Seq > 0, "number %d, %d bytes, %d of %d keys so far", b.Seq, len(d.Rest), b.Keys, b.TotalKeys)
	add(b.Release != slots.ReleasePoint{}, "last batch, which passes ownership")
	add(step.Reason != "", "%s", step.Reason)
	return what
}

// DescribeMove summarizes a move of slots.
func DescribeMove(m *slots.Move) string {
	return fmt.Sprintf("slots %s from %.8s to %.8s", m.Slots, m.Source, m.Target)
}

// DescribeReport summarizes what a shard reports of itself.
func DescribeReport(r *slots.Report) string {
	state := "owns " + cmp.Or(r.Owned.String(), "no slots")
	if r.Removed {
		state = "was removed"
	} else if r.Fenced {
		state = "is fenced"
	}
	return fmt.Sprintf("shard %.8s %s (epoch %d, incarnation %d, version %d)", r.Shard, state, r.Epoch, r.Incarnation, r.Version)
}
