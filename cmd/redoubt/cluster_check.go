package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/clusteradmin"
)

func checkCommand(a *clusterclient.Admin) *cobra.Command {
	var c clusteradmin.Check
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Exit with status 0 if the cluster is healthy",
		Long: `Check that every shard has a leader, that all members are up to date, that all shards have the same search
indexes, and that a write sent to --addr is acknowledged. The write changes no data. Otherwise the command prints the
reason and exits with status 1.`,
		Example: "  redoubt cluster check --voters 3 --patience 1m",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := c.Run(cmd.Context(), a)
			if err != nil {
				return fmt.Errorf("check: %w", err)
			}
			format, warnings := "the cluster is healthy", []any{}
			for _, problem := range slices.Concat(o.Problems, o.ShardWarnings) {
				format += "\nwarning: %s"
				warnings = append(warnings, problem)
			}
			return report(cmd, "check", "", format, warnings...)
		},
	}
	f := cmd.Flags()
	f.IntVar(&c.Voters, "voters", 0, "the least `number` of voters in each shard")
	f.IntVar(&c.Shards, "shards", 0, "the `number` of shards (default: any)")
	f.DurationVar(&c.Patience, "patience", 0, "how long to wait for the cluster to become healthy")
	return cmd
}
