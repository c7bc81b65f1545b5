package revert

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
)

// The text shows examples of the keys that get old values, and many more of those that need a close look.
const (
	examplesMax = 10
	listedMax   = 1000
)

// Result lists every key that differs between the ends of the window.
type Result struct {
	From     string   `json:"from"`
	To       string   `json:"to"`
	DryRun   bool     `json:"dry_run"`
	Keys     []Key    `json:"keys"`
	Warnings []string `json:"warnings,omitempty"`
}

// Key describes a change, and what has become of it.
type Key struct {
	DB     int    `json:"db"`
	Name   string `json:"key"` // quoted as in redis-cli, if it needs that
	State  string `json:"state"`
	Before string `json:"before"`
	After  string `json:"after"`
	Now    string `json:"now,omitempty"` // of a conflict
}

var stateNames = [...]string{pending: "pending", done: "reverted_earlier", conflict: "conflict", reverted: "reverted", unknown: "unknown"}

func (c *change) describe() Key {
	k := Key{DB: c.DB, Name: splitargs.Readable(c.Name), State: stateNames[c.state]}
	k.Before, k.After = content.Contrast(c.before, c.after)
	if c.state != conflict {
		return k
	}
	// Whole values are easier to compare, as long as their short forms tell them apart.
	before, after, now := c.before.String(), c.after.String(), c.now.String()
	if before != after && after != now {
		k.Before, k.After, k.Now = before, after, now
	} else {
		_, k.Now = content.Contrast(c.after, c.now)
	}
	return k
}

func (r *run) result() *Result {
	w := r.window
	result := &Result{From: archive.FormatTime(w.From), To: archive.FormatTime(w.To), DryRun: r.DryRun, Keys: []Key{}, Warnings: w.Warnings}
	for _, c := range r.changes {
		result.Keys = append(result.Keys, c.describe())
	}
	return result
}

func divide(writes []*change) (restores, deletions []*change) {
	for _, c := range writes {
		if c.before.Exists() {
			restores = append(restores, c)
		} else {
			deletions = append(deletions, c)
		}
	}
	return restores, deletions
}

func (r *run) printPlan() {
	r.ui.Printf("The window is %s", r.Flags())
	r.ui.Printf("  from %s", pitr.DescribeTime(r.window.From, time.Now()))
	r.ui.Printf("  to   %s", pitr.DescribeTime(r.window.To, time.Now()))
	r.ui.Printf("%s changed in it. Good writes to these keys inside the window are taken back too.",
		terminal.Count(len(r.changes), "matching key"))
	restores, deletions := divide(in(r.changes, pending))
	r.printKeys("will be set back", restores, examplesMax)
	r.printKeys("will be DELETED, being new in the window or past the old expiry time", deletions, listedMax)
	if n := len(in(r.changes, done)); n > 0 {
		r.ui.Printf("%s went back earlier, and will not be written again", terminal.Count(n, "key"))
	}
	r.printConflicts("changed again after the window", in(r.changes, conflict))
	for _, text := range r.window.Warnings {
		r.ui.Warnf("%s", text)
	}
}

func (r *run) printConflicts(when string, conflicts []*change) {
	r.printKeys(when+", a conflict that will NOT be reverted", conflicts, listedMax)
}

func (r *run) printKeys(fate string, changes []*change, limit int) {
	if len(changes) == 0 {
		return
	}
	r.ui.Printf("%s %s:", terminal.Count(len(changes), "key"), fate)
	for _, c := range changes[:min(len(changes), limit)] {
		if k := c.describe(); c.state == conflict {
			r.ui.Printf("  %s (database %d)\n    before: %s\n    after:  %s\n    now:    %s", k.Name, k.DB, k.Before, k.After, k.Now)
		} else {
			r.ui.Printf("  %s (database %d): %s -> %s", k.Name, k.DB, k.After, k.Before)
		}
	}
	if more := len(changes) - limit; more > 0 {
		r.ui.Printf("  and %d more; --output json lists all", more)
	}
}
