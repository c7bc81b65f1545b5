// Package revert takes back what changed between two moments, and keeps all that was written to other keys (ADR 84).
//
// It is a three-way merge of groups of keys: a group gets its values from before the window only if nobody has written
// it since. The archive shows that up to a WATCH, which covers the rest. A run keeps no record of its own, because each
// of its transactions has a mark, which the archive shows the next run.
package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/tools/safeguard"
)

// Request corresponds to the flags of "redoubt revert".
type Request struct {
	pitr.Span
	Location  pitr.Location
	Keys      []string // patterns
	Databases []int
	// Ignore has patterns of keys that stay as they are and tie no groups, whether Keys matches them or not.
	Ignore []string
	// Partial accepts that some keys stay while others go back. SkipConflicts leaves the whole group of a conflict.
	// AllowOutside accepts that a group has keys that are not chosen.
	Partial, SkipConflicts, AllowOutside bool
	// Undo takes back what reverts of the same window have written.
	Undo                      bool
	DryRun, Yes, UseAllMemory bool
	// ListsKeys asks for Result.Keys, which for many keys takes much time and memory.
	ListsKeys bool
	// Command is the command line without the window, --dry-run, --partial, --skip-conflicts and --undo.
	Command string
}

type run struct {
	Request
	admin    *clusterclient.Admin
	ui       *terminal.UI
	chosen   choice
	window   *pitr.Window
	follower follower
	// changes has the chosen keys, and outside the keys of their groups that are not chosen.
	changes, outside batch
	groups           []*group
	remarks          remarks
	// wentBackEarlier is set if a chosen key was taken back before this run, even one that has expired since.
	wentBackEarlier bool
	capacity        capacity
	// followedMap has the owners of the slots at the time when all shards were last followed.
	followedMap clusterclient.SlotMap
	memory      *safeguard.Memory
}

