package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func correctTimeCommand(a *clusterclient.Admin) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   cluster.OpCorrectTime,
		Short: "Set log time to the nodes' clocks, and shift all deadlines",
		Long: `Keys expire by log time, which a wrong clock can put far ahead or leave far behind. This command sets log time
to the clocks of the voters, in each shard that is off by a minute or more. So set those clocks right first.

All deadlines move by the same amount, so each key and hash field keeps the time that it has left. A deadline that
was meant as a date moves too. The cluster pauses while it visits its keys.

Nothing changes unless you confirm in a terminal or pass --yes. The command is safe to interrupt and repeat.`,
		Example: "  redoubt cluster correct-time --addr 127.0.0.1:6379",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			result, err := correctTime(cmd, a, yes)
			if err != nil {
				return fmt.Errorf("%s: %w", cluster.OpCorrectTime, err)
			}
			return report(cmd, cluster.OpCorrectTime, "", "%s", result)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func correctTime(cmd *cobra.Command, a *clusterclient.Admin, yes bool) (result string, _ error) {
	wrong, err := clusteradmin.FindWrongTimes(cmd.Context(), a)
	if err != nil || len(wrong) == 0 {
		return "log time is within a minute of the nodes' clocks, so nothing was changed", err
	}
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	var changes []string
	for _, w := range wrong {
		changes = append(changes, w.String())
	}
	ui.Printf("To match the nodes' clocks, %s. All deadlines move with it.", strings.Join(changes, ", and "))
	if !yes && (!ui.Interactive() || !ui.Confirm("yes")) {
		return "", errors.New("nothing was changed; pass --yes to correct log time")
	}
	for _, w := range wrong {
		if err := w.Correct(cmd.Context()); err != nil {
			return "", err
		}
	}
	return "log time is corrected", nil
}
