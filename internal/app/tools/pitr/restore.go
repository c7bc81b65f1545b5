package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	format "github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Request corresponds to the flags of "redoubt restore" and "redoubt export --archive".
type Request struct {
	Location
	Selection
	// File is a backup to take the keys from, in place of a Location.
	File string
	// OnlyMissing keeps the keys that exist in the cluster. It leaves out the named cache, unless WithCache is set or
	// Keys has patterns.
	OnlyMissing, WithCache bool
	DryRun                 bool
	// StartOver forgets what earlier runs have done, and UseAllMemory leaves the application no reserve.
	StartOver, UseAllMemory bool
	// Beside takes the keys that OnlyMissing leaves out, or without that all chosen keys.
	Beside
	Accepted safeguard.Accepted
	// CompleteAdvice, if not nil, adds the flags of the connection to a command that a warning advises.
	CompleteAdvice func(text string) string
}

// onlyAdds reports whether all that the cluster has stays as it is.
func (r *Request) onlyAdds() bool { return r.OnlyMissing || r.Beside.wanted() }

// Result is what a restore or an export has done.
type Result struct {
	*Plan
	DryRun bool `json:"dry_run"`
	// Changes is nil if the keys were not compared. MemoryBytes is what chosen keys are expected to add.
	Changes     *Changes `json:"compared,omitempty"`
	MemoryBytes int64    `json:"memory_bytes,omitempty"`
	// Written counts the keys that were restored or exported, and Kept those that OnlyMissing has left alone.
	Written int `json:"keys_written"`
	Kept    int `json:"keys_kept"`
	// LeftOutKeys names those that are kept. UnsureKeys were either written or kept.
	LeftOutKeys []Key `json:"keys_left_out,omitempty"`
	UnsureKeys  []Key `json:"keys_unsure,omitempty"`
	// Copied counts the values that were put beside the cluster's.
	Copied int `json:"keys_copied,omitempty"`
	// WrittenEarlier and CopiedEarlier count what other runs of this restore have done.
	WrittenEarlier int `json:"keys_written_earlier,omitempty"`
	CopiedEarlier  int `json:"keys_copied_earlier,omitempty"`
	// Defined has what was restored beside a backup or keys, and Unchanged what the cluster had and has kept.
	Defined   Names `json:"defined,omitzero"`
	Unchanged Names `json:"unchanged,omitzero"`
}

// extract opens the source only for the replay, so that Ctrl-C works as usual at a question.
func (r *Request) extract(ctx context.Context, ui *terminal.UI, into live, exports bool) (e *Extract, err error) {
	if r.File != "" {
		return extractFile(ui, r.File, r.Selection, into.clock)
	}
	err = With(ctx, ui, r.Location, func(ctx context.Context, s *Source) (err error) {
		s.into = into
		s.into.isRestored = len(into.shards) > 0
		s.MarksDoubt = exports
		e, err = s.Extract(ctx, r.Selection)
		return err
	})
	return e, err
}

// Restore replaces the cluster's data with a moment, or brings back some of its keys and keeps all others.
func Restore(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, r Request, o backup.Options,
) (*Result, error) {
	r.WithCache = r.WithCache || !r.OnlyMissing || len(r.Keys) > 0
	if r.onlyAdds() && !r.onlyKeys() {
		r.Keys = []string{"*"}
		r.Indexes = r.Indexes || r.OnlyMissing // That undoes a FLUSHALL, which removes the indexes too.
	}
	r.additive, r.withConfiguration = r.onlyAdds(), true
	o.Planned, o.Users, o.Accepted = true, r.Users, r.Accepted
	e, err := r.prepare(ctx, a, ui, o)
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	defer e.Close()
	j := &restoration{request: &r, admin: a, ui: ui, options: o, moment: e, result: &Result{Plan: e.Plan, DryRun: r.DryRun}}
	defer j.close()
	if err := j.plan(ctx); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if r.DryRun {
		ui.Printf("This was a dry run; nothing was changed")
		return j.result, nil
	}
	return j.result, j.apply(ctx)
}

