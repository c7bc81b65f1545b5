// Package revert takes back what changed in chosen keys between two moments, and keeps all that was written to other
// keys. It implements "redoubt revert" (ADR 84), as an ordinary client of a cluster that stays in use.
//
// The package uses these words:
//
//   - The archive is the stored copy of the cluster's log. To replay the archive is to apply its entries to a state
//     machine in this process, which shows each write and the values at any moment (package pitr).
//   - The window is the span of the log to take back. Its two ends are the states before it and after it.
//   - A key is chosen if --keys and --db match it, and --ignore does not. Only chosen keys are ever written.
//   - A change is a key whose value differs between the ends. A key goes back when it gets its old value again.
//   - A run is one execution of the command. A change is pending while the run still intends to write its key.
//   - A conflict is a change whose key has changed again since the window. A conflict is never written.
//   - Two keys are tied if one command, script or transaction in the window has written both. A group has the changes
//     whose keys are tied, directly or through other keys. Unless a flag allows otherwise, a group goes back whole or
//     not at all, because taking back half of a transfer would create or destroy money.
//   - A key is outside (the choice) if it is not chosen, but belongs to the group of a chosen key. The members of a
//     group are its chosen keys. A group is torn if some members have gone back and another is a conflict.
//   - A hub is a key that many writes share, such as a journal, and that so ties them all into one group (hubs.go).
//   - The plan is what a run has found and intends to write. The plan is printed before the first key is written.
//   - An undo (--undo) takes back a revert: the keys that the revert wrote get their values from after the window.
//   - A stamp is the place of a write in the log (pitr.Stamp). All commands of one transaction have the same stamp.
//   - To follow the archive is to replay what it has after the window, and to note who has written the changes' keys.
//     To judge a change is to decide its state, such as pending or conflict, by those writes and by the key's value.
//   - A payload is a value in the form that DUMP returns and RESTORE takes.
//   - A rule of a time series aggregates its samples into another series. The rule crosses slots if the two series are
//     in different slots, which a cluster with shards does not allow.
//   - A barrier and a mark are two things that a run puts into the log. They are explained below.
//
// For example, the window is from 14:00 to 14:20, and all keys are chosen. At 14:05 one transaction moves 30 from a to
// b. At 14:10 another moves 1 from c to d. At 14:30, after the window, a client adds 1 to d:
//
//	key  before  after  now  group  state
//	a    100     70     70   1      pending, which means that the key can go back
//	b    0       30     30   1      pending
//	c    5       4      4    2      pending, or skipped with --skip-conflicts
//	d    5       6      7    2      conflict
//
// Without further flags the run refuses, because of the conflict. With --skip-conflicts it sets a to 100 and b to 0,
// and leaves group 2 alone. With --partial alone it also sets c to 5, and so splits group 2.
//
// A run must never overwrite a write that it has not seen. Comparing values would not do, since a deposit and a
// withdrawal can leave a balance as it was. So each transaction of a run takes these steps (see writeShard):
//
//  1. The run WATCHes the keys, and reads them.
//  2. The run sends a barrier, which is a transaction that changes nothing but still enters the log.
//  3. The run replays the archive until the barrier appears. By then the run has seen every write that came before
//     the WATCH, and so knows the conflicts.
//  4. The run writes the old values between MULTI and EXEC. EXEC fails if a key was written after the WATCH, and the
//     run then tries again from step 1.
//
// A run keeps no record of its own. Instead each of its transactions begins with a mark, which is a harmless command
// that names the window (see markRevert). A later run finds the marks in the archive, and so can tell the writes of a
// revert from those of the application. That is how a run that has stopped can be finished or undone.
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
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Request corresponds to the flags of "redoubt revert".
type Request struct {
	pitr.Span
	Location  pitr.Location
	Keys      []string // patterns
	Databases []int
	// Ignore has patterns of keys that the run leaves as they are, even if Keys matches them. An ignored key is tied to
	// no other key, so a journal that every transaction appends to does not join all keys into one group.
	Ignore []string
	// These three flags let a run go on where it would otherwise refuse.
	//
	// SkipConflicts accepts conflicts. The run leaves each group that has a conflict as it is, and takes back the other
	// groups.
	//
	// AllowOutside accepts groups that have keys which are not chosen. Those keys stay as they are, while the chosen
	// keys of the group go back.
	//
	// Partial accepts any split of a group. It also accepts a gap in the archive, which is a stretch of the log that
	// the archive lacks. The run cannot see the writes in a gap, and notices them only if they have left a different
	// value.
	Partial, SkipConflicts, AllowOutside bool
	// LoseSeriesRules lets a time series go back without its rules that cross slots.
	LoseSeriesRules bool
	// Undo takes back what reverts of the same window have written.
	Undo                      bool
	DryRun, Yes, UseAllMemory bool
	// ListsKeys makes Run fill in Result.Keys. With many keys, that list takes much time and memory.
	ListsKeys bool
	// Command is the user's command line without the window, --dry-run, --partial, --skip-conflicts and --undo. The run
	// adds flags to Command when it prints a command for the user to run next.
	Command string
}

