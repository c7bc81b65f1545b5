package admin

import (
	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cli"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/recovery"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/shards"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// Command returns "redoubt cluster".
func Command() *cobra.Command {
	a := &client.Admin{}
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage a running cluster",
		Long: `Inspect and manage a running cluster through any of its nodes. Changes are forwarded to the leader.
Each command prints one line once the change is committed, or prints the reason and exits with status 1. If
the connection breaks, as it does when a leader steps down, the command checks whether the change took effect
and retries if not.

In a cluster of several shards, commands that name a node apply to the shard of the node at --addr.

The password is a client password: requirepass, or that of the ACL user given by --user. To keep it out of the
process list, set ` + client.PasswordEnv + ` or ` + client.RedisPasswordEnv + ` instead.`,
		Example: `  redoubt cluster status
  redoubt cluster status --addr 10.0.0.1,10.0.0.2 --output json
  redoubt cluster transfer-leader --to n2
  redoubt cluster drain n1          # before maintenance of n1
  redoubt cluster undrain n1        # after it
  redoubt cluster remove n3         # n3 is gone for good
  redoubt cluster add-shard 10.0.1.1 && redoubt cluster rebalance`,
		Args: cli.Subcommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.Out = cmd.OutOrStdout()
			return a.Check()
		},
	}
	f := cmd.PersistentFlags()
	cli.ConnectionFlags(a, f)
	f.StringVar(&a.Output, "output", terminal.OutputTable, "output `format`: table or json")
	cmd.AddCommand(
		statusCommand(a), joinCommand(a), removeCommand(a), promoteCommand(a), demoteCommand(a),
		transferCommand(a), rollCommand(a), drainCommand(a, cluster.OpDrain), drainCommand(a, cluster.OpUndrain), snapshotCommand(a), recovery.Command(a),
	)
	cmd.AddCommand(shards.Commands(a)...)
	return cmd
}