// restoration is the state of Restore.
type restoration struct {
	request *Request
	admin   *clusterclient.Admin
	ui      *terminal.UI
	options backup.Options
	moment  *Extract
	result  *Result
	keys    *keyRestore // nil in a whole restore
	// inherits is set if the cluster is another one, and gets the users ahead of the data.
	inherits bool
}

func (r *restoration) close() {
	if r.keys != nil {
		r.keys.close()
	}
}

// apply changes the cluster. Indexes come before the keys, which they then cover at once. Users that are not inherited
// come last, because they may end this login. A definition that fails does not hold up the data.
func (r *restoration) apply(ctx context.Context) (err error) {
	a, ui, e, o, result := r.admin, r.ui, r.moment, r.options, r.result
	var failed error
	define := func(names []string, choose func(clusterclient.SlotMap) clusterclient.SlotMap, step func(*definer) error) {
		if len(names) == 0 {
			return
		}
		shards, err := targetShards(ctx, a, o.ThisShard)
		if err == nil {
			var written, kept Names
			written, kept, err = e.definitions.define(ctx, choose(shards), step)
			written.print(ui, "restored", false)
			kept.print(ui, "kept as in the cluster:", false)
			result.Defined.merge(written)
			result.Unchanged.merge(kept)
		}
		failed = errors.Join(failed, err)
	}
	all := func(shards clusterclient.SlotMap) clusterclient.SlotMap { return shards }
	if r.request.onlyKeys() {
		define(e.Plan.Taken.Indexes, all, (*definer).addIndexes)
		define(e.Plan.Taken.Functions, all, func(d *definer) error { return d.loadFunctions(!r.request.onlyAdds()) })
		err = r.keys.run(ctx)
	} else {
		o.Yes = true
		result.Written, err = backup.RestoreFile(ctx, a, ui, e.File, cmp.Or(r.request.File, "the moment"), o)
	}
	if err != nil {
		return errors.Join(failed, err)
	}
	if r.inherits {
		result.Defined.Users = e.Plan.Taken.Users
	} else {
		define(e.Plan.Taken.Users, clusterclient.SlotMap.WithOwnUsers, r.setUsers)
	}
	if failed != nil {
		return fmt.Errorf("the keys are restored, but not everything else; the command can be repeated: %w", failed)
	}
	return nil
}

func (r *restoration) setUsers(d *definer) error {
	err := d.setUsers(!r.request.onlyAdds())
	for _, text := range d.lockouts {
		if complete := r.request.CompleteAdvice; complete != nil {
			text = complete(text)
		}
		if !slices.Contains(r.result.Warnings, text) { // Shards usually have the same users.
			r.result.Warnings = append(r.result.Warnings, text)
			r.ui.Warnf("%s", text)
		}
	}
	return err
}

// asks reports whether the operator must confirm that data are replaced.
func (r *Request) asks(o backup.Options) bool { return !o.Yes && !r.DryRun && !r.onlyAdds() }