// run is the state of one call of Run.
type run struct {
	Request
	admin    *clusterclient.Admin
	ui       *terminal.UI
	chosen   choice
	window   *pitr.Window
	follower follower
	// The field changes has the changes of the chosen keys. The field outside has the changes that belong to the same
	// groups, but whose keys are not chosen.
	changes, outside batch
	groups           []*group
	remarks          remarks
	// wentBackEarlier is set if an earlier run for the same window has already taken back a chosen key. isFutile needs
	// to know that, so that repeating a run that has succeeded does not fail. The field changes cannot always tell,
	// because the plan drops a key from that field if its values from both ends of the window have expired.
	wentBackEarlier bool
	capacity        capacity
	memory          *safeguard.Memory
}

// Run makes the plan, prints it and carries it out. If Run fails before the plan is made, the result is nil. After a
// later failure Run returns both the error and a result, which says what has become of the keys.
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

// fixSpan turns relative times in the window, such as "10m ago", into absolute ones. With --yes it refuses relative
// times, except in a dry run: nobody looks at the plan then, and the same command, repeated a little later, would take
// back other writes.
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

// mark returns the text that each transaction of this run carries in its first command. The text names the window, and
// says whether this is a revert or an undo, so later runs can recognize this run's writes in the archive.
func (r *run) mark() string {
	if r.Undo {
		return markUndo + r.Flags()
	}
	return markRevert + r.Flags()
}

// keepsGroups reports whether a conflict holds back its whole group. Only --partial without --skip-conflicts lifts that
// rule.
func (r *run) keepsGroups() bool { return r.SkipConflicts || !r.Partial }

var errNoMatch = errors.New("no key matches at either end of the window")

// changeBytes is roughly the memory that the plan needs for one small key. It serves to estimate the size of the plan.
//
// The estimate decides whether the run keeps the state machine in which it has replayed the window. Keeping the machine
// saves time, because following the archive can go on from there, instead of replaying the shard again. But the machine
// holds all keys of a shard, and may be large. So the run keeps the machine only if it is small, or no larger than the
// plan, whose memory the run needs anyway.
const changeBytes = 512

// plan finds the changes, their states and their groups. It changes no key.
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

// compareEnds replays the states before and after the window, and returns the changes between them. It covers the
// chosen keys, and also the other keys of their groups.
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

// clusterTime returns the time on the leader's clock. That time decides which old values have expired by now, and a key
// whose old value has expired is deleted instead of restored. If this machine's clock decided, and ran fast, keys would
// be deleted too early.
func (r *run) clusterTime(ctx context.Context) (milli int64, _ error) {
	reply, err := r.admin.DoAtLeader(ctx, "TIME")
	if err != nil {
		return 0, err
	}
	var seconds, micros int64
	_, err = fmt.Sscan(strings.Join(reply.Strings(), " "), &seconds, &micros)
	return seconds*1000 + micros/1000, err
}

// judge decides anew whether each of the given pending changes can still go back, after the run has read more of the
// archive. With --skip-conflicts it also holds back the groups of new conflicts.
func (r *run) judge(changes batch) {
	window := r.Flags()
	for _, c := range changes {
		c.judge(window, r.follower.now)
	}
	r.skipGroups(changes)
}

