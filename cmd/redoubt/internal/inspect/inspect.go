package inspect

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/cli"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// inspector prints the contents of a data directory.
type inspector struct {
	output string
	out    io.Writer
}

// Command returns "redoubt inspect".
func Command() *cobra.Command {
	i := &inspector{}
	cmd := &cobra.Command{
		Use:   "inspect",
		Short: "Examine the data directory of a stopped node",
		Long: `Examine the data directory of a stopped node. Nothing is changed, and no node can start on the
directory meanwhile.

If a file is damaged, the readable part is printed, followed by the file and offset of the damage. The exit
status is then 1.`,
		Example: `  redoubt inspect stable /var/lib/redoubt
  redoubt inspect log /var/lib/redoubt --from 120000 --limit 50
  redoubt inspect snapshot /var/lib/redoubt --largest 20`,
		Args: cli.Subcommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			i.out = cmd.OutOrStdout()
			return terminal.CheckOutput(i.output)
		},
	}
	cmd.PersistentFlags().StringVar(&i.output, "output", terminal.OutputTable, "output `format`: table or json")
	cmd.AddCommand(logCommand(i), snapshotCommand(i), stableCommand(i))
	return cmd
}
