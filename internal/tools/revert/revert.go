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
	// Partial accepts that some keys stay while others go back. SkipConflicts leaves the whole group of a conflict.
	// AllowOutside accepts that a group has keys that are not chosen.
	Partial, SkipConflicts, AllowOutside bool
	// Undo takes back what reverts of the same window have written.
	Undo                      bool
	DryRun, Yes, UseAllMemory bool
	// Command is the command line without the window, --partial, --skip-conflicts and --undo.
	Command string
}

type run struct {
	Request
	admin  *clusterclient.Admin
	ui     *terminal.UI
	chosen pitr.Selection
	window *pitr.Window
	follower
	// changes has the chosen keys, and outside the keys of their groups that are not chosen.
	changes, outside batch
	groups           []*group
	// unreverted names what has changed in the window, and is no key.
	unreverted []string
	capacity   capacity
	// followedMap has the owners of the slots at the time when all shards were last followed.
	followedMap clusterclient.SlotMap
	memory      *safeguard.Memory
}

// Run shows the plan and carries it out. Once there is a plan, it returns a result even with an error.
func Run(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, request Request) (result *Result, runErr error) {
	r := &run{Request: request, admin: a, ui: ui, chosen: pitr.Selection{Keys: request.Keys, Databases: request.Databases}}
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

func (r *run) plan(ctx context.Context) error {
	s := newSurvey(&r.chosen)
	if err := r.window.Inside(ctx, s.note, s.noteLinks); err != nil {
		return err
	}
	all, err := r.compareEnds(ctx, s)
	if err != nil {
		return err
	}
	r.byKey = make(map[fsm.ChangedKey]*change, len(all))
	for _, c := range all {
		r.byKey[c.ChangedKey] = c
	}
	r.unreverted = slices.Concat(r.window.Redefined, s.unreverted(r.byKey), r.unreverted)
	r.changes = all.where(func(c *change) bool { return !c.outside })
	if len(r.changes) == 0 {
		return nil
	}
	if err := r.attempt(ctx, func(shards clusterclient.SlotMap) error { return r.lookAtAll(ctx, shards) }); err != nil {
		return err
	}
	window := r.Flags()
	for _, c := range all {
		c.judge(window, r.now)
	}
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
	return nil
}

// compareEnds returns the changes of the chosen keys and of those that were written together with them.
func (r *run) compareEnds(ctx context.Context, s *survey) (batch, error) {
	partners := s.partners()
	also := maps.Clone(partners)
	maps.Copy(also, s.linked)
	if err := r.window.Load(ctx, r.chosen, also); err != nil {
		return nil, err
	}
	defer func() { r.window.Before, r.window.After = nil, nil }() // The changes have all that is needed of them.
	err := r.attempt(ctx, func(clusterclient.SlotMap) error {
		now, err := r.clusterTime(ctx)
		r.now = max(now, r.window.To)
		return err
	})
	if err != nil {
		return nil, err
	}
	return r.findChanges(ctx, partners)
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
		c.judge(window, r.now)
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
		return fmt.Errorf("a conflict keeps %s half reverted; --partial accepts that, and --undo takes the revert back", terminal.Count(n, "group"))
	}
	return nil
}

// checkGroups refuses a plan that would split a group, unless a flag allows that.
func (r *run) checkGroups() error {
	switch conflicts := len(r.changes.in(conflict)); {
	case r.Partial:
		return nil
	case len(r.outside) > 0 && !r.AllowOutside:
		return fmt.Errorf("%s changed together with chosen keys, and would stay. Add %s, or accept that with --allow-outside",
			terminal.Count(len(r.outside), "other key"), coveringFlags(&r.chosen, r.outside))
	case conflicts > 0 && !r.SkipConflicts:
		return fmt.Errorf("%s changed again after the %s. --skip-conflicts reverts the groups that have no conflict; "+
			"--partial reverts all other keys, and could take back half of a transfer%s", terminal.Count(conflicts, "key"), r.origin(),
			r.wideningAdvice())
	}
	return r.checkTorn()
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
	writes := r.changes.in(pending)
	if err := r.checkGroups(); err != nil || len(writes) == 0 {
		return err
	}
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
	if restores, _ := divide(writes); len(restores) == 0 { // Deletions work in a cluster that is full.
		return nil
	}
	for _, c := range slices.SortedStableFunc(slices.Values(writes), byGrowth) {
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
		r.ui.Printf("There is nothing to revert%s", r.remainder("left", r.left()))
		return r.result(), nil
	}
	endAudit := safeguard.AuditCounts(ctx, r.admin, r.ui, r.auditNote())
	warned := len(r.window.Warnings)
	err := r.write(ctx, writes)
	if err == nil {
		err = r.checkTorn()
	}
	written, left := len(writes.in(reverted)), r.left()
	endAudit(safeguard.Counts{Written: written, Left: len(left), Outside: len(r.outside)}, err)
	r.printWarnings(r.window.Warnings[warned:])
	r.printConflicts("changed during the run", writes.in(conflict))
	r.printKeys("will stay with the conflicts of their groups", writes.in(skipped), examplesMax)
	r.printKeys("may or may not be reverted", writes.in(unknown), examplesMax)
	result := r.result()
	summary := fmt.Sprintf("%d of %s reverted%s", written, terminal.Count(written+len(left), "key"), r.remainder("left", left))
	if err == nil {
		r.ui.Printf("%s", summary)
		return result, nil
	}
	result.Finish, result.TakeBack = r.waysOn(err)
	r.ui.Printf("The run has stopped. The first command finishes it, and the second takes it back:\n  %s\n  %s", result.Finish, result.TakeBack)
	return result, fmt.Errorf("%w; %s", err, summary)
}

// left returns the chosen keys that are not known to have their old values.
func (r *run) left() batch { return r.changes.in(pending, conflict, skipped, unknown) }

// waysOn returns the commands for a run that has stopped. Both must work beside conflicts that arise later.
func (r *run) waysOn(cause error) (finish, takeBack string) {
	policy := " --skip-conflicts"
	if !r.keepsGroups() {
		policy = " --partial"
	} else if r.Partial {
		policy += " --partial"
	}
	command := r.Command + " " + r.Flags()
	finish, takeBack = command+policy, command+policy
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
