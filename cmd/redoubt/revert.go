package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/revert"
)

func revertCommand() *cobra.Command {
	a, r := new(clusterclient.Admin), revert.Request{}
	cmd := &cobra.Command{
		Use:   "revert --keys PATTERN --since TIME --until TIME",
		Short: "Take back what changed between two moments, as after a bad deploy",
		Long: `Give the matching keys that changed inside a window the values that they had before it, and delete those that
it created. Good writes to these keys inside the window go too. All other keys stay as they are.

Each end of the window is a time, or a position that "redoubt archive search" has printed, and is included. With
shards, a position stands for its millisecond. The archive is by default that of the cluster.

A key that was written again after the window is a conflict, and is never reverted. With conflicts nothing changes,
unless --partial is given. Without that flag, a conflict that arises during the run stops it.

Each key is tested and written in one step. A transaction takes up to 1,000 keys or 4 MiB of one database, and with
shards of one slot. An interrupted run can be repeated with the same window, from any machine. So --yes
refuses a time that moves, such as "10m ago", and prints the fixed one.`,
		Example: `  redoubt revert --keys 'user:*' --since 14:02 --until 14:20 --dry-run
  redoubt revert --keys 'user:*' --first 1234.2 --last 1890.1 --partial`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(r.Keys)+len(r.Databases) == 0 {
				return errors.New("choose the keys with --keys or --db; --keys '*' takes all")
			}
			result, err := revert.Run(cmd.Context(), a, newUI(cmd), r)
			if result == nil {
				return err
			}
			return errors.Join(err, showResult(cmd, result, nil))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&r.Keys, "keys", nil, "revert only the keys that match this `pattern`, as in KEYS; repeatable")
	f.IntSliceVar(&r.Databases, "db", nil, "revert only the keys of these databases, given by `number`")
	f.StringVar(&r.Since, "since", "", "the window begins at this `time`, such as \"2026-12-17 21:01\" in local time")
	f.StringVar(&r.Until, "until", "", "the window ends at this `time`")
	f.StringVar(&r.First, "first", "", "the window begins with the command at this `position`")
	f.StringVar(&r.Last, "last", "", "the window ends with the command at this `position`")
	f.BoolVar(&r.Partial, "partial", false, "leave the keys that have changed again, and revert the others")
	f.BoolVar(&r.DryRun, "dry-run", false, "show the plan and make all checks, but change nothing")
	f.BoolVar(&r.Yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&r.UseAllMemory, "use-all-memory", false, "go on even if that takes the application's last memory")
	f.Var(notEmpty{&r.URL}, "archive", "read the archive at this `URL`, or a node's data directory")
	locationFlags(&r.Location, f)
	outputFlag(cmd)
	return connect(cmd, a)
}
