// Command redoubt is the server and the tools that operate a cluster, in one binary. This package only assembles the
// subcommands, which are implemented in cmd/redoubt/internal.
package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/admin"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/backup"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cert"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cli"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/dev"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/inspect"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/server"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

func main() { os.Exit(execute(root())) }

// execute runs the command, prints its error if it fails, and returns the exit status.
func execute(cmd *cobra.Command) int {
	if err := cmd.Execute(); err != nil {
		cmd.PrintErrln("redoubt:", terminal.ErrorText(err)+client.FlagHint(err))
		return 1
	}
	return 0
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "redoubt",
		Short:         "Redis, but it never loses a write",
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
		Example: `  redoubt dev                                     # three nodes on this machine, to try it
  redoubt server                                  # one node
  redoubt cluster status --addr 10.0.0.1          # the leader, and the state of each node`,
		Args: cli.Subcommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cli.SetHelp(cmd)
	cmd.AddCommand(server.Command(version), admin.Command(), dev.Command(), inspect.Command(), importCommand(), backup.ExportCommand(), cert.Command(),
		backup.Command(), backup.RestoreCommand(), admin.TopCommand(), versionCommand(), server.ResetAdminCommand())
	for _, more := range taggedCommands {
		cmd.AddCommand(more())
	}
	return cmd
}

// taggedCommands holds the commands that are enabled by build tags.
var taggedCommands []func() *cobra.Command

func newUI(cmd *cobra.Command) *terminal.UI {
	return terminal.New(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
}
