package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func discardCommand(a *clusterclient.Admin) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   clusterclient.OpDiscard + " ID [PATH...]",
		Short: "Delete the former data that a node keeps",
		Long: `A node that has started over keeps its former data unless it can prove that the cluster holds every write in
them. "redoubt cluster status" names such folders. They may have the only copy of acknowledged writes, which
"redoubt archive search PATH" lists and "redoubt restore --archive PATH --keys" brings back.

This command deletes the folders of one node, or only those at the given paths. Nothing changes unless you
confirm in a terminal or pass --yes.`,
		Example: "  redoubt cluster discard n1 --addr 127.0.0.1:6379",
		Args:    someArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := clusteradmin.PlanDiscard(cmd.Context(), a, args[0], args[1:])
			if err == nil && !yes {
				err = confirmDiscard(cmd, d)
			}
			if err == nil {
				err = d.Run(cmd.Context())
			}
			if err != nil {
				return fmt.Errorf("%s: %w", clusterclient.OpDiscard, err)
			}
			return report(cmd, clusterclient.OpDiscard, d.Node, "%s has deleted %s", d.Node, terminal.Count(len(d.Folders), "folder"))
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func confirmDiscard(cmd *cobra.Command, d *clusteradmin.Discard) error {
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	for _, k := range d.Folders {
		ui.Printf("%s (%s) is kept because %s.", terminal.Sanitize(k.Path), terminal.FormatBytes(k.Bytes), terminal.Sanitize(k.Why))
	}
	if !ui.Interactive() || !ui.Confirm(d.Node) {
		return errors.New("nothing was changed; pass --yes to delete them")
	}
	return nil
}