// prepare checks the request and replays the moment.
func (r *Request) prepare(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o backup.Options,
) (*Extract, error) {
	if r.onlyKeys() && (o.DropFirst || o.ThisShard) {
		return nil, errors.New("--drop-first and --this-shard are for a whole restore, not for chosen keys")
	}
	if r.StartOver && (!r.OnlyMissing || !r.Beside.wanted()) {
		return nil, errors.New("--start-over is for --only-missing with --as or --to-db; other restores keep no record")
	}
	if err := r.Beside.check(ctx, a); err != nil {
		return nil, err
	}
	to, _, err := r.parse(time.Now())
	if err != nil {
		return nil, err
	}
	if to.Time != 0 {
		r.Time = archive.FormatTime(to.Time) // "10m ago" counts from here.
	}
	// A replay may take long, so a wrong address or a missing --yes is noticed first.
	into, shards, unanswered := survey(ctx, a, o.ThisShard)
	if unanswered != nil && !r.DryRun {
		return nil, unanswered
	} else if unanswered != nil {
		shards = nil
	} else if into.keyspace != "" && r.asks(o) && !ui.Interactive() {
		return nil, errHoldsData
	}
	if into.clock, err = backup.ReadLogClock(ctx, shards); err != nil && r.ShiftDeadlines && !r.DryRun {
		return nil, fmt.Errorf("deadlines cannot be shifted without the cluster's log time: %w", err)
	}
	if r.ShiftDeadlines && into.clock.Spread > 0 {
		ui.Warnf("the log times of the cluster's shards are %s apart, and deadlines are shifted to the latest: "+
			"on the other shards, keys expire that much later", into.clock.Spread.Round(time.Second))
	}
	if r.File == "" {
		into.checkUnused(ctx, shards)
		into.awaitArchive(ctx, shards, to)
	}
	if !r.WithCache && unanswered == nil {
		if err := r.findCache(ctx, a); err != nil {
			return nil, err
		}
	}
	e, err := r.extract(ctx, ui, into, false)
	if err != nil {
		return nil, err
	}
	e.unanswered, e.clock = unanswered, into.clock
	if text := backup.LateExpiry(e.logTime, into.clock.At(time.Now())); text != "" && !r.ShiftDeadlines {
		e.Plan.Warnings = append(e.Plan.Warnings, text)
	}
	return e, nil
}

// plan shows what would happen, makes the checks, and asks for confirmation.
func (r *restoration) plan(ctx context.Context) error {
	plan := r.moment.Plan
	refused := r.planInheritance(ctx)
	plan.print(r.ui, true)
	if err := cmp.Or(plan.Check(r.request.Accepted), refused); err != nil {
		return err
	}
	into, shards, err := live{}, clusterclient.SlotMap(nil), r.moment.unanswered
	if err == nil {
		into, shards, err = survey(ctx, r.admin, r.options.ThisShard)
	}
	if err == nil {
		if err := backup.CheckCrossingRules(r.ui, r.moment.File, shards, r.request.Accepted); err != nil {
			return err
		}
	}
	switch {
	case !plan.Missing.Empty() && !r.request.onlyKeys() && !r.options.ThisShard && r.request.File == "":
		return errOneShard
	case !plan.Missing.Empty() && r.request.onlyKeys() && r.request.Shard == "" && !r.request.Accepted[safeguard.OtherShards]:
		return safeguard.OtherShards.Refusal("the chosen keys of slots " + plan.Missing.String() + " would not come back")
	case r.request.onlyKeys() && plan.Keys+plan.CacheKeys == 0 && plan.Taken.empty():
		return r.request.noMatch()
	case err != nil && r.request.DryRun:
		r.ui.Warnf("the cluster was not asked: %s", err.Error())
		return nil
	case err != nil:
	case r.request.onlyKeys():
		err = r.planKeys(ctx, shards)
	default:
		err = r.planWhole(ctx, into.keyspace)
	}
	if err == nil && into.keyspace != "" {
		err = r.request.confirm(r.ui, r.admin.Addr, into.keyspace, r.request.asks(r.options))
	}
	if err == nil && r.request.DryRun && r.keys != nil {
		err = r.keys.rehearse()
	}
	return err
}

// planInheritance notes in the plan if the cluster is a new one, which gets the users without being asked.
func (r *restoration) planInheritance(ctx context.Context) error {
	if r.moment.unanswered != nil {
		return nil
	}
	h, err := backup.PlanInheritance(ctx, r.admin, r.moment.File, !r.request.onlyKeys(), r.options)
	if err != nil || !h.TakesUsers {
		return err
	}
	plan := r.moment.Plan
	plan.Taken.Users, plan.LeftOut.Users = slices.Concat(plan.Taken.Users, plan.LeftOut.Users), nil
	r.inherits, r.options.Users = true, true // A key that a client writes meanwhile must not change the plan.
	return nil
}

