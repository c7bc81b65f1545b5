package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func retryEntryCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   cluster.OpRetryEntry,
		Short: "Let parked nodes try their log entry again",
		Long: `A node that has died more than once while applying one log entry parks: it applies no more, and names the
entry in "redoubt cluster status". This command makes all parked nodes try again, for example after you have
given them more memory. Nothing is lost. A node that dies again parks again.`,
		Example: "  redoubt cluster retry-entry --addr 127.0.0.1:6379",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := a.Do(cmd.Context(), a.Addr, "REDOUBT", "ADMIN", cluster.OpRetryEntry); err != nil {
				return fmt.Errorf("%s: %w", cluster.OpRetryEntry, err)
			}
			return report(cmd, cluster.OpRetryEntry, "", "the parked nodes try again")
		},
	}
}

func voidEntryCommand(a *clusterclient.Admin) *cobra.Command {
	var retire []string
	var yes bool
	cmd := &cobra.Command{
		Use:   cluster.OpVoidEntry + " INDEX",
		Short: "Make all nodes skip a log entry that kills them",
		Long: `Make the log entry that all nodes are parked at void: no node applies it, now or later. "redoubt cluster
status" shows its index. The entry's writes were never acknowledged; all others are kept.

Every member, voting or not, must prove that no client saw the entry. The command is refused if any node has
finished it. A member that is lost or has no proof can be named in --retire-and-risk-writes, which removes it
from the cluster. If that node did acknowledge the entry, those writes are lost.

Nothing changes unless you confirm in a terminal or pass --yes. The command is safe to interrupt and repeat.`,
		Example: "  redoubt cluster void-entry 8412\n  redoubt cluster void-entry 8412 --retire-and-risk-writes n3 --yes",
		Args:    oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			index, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return fmt.Errorf("%s takes the index of a log entry, not %q", cluster.OpVoidEntry, args[0])
			}
			if !yes {
				err = confirmVoid(cmd, a, index, retire)
			}
			if err == nil {
				err = clusteradmin.VoidEntry(cmd.Context(), a, index, retire)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", cluster.OpVoidEntry, err)
			}
			return report(cmd, cluster.OpVoidEntry, "", "entry %d is void; the nodes go on with the next one", index)
		},
	}
	cmd.Flags().StringSliceVar(&retire, "retire-and-risk-writes", nil, "`ids` of members to remove if they give no proof")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func confirmVoid(cmd *cobra.Command, a *clusterclient.Admin, index uint64, retire []string) error {
	st, err := a.Status(cmd.Context(), a.Addr)
	if err != nil {
		return err
	}
	e := clusteradmin.ParkedAt(st, index)
	if e == nil {
		return fmt.Errorf("no node is parked at entry %d", index)
	}
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	ui.Printf("No node will apply %s.", e)
	for _, id := range retire {
		ui.Printf("Without proof, %s is removed from the cluster. If it acknowledged this entry, those writes are lost.", id)
	}
	if !ui.Interactive() || !ui.Confirm(strconv.FormatUint(index, 10)) {
		return fmt.Errorf("nothing was changed; pass --yes to make entry %d void", index)
	}
	return nil
}
