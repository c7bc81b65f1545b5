package pitr

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
)

// Plan describes an extract.
type Plan struct {
	Cluster   string `json:"cluster"`
	Time      string `json:"time"`
	TimeMilli int64  `json:"time_ms"`
	Before    string `json:"before,omitempty"`
	Parts     []Part `json:"shards"`
	// Missing has the slots that are left out because the source is only one shard.
	Missing slots.Set `json:"missing_slots,omitzero"`
	Keys    int       `json:"keys"`
	// Expiring counts the keys with a deadline, and Lapsed those whose deadline has passed since the moment.
	Expiring int      `json:"keys_with_deadline"`
	Lapsed   int      `json:"keys_expired_since"`
	Shifted  bool     `json:"deadlines_shifted"`
	Warnings []string `json:"warnings,omitempty"`
}

// Part is what one shard gives to an extract.
type Part struct {
	Shard    string        `json:"shard"`
	Timeline string        `json:"timeline"`
	Last     archive.Point `json:"last_entry"`
	Slots    int           `json:"slots"`
	Keys     int           `json:"keys"`
}

func (x *extraction) notef(format string, args ...any) {
	x.plan.Warnings = append(x.plan.Warnings, fmt.Sprintf(format, args...))
}

func (x *extraction) describe() {
	p := &x.plan
	p.Cluster, p.Time, p.TimeMilli = x.cluster.ID, archive.FormatTime(x.moment), x.moment
	p.Before, p.Shifted, p.Missing = x.sel.Before, x.sel.ShiftDeadlines, slots.All()
	for _, c := range x.cuts {
		p.Parts = append(p.Parts, Part{c.shard.ID, c.timeline.ID, c.at, c.gives.Len(), c.counts.Keys})
		p.Keys, p.Expiring, p.Lapsed = p.Keys+c.counts.Keys, p.Expiring+c.counts.Expiring, p.Lapsed+c.counts.Lapsed
		p.Missing = p.Missing.Minus(c.gives)
	}
	if !p.Missing.Empty() {
		x.notef("this is only one shard of its cluster, without slots %s", p.Missing)
	}
}

// print shows the plan, and its warnings on the error stream.
func (p *Plan) print(ui *terminal.UI) {
	ui.Printf("The moment is %s", DescribeTime(p.TimeMilli, time.Now()))
	if p.Before != "" {
		ui.Printf("  just before position %s", p.Before)
	}
	if len(p.Parts) == 1 {
		ui.Printf("  %s of cluster %s, whose last entry by then was %s", terminal.Count(p.Keys, "key"), p.Cluster,
			p.Parts[0].Last.String())
	} else {
		ui.Printf("  %s of cluster %s, with each slot exactly once", terminal.Count(p.Keys, "key"), p.Cluster)
		for _, s := range p.Parts {
			ui.Printf("  shard %.8s: %s in %s, up to %s", s.Shard, terminal.Count(s.Keys, "key"),
				terminal.Count(s.Slots, "slot"), s.Last.String())
		}
	}
	switch {
	case p.Shifted:
		ui.Printf("  deadlines are shifted, for %s: what was left at that moment counts from now",
			terminal.Count(p.Expiring, "key"))
	case p.Lapsed > 0:
		ui.Printf("  %d of them would expire at once, because their deadline has passed since; --shift-deadlines "+
			"gives them the time that they had left", p.Lapsed)
	}
	for _, text := range p.Warnings {
		ui.Warnf("%s", text)
	}
}
