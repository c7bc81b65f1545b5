package inspect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/terminal"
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
		what = append(what, describeMove(step.Move))
	}
	if step.Report != nil {
		what = append(what, describeReport(step.Report))
	}
	b := step.Batch
	add(b.Seq > 0, "number %d, %d bytes, %d of %d keys so far", b.Seq, len(d.Rest), b.Keys, b.TotalKeys)
	add(b.Release != slots.Proof{}, "last batch, which passes ownership")
	add(step.Reason != "", "%s", step.Reason)
	return what
}

func describeMove(m *slots.Move) string {
	return fmt.Sprintf("slots %s from %.8s to %.8s", m.Slots, m.Source, m.Target)
}

func describeReport(r *slots.Report) string {
	state := "owns " + cmp.Or(r.Owned.String(), "no slots")
	if r.Removed {
		state = "was removed"
	} else if r.Fenced {
		state = "is fenced"
	}
	return fmt.Sprintf("shard %.8s %s (epoch %d, age %d, version %d)", r.Shard, state, r.Epoch, r.Age, r.Version)
}

// printSlots prints the slot state of a snapshot, if it has one.
func printSlots(w io.Writer, s *slots.State) {
	if s == nil {
		return
	}
	line := func(label, text string) {
		if text != "" {
			terminal.PrintText(w, "    %s: %s\n", label, text)
		}
	}
	terminal.PrintText(w, "  %s\n", describeReport(&s.Report))
	line("other shards", strings.Join(s.Others(), ", "))
	line("waiting for", strings.Join(s.WaitingFor(), ", "))
	line("slots hidden by the fence", s.Copied().String())
	line("slots to delete", s.Garbage.String())
	line("slots whose keys were lost", s.Lost.String())
	if s.Import != nil {
		line("importing", describeMove(&s.Import.Move))
	}
	for _, r := range s.Releases {
		line("released", describeMove(&r.Move))
	}
	for _, m := range s.Migrations {
		if !m.Phase.Ended() {
			line("migration", fmt.Sprintf("%.8s of slots %s from %.8s, %s", m.ID, m.Slots, m.Source, m.Phase))
		}
	}
	fmt.Fprintln(w)
}
