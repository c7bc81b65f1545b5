package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

// Restore replaces the cluster's data with a backup.
func Restore(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, path string, o Options) error {
	f, _, err := openBackup(path, ui.In)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = RestoreFile(ctx, a, ui, f, path, o)
	return err
}

// Open returns a backup that it has verified. The caller must close it.
func Open(ui *terminal.UI, path string) (*os.File, backup.Meta, error) {
	f, size, err := openBackup(path, ui.In)
	if err != nil {
		return nil, backup.Meta{}, err
	}
	meta, err := check(f, size, ui.Progress)
	if err != nil {
		return nil, meta, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return f, meta, nil
}

// NeverHeldKeys reports whether the shard of a leader is known to have had no key at any time. It reads the beginning
// of a backup, which counts the changes of keys since the last restore.
func NeverHeldKeys(ctx context.Context, a *clusterclient.Admin, leader string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var restores resp.RestoreInfo
	v, err := a.Inspect(ctx, leader, "REDOUBT", "RESTORE", "STATUS")
	if err != nil || json.Unmarshal([]byte(v.Str), &restores) != nil || restores.Restored != 0 {
		return false
	}
	s, err := dialStream(ctx, leader, a.Options)
	if err != nil {
		return false
	}
	r, err := fsm.OpenBackup(s)
	return err == nil && !r.HasChangedKeys()
}

// RestoreFile is Restore for an open file, which messages call path. It returns the number of keys.
func RestoreFile(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, f *os.File, path string, o Options,
) (int, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	meta, err := check(f, size, ui.Progress)
	if err != nil {
		return 0, fmt.Errorf("%s: %w; nothing was changed", path, err)
	}
	if meta.Covered() != slots.All() && !o.ThisShard {
		return 0, fmt.Errorf("%s holds only one shard, with slots %s: use --this-shard to restore it; nothing was changed", path, meta.Slots)
	}
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return 0, err
	}
	j := &restoreJob{Admin: a, progress: ui.Progress, file: io.NewSectionReader(f, 0, size), meta: &meta, outcomes: map[string]outcome{}}
	j.ui, j.accepted = ui, o.Accepted
	j.dropFirst, j.dryRun, j.ifAwaited = o.DropFirst, o.DryRun, o.IfAwaited
	if o.ThisShard {
		if shards = slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return !s.Asked }); len(shards) == 0 {
			return 0, slots.ErrRemoved
		}
		j.only = shards[0].Shard
	}
	if !o.Planned {
		warnIfUnconfirmed(ui, &meta)
		if err := errors.Join(CheckCrossingRules(ui, f, shards, o.Accepted), warnOfLateExpiry(ctx, ui, f, shards)); err != nil {
			return 0, fmt.Errorf("%s: %w; nothing was changed", path, err)
		}
	}
	if j.inheritance, err = PlanInheritance(ctx, a, f, true, o); err == nil {
		err = checkLibraries(ui, &meta, o)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w; nothing was changed", path, err)
	}
	j.inheritance.print(ui)
	defer j.inheritance.logOut(ctx, a, ui)
	if err := j.confirm(ctx, ui, shards, path, o.Yes || o.DryRun); err != nil {
		return 0, err
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	start := time.Now()
	if err := j.run(ctx); err != nil {
		return 0, fmt.Errorf("restore %s: %w", path, err)
	}
	if o.DryRun {
		if !j.overfills {
			ui.Printf("The keys fit within the cluster's memory limits, if it has any")
		}
		return 0, nil
	}
	fmt.Fprintf(ui.Out, "%d keys restored in %s\n", j.keys, time.Since(start).Round(10*time.Millisecond))
	if j.keys != meta.Keys {
		fmt.Fprintf(ui.Out, "%d keys belong to other shards and were left out\n", meta.Keys-j.keys)
	}
	return j.keys, nil
}

// confirm asks for confirmation if the cluster already holds data.
func (j *restoreJob) confirm(ctx context.Context, ui *terminal.UI, shards clusterclient.SlotMap, path string, yes bool) error {
	keyspace, err := shards.Keyspace(ctx)
	if err != nil || keyspace == "" || yes {
		return err
	}
	if !ui.Interactive() {
		return errors.New("the cluster holds data, which the backup would replace: use --yes to allow that; nothing was changed")
	}
	fmt.Fprintf(ui.Out, "The cluster of %s holds\n%s%s has\n%sThe data listed first will be replaced. ", j.Addr, keyspace, path, metaText(j.meta))
	if !ui.Confirm("yes") {
		return errors.New("nothing was changed")
	}
	return nil
}
