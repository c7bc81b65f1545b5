package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
	j.dropFirst = o.DropFirst
	if o.ThisShard {
		if shards = slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return !s.Asked }); len(shards) == 0 {
			return 0, slots.ErrRemoved
		}
		j.only = shards[0].Shard
	}
	if err := j.confirm(ctx, ui, shards, path, o.Yes); err != nil {
		return 0, err
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	start := time.Now()
	if err := j.run(ctx); err != nil {
		return 0, fmt.Errorf("restore %s: %w", path, err)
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
