// Package revert takes back what changed between two moments, and keeps all that was written to other keys (ADR 52).
//
// It is a three-way merge of whole keys: a key gets its value from before the window only if it is still as the window
// left it. WATCH makes that test and the write one step. A run keeps no record of its own, because the archive shows
// the next run what it has written.
package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/tools/safeguard"
)

// Request corresponds to the flags of "redoubt revert".
type Request struct {
	pitr.Location
	pitr.Span
	Keys      []string // patterns
	Databases []int
	// Partial accepts that the keys with conflicts stay while the others go back.
	Partial                   bool
	DryRun, Yes, UseAllMemory bool
}

type run struct {
	Request
	leaders
	ui      *terminal.UI
	window  *pitr.Window
	changes []*change
	rules   *safeguard.Rules
	memory  *safeguard.Memory
	// mu guards memory and the progress while batches are written.
	mu sync.Mutex
}

// Run shows the plan and carries it out. Once there is a plan, it returns a result even with an error.
func Run(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, request Request) (*Result, error) {
	r := &run{Request: request, leaders: leaders{admin: a}, ui: ui}
	if err := r.plan(ctx); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	r.printPlan()
	if err := r.approve(ctx); err != nil {
		return r.result(), fmt.Errorf("%w; nothing was changed", err)
	}
	if r.DryRun {
		ui.Printf("This was a dry run; nothing was changed")
		return r.result(), nil
	}
	err := r.apply(ctx)
	return r.result(), err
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

func (r *run) plan(ctx context.Context) error {
	if err := r.fixSpan(); err != nil {
		return err
	}
	if r.URL == "" {
		if err := r.AskCluster(ctx, r.admin, r.ui); err != nil {
			return err
		}
	}
	keys := pitr.Selection{Keys: r.Keys, Databases: r.Databases}
	return pitr.WithWindow(ctx, r.admin, r.ui, r.Location, r.Span, keys, func(ctx context.Context, w *pitr.Window) error {
		r.window = w
		if len(w.Before.Keyspaces())+len(w.After.Keyspaces()) == 0 {
			return errors.New("no key matches at either end of the window")
		}
		now, err := r.clusterTime(ctx)
		if err != nil {
			return err
		}
		if r.changes, err = findChanges(ctx, w, max(now, w.To)); err != nil {
			return err
		}
		return r.each(ctx, r.changes, batch.look)
	})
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

// writes returns the pending changes, beginning with those that free memory.
func (r *run) writes() []*change {
	all := in(r.changes, pending)
	slices.SortStableFunc(all, func(a, b *change) int { return cmp.Compare(a.growth, b.growth) })
	return all
}

const conflictAdvice = "To revert only the other keys could take back half of a transfer; --partial accepts that"

// approve makes every check that precedes the first write, for a dry run too.
func (r *run) approve(ctx context.Context) error {
	if err := r.surveyRules(ctx); err != nil {
		return err
	}
	if n := len(in(r.changes, conflict)); n > 0 && !r.Partial {
		return fmt.Errorf("%s changed again after the window. %s", terminal.Count(n, "key"), conflictAdvice)
	}
	writes := r.writes()
	if len(writes) == 0 {
		return nil
	}
	if err := r.checkMemory(ctx, writes); err != nil {
		return err
	}
	if err := r.confirm(); err != nil {
		return err
	}
	// The answer may have taken long, so this also looks for conflicts once more.
	err := r.each(ctx, writes, batch.rehearse)
	if late := in(writes, conflict); len(late) > 0 {
		r.printConflicts("changed since the plan", late)
		return cmp.Or(err, r.onLateConflict())
	}
	return err
}

func (r *run) checkMemory(ctx context.Context, writes []*change) (err error) {
	if r.memory, err = safeguard.NewMemory(ctx, r.admin); err != nil {
		return err
	}
	r.memory.UseAll = r.UseAllMemory
	if restores, _ := divide(writes); len(restores) == 0 { // Deletions work in a cluster that is full.
		return nil
	}
	for _, c := range writes {
		r.memory.Plan(c.Name, c.growth)
	}
	return r.memory.Check(r.ui)
}

func (r *run) confirm() error {
	switch {
	case r.Yes || r.DryRun:
	case !r.ui.Interactive():
		return errors.New("there is no terminal to confirm in, so add --yes")
	case !r.ui.Confirm("yes"):
		return errors.New("not confirmed")
	}
	return nil
}

func (r *run) onLateConflict() error {
	if r.Partial {
		return nil
	}
	return errors.New("the application has changed a key meanwhile. " + conflictAdvice)
}

func (r *run) apply(ctx context.Context) error {
	writes := r.writes()
	if len(writes) == 0 {
		r.ui.Printf("There is nothing to revert")
		return r.rules.Mend(ctx, r.ui) // An earlier run may have ended before this step.
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	endAudit := safeguard.Audit(ctx, r.admin, r.ui, r.auditNote())
	err := r.write(ctx, writes)
	written := len(in(writes, reverted))
	r.printConflicts("changed during the run", in(writes, conflict))
	r.printKeys("may or may not be reverted", in(writes, unknown), examplesMax)
	r.ui.Printf("%d of %s reverted", written, terminal.Count(len(writes), "key"))
	err = errors.Join(err, r.rules.Mend(context.WithoutCancel(ctx), r.ui))
	endAudit(written, err)
	if err != nil {
		return fmt.Errorf("%w. To go on, run the command again with %s", err, r.Flags())
	}
	return nil
}

func (r *run) auditNote() safeguard.Note {
	var databases []string
	for _, db := range r.Databases {
		databases = append(databases, strconv.Itoa(db))
	}
	return safeguard.Note{
		Kind: "revert", From: cmp.Or(r.First, r.Since) + ".." + cmp.Or(r.Last, r.Until),
		Keys: strings.Join(r.Keys, " "), DB: strings.Join(databases, ","),
	}
}

func (r *run) write(ctx context.Context, writes batch) error {
	r.ui.Progress.Begin("sent", writes.bytes())
	defer r.ui.Progress.Clear()
	var sent int64
	reserve := func(b batch) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ui.Progress.Update(sent, 0)
		sent += b.bytes()
		return r.memory.Spend(ctx, b[0].Name, b.growth())
	}
	return r.each(ctx, writes, func(b batch, conn *respclient.Conn) error {
		if err := reserve(b); err != nil {
			return err
		}
		return b.commit(conn, r.onLateConflict)
	})
}
