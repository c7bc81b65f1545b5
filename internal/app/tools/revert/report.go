package revert

import (
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// These limit how many keys each list of the printed plan shows. examplesMax is for lists of which a few examples are
// enough, such as the keys that get their old values. listedMax is for lists that the user should check closely, such
// as deletions and conflicts.
const (
	examplesMax = 10
	listedMax   = 1000
)

// Result is the outcome of a run, as --output json prints it. If Request.ListsKeys is set, Keys lists the chosen keys
// that the plan covers.
type Result struct {
	From     string   `json:"from"`
	To       string   `json:"to"`
	DryRun   bool     `json:"dry_run"`
	Keys     []Key    `json:"keys"`
	Warnings []string `json:"warnings,omitempty"`
	// Left is the number of chosen keys that are not known to have gone back.
	Left int `json:"left"`
	// Outside has the keys that changed together with chosen ones, and stay because they are not chosen.
	Outside []Key `json:"outside,omitempty"`
	// Ignored names the keys that the window has written, and that stay because of --ignore.
	Ignored    []string    `json:"ignored,omitempty"`
	Suggestion *Suggestion `json:"suggestion,omitempty"`
	// NotReverted describes the things besides keys that the window has changed, and that a revert does not bring back,
	// such as a search index or a user.
	NotReverted []string `json:"not_reverted,omitempty"`
	// Finish and TakeBack are set if the run has stopped halfway. The field Finish is the command line that writes the
	// remaining keys, and TakeBack the one that takes back what the run has written.
	Finish   string `json:"finish,omitempty"`
	TakeBack string `json:"take_back,omitempty"`
}

// Key describes a change, and what has become of it.
type Key struct {
	DB     int    `json:"db"`
	Name   string `json:"key"` // quoted as in redis-cli, if it needs that
	State  string `json:"state"`
	Before string `json:"before"`
	After  string `json:"after"`
	Now    string `json:"now,omitempty"` // only for a conflict
	// Skipped is set if the key could go back, but stays because its group has a conflict. State is then "pending".
	Skipped bool `json:"skipped,omitempty"`
}

// remarks are the warnings and advice that the plan prints besides the changes. They do not affect what is written.
type remarks struct {
	// ignored has the names of the keys that the window has written, and that --ignore matches.
	ignored []string
	// unreverted describes the things besides keys that the window has changed, and that a revert does not bring back.
	unreverted []string
	// The field listings has the names of the queues and indexes that refer to keys which would go back.
	listings   map[string]bool
	suggestion *Suggestion
}

var stateNames = [...]string{
	pending: "pending", skipped: "pending", done: "reverted_earlier", conflict: "conflict", reverted: "reverted", unknown: "unknown",
}

func (c *change) describe() Key {
	k := Key{DB: c.DB, Name: splitargs.Readable(c.Name), State: stateNames[c.state], Skipped: c.state == skipped}
	atStart, atEnd := c.before.Unpack(), c.after.Unpack()
	k.Before, k.After = content.Contrast(atStart, atEnd)
	if c.state != conflict || c.outside {
		return k
	}
	// A conflict has three values to show: before, after and now. Each is normally shown as a short summary of the
	// whole value, because three such summaries are easy to compare. But two different values can have the same
	// summary, for example two large hashes that differ in one field. If that is so for before and after, or for after
	// and now, use content.Contrast, which shows where two values differ.
	before, after, now := atStart.String(), atEnd.String(), c.now.Unpack().String()
	if before != after && after != now {
		k.Before, k.After, k.Now = before, after, now
	} else {
		_, k.Now = content.Contrast(atEnd, c.now.Unpack())
	}
	return k
}

func (r *run) result() *Result {
	w := r.window
	result := &Result{From: archive.FormatTime(w.From), To: archive.FormatTime(w.To), DryRun: r.DryRun, Warnings: w.Warnings}
	if r.ListsKeys {
		result.Keys = make([]Key, len(r.changes))
		for i, c := range r.changes {
			result.Keys[i] = c.describe()
		}
	}
	for _, c := range r.outside {
		k := c.describe()
		k.State = "outside"
		result.Outside = append(result.Outside, k)
	}
	result.Left, result.NotReverted = len(r.left()), r.remarks.unreverted
	result.Ignored = readable(r.remarks.ignored)
	result.Suggestion = r.remarks.suggestion
	return result
}

func readable(names []string) (texts []string) {
	for _, name := range names {
		texts = append(texts, splitargs.Readable(name))
	}
	return texts
}

func divide(writes []*change) (restores, deletions []*change) {
	for _, c := range writes {
		if c.to().Exists() {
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
	if r.Undo {
		r.ui.Printf("Reverts of it have written %s, to which this gives the values from its end.", terminal.Count(len(r.changes), "matching key"))
	} else {
		r.ui.Printf("%s changed in it. Good writes to these keys inside the window are taken back too.",
			terminal.Count(len(r.changes), "matching key"))
	}
	restores, deletions := divide(r.changes.in(pending))
	r.printKeys("will be set back", restores, examplesMax)
	r.printKeys("will be DELETED, being new in the "+r.words().origin+" or past the old expiry time", deletions, listedMax)
	r.printDone()
	r.printConflicts("changed again after the "+r.words().origin, r.changes.in(conflict))
	r.printKeys("will stay with the conflicts of their groups", r.changes.in(skipped), examplesMax)
	if len(r.outside) > 0 {
		r.printKeys("changed together with chosen keys, and will NOT be "+r.words().done+" without "+coveringFlags(&r.chosen, r.outside),
			r.outside, listedMax)
	}
	r.printIgnored()
	if len(r.remarks.unreverted) > 0 && !r.Undo {
		r.ui.Printf("These have changed in the window too, and a revert does NOT bring them back:")
		r.printNames(r.remarks.unreverted, listedMax)
	}
	r.printSplits()
	r.printListings()
	r.printSuggestion()
	r.printWarnings(r.window.Warnings)
}

func (r *run) printDone() {
	back := r.changes.in(done)
	byRevert := len(back.where(func(c *change) bool { return len(c.later.marks) > 0 }))
	if byRevert > 0 {
		r.ui.Printf("%s went back earlier, and will not be written again", terminal.Count(byRevert, "key"))
	}
	if n := len(back) - byRevert; n > 0 {
		r.ui.Printf("%s became as before without a revert, for instance by an eviction", terminal.Count(n, "key"))
	}
}

// printSplits warns if --partial will split groups. The warning depends only on the groups, and not on what their keys
// are used for. So it also covers queues that the plan has not recognized as such.
func (r *run) printSplits() {
	if r.keepsGroups() {
		return
	}
	split := 0
	for _, g := range r.groups {
		if g.members.count(conflict) > 0 && g.members.count(pending) > 0 {
			split++
		}
	}
	if split > 0 {
		r.ui.Printf("--partial will SPLIT %s. That can leave half of a transfer, or jobs that never run or have no data.",
			terminal.Count(split, "group"))
	}
}

func (r *run) printIgnored() {
	if len(r.remarks.ignored) > 0 {
		r.ui.Printf("%s that the window has written will stay because of --ignore:", terminal.Count(len(r.remarks.ignored), "key"))
		r.printNames(readable(r.remarks.ignored), hubsMax)
	} else if len(r.Ignore) > 0 {
		r.ui.Printf("No write in the window names a key that --ignore matches")
	}
}

func (r *run) printNames(names []string, limit int) {
	for _, name := range names[:min(len(names), limit)] {
		r.ui.Printf("  %s", name)
	}
	r.printMore(len(names) - limit)
}

// wording has the words in which a revert and an undo differ.
type wording struct {
	origin     string // what the run takes back: "window" or "revert"
	verb, done string
	wayBack    string
}

func (r *run) words() wording {
	if r.Undo {
		return wording{origin: "revert", verb: "undo", done: "put back", wayBack: "the command without --undo takes the undo back"}
	}
	return wording{origin: "window", verb: "revert", done: "reverted", wayBack: "--undo takes the revert back"}
}

func (r *run) printWarnings(texts []string) {
	for _, text := range texts {
		r.ui.Warnf("%s", text)
	}
}

// printSteps tells the user whether the writes are one transaction. If not, it says why, and that the run can stop
// halfway.
func (r *run) printSteps(writes batch) {
	if r.isWhole(writes) {
		r.ui.Printf("This is one transaction, so it happens wholly or not at all")
		return
	}
	why := fmt.Sprintf("one holds at most %d keys and %s", wholeKeysMax, terminal.FormatBytes(int64(wholeBytesMax)))
	if r.Partial {
		why = "--partial allows that"
	} else if r.capacity.bySlot {
		why = "one holds only keys of one slot"
	} else if !r.capacity.canWatch(writes.watchBytes()) {
		why = "raft-max-entry-bytes limits the keys that one can watch"
	}
	r.ui.Printf("This may take several transactions, because %s. So it can stop halfway", why)
	if !r.keepsGroups() {
		return
	}
	split := slices.DeleteFunc(writes.byGroup(), r.capacity.holds)
	if len(split) == 0 {
		r.ui.Printf("Each group goes back whole, in one of them")
	} else {
		r.ui.Printf("One transaction cannot hold %s, such as that of %s. Each other group goes back whole",
			terminal.Count(len(split), "group"), splitargs.Readable(split[0][0].Name))
	}
}

// remainder returns a clause for the run's closing line that counts the keys which do not go back, such as "; 3 keys
// left, with 1 conflict". The parameter fate is the verb, which is "left" in the example. The clause also counts the
// keys that stay because they are not chosen, and is "" if there is nothing to count.
func (r *run) remainder(fate string, left batch) (text string) {
	if len(left) > 0 {
		text = fmt.Sprintf("; %s %s, with %s", terminal.Count(len(left), "key"), fate, terminal.Count(left.count(conflict), "conflict"))
	}
	if n := left.count(unknown); n > 0 {
		text += fmt.Sprintf(" and %d that may be %s", n, r.words().done)
	}
	if len(r.outside) > 0 {
		text += fmt.Sprintf("; %s outside the choice %s", terminal.Count(len(r.outside), "key"), fate)
	}
	return text
}

func (r *run) printConflicts(when string, conflicts []*change) {
	r.printKeys(when+", a conflict that will NOT be "+r.words().done, conflicts, listedMax)
}

func (r *run) printKeys(fate string, changes []*change, limit int) {
	if len(changes) == 0 {
		return
	}
	r.ui.Printf("%s %s:", terminal.Count(len(changes), "key"), fate)
	for _, c := range changes[:min(len(changes), limit)] {
		if k := c.describe(); c.state == conflict && !c.outside {
			// A conflict's value can look unchanged, because the key is read before the archive. The archive may then
			// show a write that came after the read.
			if c.now.Equal(c.from()) {
				k.Now += " when it was read; the conflicting write may have come later"
			}
			r.ui.Printf("  %s (database %d)\n    before: %s\n    after:  %s\n    now:    %s", k.Name, k.DB, k.Before, k.After, k.Now)
		} else if c.undo {
			r.ui.Printf("  %s (database %d): %s -> %s", k.Name, k.DB, k.Before, k.After)
		} else {
			r.ui.Printf("  %s (database %d): %s -> %s", k.Name, k.DB, k.After, k.Before)
		}
	}
	r.printMore(len(changes) - limit)
}

func (r *run) printMore(more int) {
	if more > 0 {
		r.ui.Printf("  and %d more; --output json lists all", more)
	}
}
