package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cli"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// backupJob holds the state of one run of "redoubt backup".
type backupJob struct {
	*client.Admin
	follower  bool
	thisShard bool
	path      string
	progress  *terminal.Progress
}

// Command returns "redoubt backup".
func Command() *cobra.Command {
	b := &backupJob{Admin: &client.Admin{Output: terminal.OutputTable}}
	cmd := &cobra.Command{
		Use:   "backup -o FILE",
		Short: "Back up a running cluster to a file",
		Long: `Write a point-in-time backup of a running cluster while clients keep writing. It is taken from the node
at --addr, or with --follower from the most up-to-date follower. A follower may lack the latest writes, so the
backup's log index is printed with its time.

If the cluster has several shards, the file holds all of them. They are taken at the same moment from their
leaders, or with --follower from their followers.

The file has checksums and everything that "redoubt restore" needs. It is also an RDB file that redis-server
7.0 can load. It appears under its name only once it is complete, verified and on disk. Use -o - to write to
standard output.`,
		Example: `  redoubt backup --follower -o /var/backups/redoubt-$(date +%F).rdb
  redoubt backup --addr 10.0.0.2:6379 -o - | gzip > redoubt.rdb.gz`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.Check(); err != nil {
				return err
			}
			b.progress = terminal.NewProgress(cmd.ErrOrStderr())
			return b.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cli.ConnectionFlags(b.Admin, cmd.Flags())
	cmd.Flags().BoolVar(&b.follower, "follower", false, "back up the most up-to-date follower instead of the node at --addr")
	cmd.Flags().BoolVar(&b.thisShard, "this-shard", false, "back up only the shard of the node at --addr")
	cmd.Flags().StringVarP(&b.path, "out", "o", "", "`file` to write, - for standard output")
	_ = cmd.MarkFlagRequired("out") // This fails only for an undefined flag.
	cmd.AddCommand(verifyCommand())
	return cmd
}

func (b *backupJob) run(ctx context.Context, out io.Writer) error {
	if b.path == "-" {
		_, err := b.fetch(ctx, out)
		return err
	}
	start := time.Now()
	var size int64
	var meta backup.Meta
	err := writeAtomically(b.path, "."+filepath.Base(b.path)+".part-", func(w *syncedWriter) (err error) {
		if size, err = b.fetch(ctx, w); err == nil {
			meta, err = check(w.file, size, terminal.NewProgress(io.Discard))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; no backup was written", err)
	}
	fmt.Fprintf(out, "%s: %s in %s\n%s", b.path, terminal.FormatBytes(float64(size)), time.Since(start).Round(10*time.Millisecond), metaText(&meta))
	return nil
}

// bestFollower returns the address of the most up-to-date follower.
func bestFollower(ctx context.Context, a *client.Admin) (string, error) {
	st, err := a.AwaitStatus(ctx, nil, client.LeaderTimeout, client.AnyStatus)
	if err != nil {
		return "", err
	}
	addr, most := "", uint64(0)
	for _, m := range st.Members {
		if m.State == "follower" && m.AppliedIndex >= most {
			addr, most = m.RespAddr, m.AppliedIndex
		}
	}
	if addr == "" {
		return "", errors.New("no follower is responding; omit --follower to back up another node")
	}
	return addr, nil
}

// fetch writes the backup. The first node's metadata tell whether there are other shards, so that neither an ACL nor a
// shard that is added meanwhile can hide them.
func (b *backupJob) fetch(ctx context.Context, dst io.Writer) (size int64, err error) {
	addr := b.Addr
	if b.follower {
		if addr, err = bestFollower(ctx, b.Admin); err != nil {
			return 0, err
		}
	}
	firstCtx, closeFirst := context.WithCancel(ctx)
	defer closeFirst()
	first, err := dialStream(firstCtx, addr, b.Options)
	if err != nil {
		return 0, err
	}
	var head bytes.Buffer
	meta, err := backup.ReadMeta(io.TeeReader(first, &head))
	if err != nil {
		return 0, first.explain(err)
	}
	b.progress.Begin("received", 0)
	defer b.progress.End()
	to := &countingWriter{w: dst, progress: b.progress}
	if meta.Cluster == "" || b.thisShard {
		return io.Copy(to, io.MultiReader(&head, first))
	}
	closeFirst()
	if meta, err = fetchShards(ctx, b.Admin, b.follower, to); err == nil && b.path == "-" {
		b.progress.End()
		fmt.Fprint(b.progress.Out, metaText(&meta))
	}
	return to.n, err
}