func (r *restoration) planKeys(ctx context.Context, shards clusterclient.SlotMap) error {
	if err := backup.CheckTarget(ctx, r.moment.File, shards); err != nil {
		return err
	}
	c, err := newComparison(ctx, r.admin, r.moment)
	if err != nil {
		return err
	}
	r.keys = &keyRestore{request: r.request, comparison: c, admin: r.admin, ui: r.ui, result: r.result}
	return r.keys.plan(ctx, r.moment)
}

// planWhole does not hold up a restore that is already confirmed, which makes the same checks before its upload.
func (r *restoration) planWhole(ctx context.Context, keyspace string) (err error) {
	if !r.request.DryRun && (r.options.Yes || keyspace == "") {
		return nil
	}
	if keyspace != "" && !r.options.ThisShard {
		if r.result.Changes, err = compareWhole(ctx, r.admin, r.ui, r.moment, keyspace); err != nil {
			r.ui.Warnf("the keys were not compared: %s", err.Error())
		}
	}
	rehearsal := r.options
	rehearsal.DryRun = true
	_, err = backup.RestoreFile(ctx, r.admin, r.ui, r.moment.File, cmp.Or(r.request.File, "the moment"), rehearsal)
	return err
}

var (
	errHoldsData = errors.New("the cluster holds data, which the restore would replace: use --yes to allow that")
	errOneShard  = errors.New("the other shards are missing: name a data directory of each, separated by commas, " +
		"or use --this-shard")
)

func (r *Request) noMatch() error {
	if slices.ContainsFunc(r.Keys, func(pattern string) bool { return strings.ContainsAny(pattern, `[\`) }) {
		return errors.New(`no key matches at that moment (a [ or \ of a name needs a \ before it in a pattern)`)
	}
	return errors.New("no key matches at that moment")
}

func (r *Request) confirm(ui *terminal.UI, addr, held string, asks bool) error {
	what := "All of that will be replaced, including every write since the moment."
	if r.OnlyMissing {
		what = "All of that stays, and the keys that are missing will be added."
	} else if r.Beside.wanted() {
		what = "All of that stays, and the old values will be added beside it."
	} else if r.onlyKeys() {
		what = "The chosen keys will get the values that they had. All other keys stay."
	}
	fmt.Fprintf(ui.Out, "The cluster of %s holds\n%s%s", addr, held, what)
	if !asks || !ui.Interactive() {
		fmt.Fprintln(ui.Out)
		if asks {
			return errHoldsData
		}
		return nil
	}
	fmt.Fprint(ui.Out, " ")
	if !ui.Confirm("yes") {
		return errors.New("not confirmed")
	}
	return nil
}

// Export writes a moment as a backup, which is an RDB file too. It writes to stdout if the path is "-".
func Export(
	ctx context.Context, ui *terminal.UI, r Request, path string, stdout io.Writer, thisShard bool,
) (*Result, error) {
	r.withConfiguration = !r.onlyKeys()
	e, err := r.extract(ctx, ui, live{}, true)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	meta, err := format.ReadMeta(e.reader())
	if err != nil {
		return nil, err
	}
	e.Plan.Warnings = append(e.Plan.Warnings, unconfirmed.Warnings(&meta)...)
	e.Plan.print(ui, false)
	if !e.Plan.Missing.Empty() && !thisShard && r.Shard == "" {
		return nil, errOneShard
	}
	if err := errors.Join(e.Plan.Check(r.Accepted), backup.CheckExport(ui, e.reader(), &meta, r.Accepted)); err != nil {
		return nil, fmt.Errorf("%w; nothing was written", err)
	}
	switch {
	case r.DryRun:
		ui.Printf("This was a dry run; nothing was written")
		return &Result{Plan: e.Plan, DryRun: true}, nil
	case path == "-":
		_, err = io.Copy(stdout, e.reader())
	default:
		err = backup.WriteFile(ctx, path, e.reader())
	}
	if err != nil {
		return nil, err
	}
	ui.Printf("%s exported", terminal.Count(e.Plan.Keys, "key"))
	return &Result{Plan: e.Plan, Written: e.Plan.Keys}, nil
}
