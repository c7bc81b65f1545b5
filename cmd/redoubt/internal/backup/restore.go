package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cli"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/shardmap"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// restorer holds the state of one run of "redoubt restore".
type restorer struct {
	*client.Admin
	yes       bool
	thisShard bool
	progress  *terminal.Progress
	stdin     io.Reader
}

// RestoreCommand returns "redoubt restore".
func RestoreCommand() *cobra.Command {
	r := &restorer{Admin: &client.Admin{Output: terminal.OutputTable}}
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace a running cluster's data with a backup",
		Long: `Replace a running cluster's data with a backup. For a new cluster, start one node with --bootstrap; the
others may join before or after the restore.

The file is verified first. If the cluster holds data, the command asks for confirmation unless --yes is
given. Clients keep using the old data during the upload, and then all nodes switch atomically. A failure
before the switch leaves the data unchanged. Each node needs memory for the old data, the new data and the
file, and disk space for the file.

Each shard receives the keys of its slots, however many shards the backup was taken from. All shards load
their part before the first one switches. The parts need as much space in TMPDIR as the file.

Use - to read standard input. To load a dump.rdb from Redis, use "redoubt import".`,
		Example: `  redoubt restore /var/backups/redoubt-2026-12-17.rdb --addr 10.0.0.1:6379
  redoubt restore redoubt.rdb.gz --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.Check(); err != nil {
				return err
			}
			r.Out, r.stdin, r.progress = cmd.OutOrStdout(), cmd.InOrStdin(), terminal.NewProgress(cmd.ErrOrStderr())
			return r.run(cmd.Context(), args[0])
		},
	}
	cli.ConnectionFlags(r.Admin, cmd.Flags())
	cmd.Flags().BoolVar(&r.yes, "yes", false, "replace the cluster's data without asking")
	cmd.Flags().BoolVar(&r.thisShard, "this-shard", false, "restore only the slots of the shard of the node at --addr")
	return cmd
}

func (r *restorer) run(ctx context.Context, path string) error {
	f, size, err := openBackup(path, r.stdin)
	if err != nil {
		return err
	}
	defer f.Close()
	meta, err := check(f, size, r.progress)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", path, err)
	}
	if meta.Covered() != slots.All() && !r.thisShard {
		return fmt.Errorf("%s holds only one shard, with slots %s: use --this-shard to restore it; nothing was changed", path, meta.Slots)
	}
	shards, err := shardmap.Fetch(ctx, r.Admin)
	if err != nil {
		return err
	}
	j := &restoreJob{restorer: r, file: io.NewSectionReader(f, 0, size), meta: &meta, outcomes: map[string]outcome{}}
	if r.thisShard {
		if shards = slices.DeleteFunc(shards, func(s *shardmap.Shard) bool { return !s.Asked }); len(shards) == 0 {
			return slots.ErrRemoved
		}
		j.only = shards[0].Shard
	}
	if err := r.confirmReplace(ctx, shards, path, &meta); err != nil {
		return err
	}
	start := time.Now()
	if err := j.run(ctx); err != nil {
		return fmt.Errorf("restore %s: %w", path, err)
	}
	fmt.Fprintf(r.Out, "%d keys restored in %s\n", j.keys, time.Since(start).Round(10*time.Millisecond))
	if j.keys != meta.Keys {
		fmt.Fprintf(r.Out, "%d keys belong to other shards and were left out\n", meta.Keys-j.keys)
	}
	return nil
}

// confirmReplace asks for confirmation if the cluster already holds data.
func (r *restorer) confirmReplace(ctx context.Context, shards shardmap.Map, path string, meta *backup.Meta) error {
	keyspace, err := shards.Keyspace(ctx)
	if err != nil || keyspace == "" || r.yes {
		return err
	}
	if !terminal.IsTerminal(r.stdin) {
		return errors.New("the cluster holds data, which the backup would replace: use --yes to allow that; nothing was changed")
	}
	fmt.Fprintf(r.Out, "The cluster of %s holds\n%s%s has\n%sThe data listed first will be replaced. Type yes to continue: ", r.Addr, keyspace, path, metaText(meta))
	if !terminal.Confirm(r.stdin, "yes") {
		return errors.New("nothing was changed")
	}
	return nil
}