// Run shows the plan and carries it out. Once there is a plan, it returns a result even with an error.
func Run(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, request Request) (result *Result, runErr error) {
	r := &run{Request: request, admin: a, ui: ui}
	r.chosen.Selection = pitr.Selection{Keys: r.Keys, Databases: r.Databases}
	r.chosen.ignored.Keys = r.Ignore
	err := r.fixSpan()
	if err == nil && r.Location.URL == "" {
		err = r.Location.AskCluster(ctx, a, ui)
	}
	if err == nil {
		err = pitr.WithWindow(ctx, a, ui, r.Location, r.Span, func(ctx context.Context, w *pitr.Window) error {
			r.window, w.AcceptsGaps = w, r.Partial
			if err := r.plan(ctx); err != nil {
				return err
			}
			result, runErr = r.carryOut(ctx)
			return nil
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	return result, runErr
}

func (r *run) carryOut(ctx context.Context) (*Result, error) {
	r.printPlan()
	if err := r.approve(ctx); err != nil {
		return r.result(), fmt.Errorf("%w; nothing was changed", err)
	}
	if r.DryRun {
		r.ui.Printf("This was a dry run; nothing was changed%s", r.remainder("would be left", r.changes.in(conflict, skipped)))
		return r.result(), nil
	}
	return r.apply(ctx)
}

// fixSpan refuses a time such as "10m ago" where nobody looks at the plan. A second run would take back other writes.
func (r *run) fixSpan() error {
	now := time.Now()
	fixed, err := r.Fixed(now)
	if err != nil {
		return err
	}
	if later, _ := r.Fixed(now.Add(time.Millisecond)); later != fixed && r.Yes && !r.DryRun {
		return fmt.Errorf("with --yes the window must be the same if the command is repeated, so write it as %s", fixed.Flags())
	}
	r.Span = fixed
	return nil
}

// mark returns the text by which later runs know this one's writes.
func (r *run) mark() string {
	if r.Undo {
		return markUndo + r.Flags()
	}
	return markRevert + r.Flags()
}

func (r *run) keepsGroups() bool { return r.SkipConflicts || !r.Partial }

var errNoMatch = errors.New("no key matches at either end of the window")

// changeBytes is about what the plan takes for a small key. A replay is kept only if it takes less than the plan.
const changeBytes = 512

func (r *run) plan(ctx context.Context) error {
	r.announce(tracing)
	s := newSurvey(&r.chosen)
	if err := r.window.Inside(ctx, s.note, s.noteLinks); err != nil {
		return err
	}
	s.endWrite()
	r.window.ReleaseReplay(s.chosenWritten.count * changeBytes)
	r.remarks.ignored = slices.Sorted(maps.Keys(s.ignored))
	all, err := r.compareEnds(ctx, s)
	if err != nil {
		return err
	}
	r.follower.byKey = make(map[fsm.ChangedKey]*change, len(all))
	for _, c := range all {
		r.follower.byKey[c.ChangedKey] = c
	}
	r.remarks.unreverted = slices.Concat(r.window.Redefined, s.unreverted(r.follower.byKey), r.remarks.unreverted)
	r.changes = all.where(func(c *change) bool { return !c.outside })
	if len(r.changes) == 0 {
		return nil
	}
	r.announce(looking)
	if err := r.attempt(ctx, func(shards clusterclient.SlotMap) error { return r.lookAtAll(ctx, shards) }); err != nil {
		return err
	}
	window := r.Flags()
	for _, c := range all {
		c.judge(window, r.follower.now)
	}
	r.wentBackEarlier = slices.ContainsFunc(r.changes, func(c *change) bool { return c.state == done && c.later.hasMark(window) })
	all = all.where(func(c *change) bool {
		matters := !c.lapsed || c.outside || c.state == conflict
		return matters && (!r.Undo || c.later.hasMark(window)) && (!c.outside || c.state != done)
	})
	r.changes, r.groups = all.where(func(c *change) bool { return !c.outside }), s.form(all)
	r.skipGroups(r.changes)
	for _, g := range r.groups {
		if len(g.members) > 0 {
			r.outside = append(r.outside, g.outside...)
		}
	}
	r.remarks.listings = s.listings.of(r.changes.in(pending, skipped))
	r.remarks.suggestion = r.suggest(s.ties)
	return nil
}

// compareEnds returns the changes of the chosen keys and of those that were written together with them.
func (r *run) compareEnds(ctx context.Context, s *survey) (batch, error) {
	r.announce(replaying)
	partners := s.partners()
	also := maps.Clone(partners)
	maps.Copy(also, s.linked)
	if err := r.window.Load(ctx, r.chosen.Selection, also); err != nil {
		return nil, err
	}
	err := r.attempt(ctx, func(clusterclient.SlotMap) error {
		now, err := r.clusterTime(ctx)
		r.follower.now = max(now, r.window.To)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.announce(comparing)
	all, err := r.findChanges(ctx, partners)
	if err != nil {
		return nil, err
	}
	return all, r.bringToPresent(ctx, all)
}

// clusterTime decides which old values have expired. A fast clock of this machine must not delete keys.
func (r *run) clusterTime(ctx context.Context) (milli int64, _ error) {
	reply, err := r.admin.DoAtLeader(ctx, "TIME")
	if err != nil {
		return 0, err
	}
	var seconds, micros int64
	_, err = fmt.Sscan(strings.Join(reply.Strings(), " "), &seconds, &micros)
	return seconds*1000 + micros/1000, err
}

// judge looks at pending changes again.
func (r *run) judge(changes batch) {
	window := r.Flags()
	for _, c := range changes {
		c.judge(window, r.follower.now)
	}
	r.skipGroups(changes)
}

// skipGroups holds back the groups of the conflicts among some changes, if --skip-conflicts asks for that.
func (r *run) skipGroups(changes batch) {
	if !r.SkipConflicts {
		return
	}
	for _, conflicts := range changes.in(conflict).byGroup() {
		conflicts[0].group.members.in(pending).set(skipped)
	}
}

func (r *run) tornGroups() (n int) {
	for _, g := range r.groups {
		if g.isTorn() {
			n++
		}
	}
	return n
}

// checkTorn keeps --skip-conflicts from passing over a group that is neither reverted nor as it was.
func (r *run) checkTorn() error {
	if n := r.tornGroups(); n > 0 && !r.Partial {
		return fmt.Errorf("a conflict keeps %s half %s; --partial accepts that, and %s", terminal.Count(n, "group"), r.words().done, r.words().wayBack)
	}
	return nil
}

func (r *run) refusesOutside(outside batch) bool {
	return len(outside) > 0 && !r.AllowOutside && !r.Partial
}

// isFutile reports whether conflicts hold back every chosen key, so that none is back and none can go back.
func (r *run) isFutile() bool {
	if r.wentBackEarlier || r.changes.count(done, reverted, unknown) > 0 || r.changes.count(conflict) == 0 {
		return false
	}
	if r.keepsGroups() {
		return writable(r.groups) == 0
	}
	return r.changes.count(pending) == 0
}

// checkGroups refuses a plan that would split a group, unless a flag allows that.
func (r *run) checkGroups() error {
	switch conflicts := r.changes.count(conflict); {
	case r.Partial:
		return nil
	case r.refusesOutside(r.outside):
		return fmt.Errorf("%s changed together with chosen keys, and would stay. Add %s, %s%s",
			terminal.Count(len(r.outside), "other key"), coveringFlags(&r.chosen, r.outside), r.outsideAdvice(), r.ignoringAdvice())
	case conflicts > 0 && !r.SkipConflicts:
		return fmt.Errorf("%s changed again after the %s%s", terminal.Count(conflicts, "key"), r.words().origin, r.conflictAdvice())
	}
	return r.checkTorn()
}

// outsideAdvice continues the advice to choose more keys.
func (r *run) outsideAdvice() string {
	text := "or accept that with --allow-outside, or for a journal with --ignore"
	if r.hasListing(r.outside) {
		text = "or correct the queue or index through the application"
	}
	if n := r.outside.count(conflict); n > 0 {
		text += ". Choosing them adds " + terminal.Count(n, "conflict")
	}
	return text
}

// conflictAdvice continues a refusal with the flags that would let some keys go back.
func (r *run) conflictAdvice() string {
	text := r.ignoringAdvice()
	if n := writable(r.groups); n > 0 && r.tornGroups() == 0 {
		text += ". --skip-conflicts takes back the groups that have no conflict, with " + terminal.Count(n, "key")
	}
	if r.hasListing(r.changes.in(conflict)) {
		text += ". A queue or an index is among them, so correct it through the application"
	} else if r.changes.count(pending, skipped) > 0 {
		text += ". If a conflict is only a journal or a log of events, --ignore takes it out of its group" +
			". --partial alone takes back each key that has no conflict, even half of a transfer, so never use it on a job queue"
	}
	return text + r.wideningAdvice()
}

func (r *run) ignoringAdvice() string {
	if r.remarks.suggestion == nil {
		return ""
	}
	return ". The plan shows a command with --ignore, which takes back " + terminal.Count(r.remarks.suggestion.Keys, "key")
}

// wideningAdvice speaks up if the revert of another window may be the cause of a conflict.
func (r *run) wideningAdvice() string {
	wasReverted := func(c *change) bool { return c.later.revertedSince(pitr.Stamp{}) }
	if r.Undo || !slices.ContainsFunc(r.changes.in(conflict), wasReverted) {
		return ""
	}
	return ". An earlier revert has written some of them, so to widen its window, first take it back with --undo"
}

// approve makes every check that precedes the first write, for a dry run too.
func (r *run) approve(ctx context.Context) error {
	if err := r.checkGroups(); err != nil {
		return err
	}
	if r.isFutile() {
		return fmt.Errorf("no key can go back%s%s", r.remainder("left", r.left()), r.conflictAdvice())
	}
	writes := r.changes.in(pending)
	if len(writes) == 0 {
		return nil
	}
	r.announce(rehearsing)
	if err := r.checkMemory(ctx, writes); err != nil {
		return err
	}
	if err := r.rehearse(ctx, writes); err != nil {
		return err
	}
	r.printSteps(writes)
	return r.confirm(ctx)
}

func (r *run) checkMemory(ctx context.Context, writes batch) (err error) {
	if r.memory, err = safeguard.NewMemory(ctx, r.admin); err != nil {
		return err
	}
	r.memory.UseAll = r.UseAllMemory
	if !slices.ContainsFunc(writes, func(c *change) bool { return c.to().Exists() }) {
		return nil // Deletions work in a cluster that is full.
	}
	for _, c := range writes {
		c.discountCache(r.memory)
	}
	for _, c := range writes.sorted(byGrowth) {
		r.memory.Plan(c.Name, c.growth)
	}
	return r.memory.Check(r.ui)
}

func (r *run) confirm(ctx context.Context) error {
	if r.Yes || r.DryRun {
		return nil
	} else if !r.ui.Interactive() {
		return errors.New("there is no terminal to confirm in, so add --yes")
	}
	answer := make(chan bool, 1)
	go func() { answer <- r.ui.Confirm("yes") }() // Ctrl-C ends the context, but not the reading.
	select {
	case <-ctx.Done():
	case confirmed := <-answer:
		if confirmed {
			return nil
		}
	}
	return errors.New("not confirmed")
}

func (r *run) apply(ctx context.Context) (*Result, error) {
	writes := r.changes.in(pending)
	if len(writes) == 0 {
		r.ui.Printf("There is nothing to %s%s", r.words().verb, r.remainder("left", r.left()))
		return r.result(), nil
	}
	r.announce(writing)
	endAudit := safeguard.AuditCounts(ctx, r.admin, r.ui, r.auditNote())
	warned := len(r.window.Warnings)
	err := r.write(ctx, writes)
	if err == nil {
		err = r.checkTorn()
	}
	futile := r.isFutile()
	if err == nil && futile {
		err = errChangedMeanwhile
	}
	written, left := writes.count(reverted), r.left()
	endAudit(safeguard.Counts{Written: written, Left: len(left), Outside: len(r.outside)}, err)
	r.printWarnings(r.window.Warnings[warned:])
	r.printConflicts("changed during the run", writes.in(conflict))
	r.printKeys("will stay with the conflicts of their groups", writes.in(skipped), examplesMax)
	r.printKeys("may or may not be "+r.words().done, writes.in(unknown), examplesMax)
	result := r.result()
	summary := fmt.Sprintf("%d of %s %s%s", written, terminal.Count(written+len(left), "key"), r.words().done, r.remainder("left", left))
	if err == nil {
		r.ui.Printf("%s", summary)
		return result, nil
	}
	if futile { // There is nothing to finish or to take back.
		return result, fmt.Errorf("%w, and now no key can go back; %s. Run the command again for a new plan", err, summary)
	}
	result.Finish, result.TakeBack = r.waysOn(err)
	r.ui.Printf("The run has stopped. The first command finishes it, and the second takes it back:\n  %s\n  %s", result.Finish, result.TakeBack)
	return result, fmt.Errorf("%w; %s", err, summary)
}

// left returns the chosen keys that are not known to have their old values.
func (r *run) left() batch { return r.changes.in(pending, conflict, skipped, unknown) }

// policy returns the flags for conflicts of a printed command, which must work beside those that arise later.
func (r *run) policy() string {
	switch {
	case !r.keepsGroups():
		return " --partial"
	case r.Partial:
		return " --skip-conflicts --partial"
	}
	return " --skip-conflicts"
}

// waysOn returns the commands for a run that has stopped.
func (r *run) waysOn(cause error) (finish, takeBack string) {
	command := r.Command + " " + r.Flags()
	finish = command + r.policy()
	takeBack = finish
	if !r.Partial && r.tornGroups() > 0 {
		finish = command + " --partial"
	} else if !r.Partial && errors.Is(cause, errBusy) {
		finish += " --partial"
	}
	if r.Undo {
		return finish + " --undo", takeBack
	}
	return finish, takeBack + " --undo"
}

func (r *run) auditNote() safeguard.Note {
	var databases []string
	for _, db := range r.Databases {
		databases = append(databases, strconv.Itoa(db))
	}
	kind := "revert"
	if r.Undo {
		kind = "revert-undo"
	}
	return safeguard.Note{
		Kind: kind, From: cmp.Or(r.First, r.Since) + ".." + cmp.Or(r.Last, r.Until),
		Keys: strings.Join(r.Keys, " "), DB: strings.Join(databases, ","),
	}
}
