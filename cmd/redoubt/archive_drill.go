package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func archiveDrillCommand(l *pitr.Location) *cobra.Command {
	o, a := pitr.DrillOptions{Selection: pitr.Selection{Version: version}}, new(clusterclient.Admin)
	cmd := &cobra.Command{
		Use:   "drill [URL]",
		Short: "Rehearse a restore, and show its time and memory",
		Long: `Do all that a restore of the newest moment does, but send the data nowhere: replay each shard, compare the
digests on the way, write the backup to a temporary file and decode it. The exit status is 1 if that fails, or
if a digest differs. With a URL, no cluster is needed. If several share the archive, name one with --cluster,
or with the --addr of one of its nodes.

The outcome is recorded in the archive, as one small object for each shard. Within minutes the cluster shows it
in its status and metrics. A drill with --to-time or --timeline is not recorded.`,
		Example: `  redoubt archive drill s3://my-bucket/redoubt --identity archive.key`,
	}
	f := cmd.Flags()
	f.Var(notEmpty{&o.Time}, "to-time", "rehearse the restore of this `time` in place of the newest moment")
	f.BoolVar(&o.NoRecord, "no-record", false, "leave no note in the archive")
	return withSource(cmd, l, a, func(ctx context.Context, s *pitr.Source) error {
		if f.NArg() == 0 {
			o.Of = a
		} else if f.Changed("addr") || f.Changed("config") {
			if err := checkConnection(a); err != nil {
				return err
			}
			o.Of = a
		}
		r, err := s.Drill(ctx, o)
		if err != nil {
			return err
		}
		err = show(cmd, r, func(w io.Writer) error {
			printDrill(terminal.New(nil, w, cmd.ErrOrStderr()), r)
			return nil
		})
		if !r.Passed {
			return errors.Join(err, fmt.Errorf("the drill has failed: %s", r.Failure))
		}
		return err
	})
}

func printDrill(ui *terminal.UI, r *pitr.DrillResult) {
	p := r.Plan
	if p == nil {
		return
	}
	ui.Printf("cluster %s at %s: %s in %s", p.Cluster, p.Time, terminal.Count(p.Keys, "key"),
		terminal.Count(len(p.Parts), "shard"))
	if p.Digests == (pitr.Digests{}) {
		ui.Printf("  no digest was compared, because the cluster has recorded none since its last base (compare-interval)")
	} else {
		ui.Printf("  %s found equal, %d different", terminal.Count(p.Digests.Equal, "digest"), p.Digests.Different)
	}
	ui.Printf("  it took %s and %s of memory", r.Took.String(), terminal.FormatBytes(r.MemoryBytes))
	ui.Printf("  a restore would then send %s, and the keys would take %s in the cluster",
		terminal.FormatBytes(r.BackupBytes), terminal.FormatBytes(r.DataBytes))
	for _, text := range p.Warnings {
		ui.Warnf("%s", text)
	}
	if r.Passed {
		ui.Printf("the drill has passed")
	}
}

func archiveBaseCommand() *cobra.Command {
	a := new(clusterclient.Admin)
	cmd := &cobra.Command{
		Use:   "base",
		Short: "Have a running cluster upload a base now",
		Long: `Have the leader of each shard upload a base to its archive, and wait until it has read that back. Later
moments then need nothing older, and replay faster. Leaders also take bases by themselves, when a replay would
take long and when they find damage.`,
		Example: `  redoubt archive base --addr 127.0.0.1:6380`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkConnection(a); err != nil {
				return err
			}
			done, err := clusteradmin.ArchiveBases(cmd.Context(), a)
			if err != nil {
				return fmt.Errorf("base: %w", err)
			}
			return show(cmd, map[string]any{"shards": done}, func(w io.Writer) (err error) {
				for _, b := range done {
					err = errors.Join(err, terminal.PrintText(w, "%s has a base of %s at %s, which was read back\n",
						b.URL, b.Shard, b.Base.String()))
				}
				return err
			})
		},
	}
	connectionFlags(a, cmd.Flags())
	return cmd
}