// skipGroups implements --skip-conflicts. For each conflict among the given changes, it gives the pending changes of
// the same group the state skipped, so that they are not written.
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

// checkTorn fails if a group is torn: some of its keys have gone back, and another is a conflict. --partial accepts
// that. --skip-conflicts is not enough: that flag promises to leave the group of a conflict as it was, but a torn group
// is already half reverted.
func (r *run) checkTorn() error {
	if n := r.tornGroups(); n > 0 && !r.Partial {
		return fmt.Errorf("a conflict keeps %s half %s; --partial accepts that, and %s", terminal.Count(n, "group"), r.words().done, r.words().wayBack)
	}
	return nil
}

func (r *run) refusesOutside(outside batch) bool {
	return len(outside) > 0 && !r.AllowOutside && !r.Partial
}

// isFutile reports whether the run achieves nothing because of conflicts: no chosen key has gone back, in this run or
// earlier, and the conflicts keep every remaining key from going back.
func (r *run) isFutile() bool {
	if r.wentBackEarlier || r.changes.count(done, reverted, unknown) > 0 || r.changes.count(conflict) == 0 {
		return false
	}
	if r.keepsGroups() {
		return writable(r.groups) == 0
	}
	return r.changes.count(pending) == 0
}

// checkGroups refuses a plan in three cases: a group has outside keys, a chosen key is a conflict, or a group is torn.
// --allow-outside accepts the first case, --skip-conflicts the second, and --partial all three.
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

// outsideAdvice returns the end of the error about keys that are not chosen, but belong to the groups of chosen keys.
// The error first advises choosing those keys too, and this text adds the alternatives.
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

// conflictAdvice returns the sentences to append to an error about conflicts. They name the flags that would let some
// keys go back.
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

// wideningAdvice returns a sentence of advice if the revert of another window has written one of the conflicting keys,
// and otherwise "". That happens when a user reverts a window, finds it too short, and tries a wider one.
func (r *run) wideningAdvice() string {
	wasReverted := func(c *change) bool { return c.later.revertedSince(pitr.Stamp{}) }
	if r.Undo || !slices.ContainsFunc(r.changes.in(conflict), wasReverted) {
		return ""
	}
	return ". An earlier revert has written some of them, so to widen its window, first take it back with --undo"
}

// approve makes all checks that must pass before the first key is written, and then asks the user to confirm, unless
// --yes was given or there is nothing to write. A dry run makes the same checks, but does not ask.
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
	if i := slices.IndexFunc(writes, func(c *change) bool { return c.losesRules }); i >= 0 && !r.LoseSeriesRules {
		return inKey(writes[i].Name, errors.New("it would go back without a rule that crosses slots, which shards do not "+
			"allow; --lose-series-rules accepts that"))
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
		return nil // The run only deletes keys, which works even in a cluster that is full.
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
	go func() { answer <- r.ui.Confirm("yes") }() // Confirm blocks in a read that Ctrl-C does not end.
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
	if futile { // No key was written, so there is nothing to finish or to take back.
		return result, fmt.Errorf("%w, and now no key can go back; %s. Run the command again for a new plan", err, summary)
	}
	result.Finish, result.TakeBack = r.waysOn(err)
	r.ui.Printf("The run has stopped. The first command finishes it, and the second takes it back:\n  %s\n  %s", result.Finish, result.TakeBack)
	return result, fmt.Errorf("%w; %s", err, summary)
}

// left returns the chosen keys that are not known to have gone back.
func (r *run) left() batch { return r.changes.in(pending, conflict, skipped, unknown) }

// policy returns the flags that say how to treat conflicts, for a command that the run prints for the user to run next.
// The flags always include --skip-conflicts or --partial, even if this run had neither. The application keeps writing,
// so a new conflict may arise before the user runs the command. Without either flag, that conflict would make the
// command refuse.
func (r *run) policy() string {
	switch {
	case !r.keepsGroups():
		return " --partial"
	case r.Partial:
		return " --skip-conflicts --partial"
	}
	return " --skip-conflicts"
}

// waysOn returns two command lines for a run that has stopped halfway: one that writes the remaining keys, and one that
// takes back what the run has written.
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
