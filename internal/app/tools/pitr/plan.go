package pitr

import (
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Plan describes an extract.
type Plan struct {
	// File is set if the moment is that of a backup. It has no Parts then.
	File      string `json:"file,omitempty"`
	Cluster   string `json:"cluster"`
	Time      string `json:"time"`
	TimeMilli int64  `json:"time_ms"`
	Before    string `json:"before,omitempty"`
	Parts     []Part `json:"shards"`
	// Missing has the slots that are left out because the source is only one shard.
	Missing slots.Set `json:"missing_slots,omitzero"`
	Keys    int       `json:"keys"`
	Digests Digests   `json:"digests"`
	// Expiring counts the keys with a deadline, and Lapsed those whose deadline has passed since the moment.
	Expiring int  `json:"keys_with_deadline"`
	Lapsed   int  `json:"keys_expired_since"`
	Shifted  bool `json:"deadlines_shifted"`
	// CacheKeys counts the keys that are left out because they are part of the cluster's named cache.
	CacheKeys int `json:"keys_of_cache_left_out,omitempty"`
	// Taken and LeftOut divide what the moment has beside keys.
	Taken    Names    `json:"included,omitzero"`
	LeftOut  Names    `json:"left_out,omitzero"`
	Warnings []string `json:"warnings,omitempty"`

	// indexBytes is what the moment's search indexes take for chosen keys.
	indexBytes int64
	// losses has those of Warnings that stop a command, unless they are accepted.
	losses []loss
}

type loss struct {
	kind safeguard.Loss
	text string
}

// Check fails if the extract is known to be wrong or incomplete in a way that is not accepted.
func (p *Plan) Check(accepted safeguard.Accepted) (err error) {
	for _, l := range p.losses {
		if !accepted[l.kind] {
			err = errors.Join(err, l.kind.Refusal(l.text))
		}
	}
	return err
}

// Faults describes what Check would refuse, for a command that has no flags to accept it.
func (p *Plan) Faults() (texts []string) {
	for _, l := range p.losses {
		texts = append(texts, l.text)
	}
	return texts
}

// origin names the moment so that a later command means the same one.
func (p *Plan) origin() string {
	switch {
	case p.File != "":
		return "the backup of " + p.Time
	case p.Before != "":
		return "--before " + p.Before
	}
	return "--to-time " + p.Time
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

// losef is notef for a loss.
func (x *extraction) losef(kind safeguard.Loss, format string, args ...any) {
	x.notef(format, args...)
	x.plan.losses = append(x.plan.losses, loss{kind, fmt.Sprintf(format, args...)})
}

// describe fills in the plan, and returns what the shards define.
func (x *extraction) describe() (defined definitions) {
	p := &x.plan
	p.Cluster, p.Time, p.TimeMilli = x.cluster.ID, archive.FormatTime(x.moment), x.moment
	p.Before, p.Shifted, p.Missing = x.sel.Before, x.sel.ShiftDeadlines, slots.All()
	for _, c := range x.cuts {
		p.Parts = append(p.Parts, Part{c.shard.ID, c.timeline.ID, c.at, c.gives.Len(), c.counts.Keys})
		p.Keys, p.Expiring, p.Lapsed = p.Keys+c.counts.Keys, p.Expiring+c.counts.Expiring, p.Lapsed+c.counts.Lapsed
		p.CacheKeys += c.cacheKeys
		p.indexBytes += c.indexBytes
		p.Missing = p.Missing.Minus(c.gives)
		if differing := defined.add(c.defined); len(differing) > 0 && x.sel.Users {
			x.losef(safeguard.ShardDifferences,
				"the shards differed in these users, and each is taken from the first shard that had it: %s", shortList(differing))
		}
	}
	p.Taken, p.LeftOut = defined.divide(&x.sel)
	if x.sel.Users && len(p.Taken.Users) == 0 {
		x.notef("the moment has no users to restore: the nodes had only those of their configuration")
	}
	if !p.Missing.Empty() {
		x.notef("%s", oneShard(p.Missing))
	}
	return defined
}

// print shows the plan, and its warnings on the error stream. That of a restore names the flags for what it leaves out.
func (p *Plan) print(ui *terminal.UI, restore bool) {
	ui.Printf("The moment is %s", DescribeTime(p.TimeMilli, time.Now()))
	if p.Before != "" {
		ui.Printf("  just before position %s", p.Before)
	}
	if p.File != "" {
		ui.Printf("  %s of cluster %s, from the backup %s", terminal.Count(p.Keys, "key"), p.Cluster, p.File)
	} else if len(p.Parts) == 1 {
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
	p.Taken.print(ui, "  with", false)
	p.LeftOut.print(ui, "  left out:", restore)
	if p.CacheKeys > 0 {
		ui.Printf("  left out: %s of the cache that maxmemory-evict-keys names, whose values may be stale (--with-cache)",
			terminal.Count(p.CacheKeys, "key"))
	}
	for _, text := range p.Warnings {
		ui.Warnf("%s", text)
	}
}
