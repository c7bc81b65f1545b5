package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func abandonCommand(a *clusterclient.Admin) *cobra.Command {
	var yes bool
	var successorAddr string
	cmd := &cobra.Command{
		Use:   clusterclient.OpAbandon + " CLUSTER_ID",
		Short: "Give up a cluster, to begin anew or to join a recovered one",
		Long: `Give up the cluster with this id. No data are deleted, and nothing changes unless you confirm in a terminal
or pass --yes.

If the node at --addr is empty, it stops waiting for that cluster, and begins a new one if its settings say so.
"redoubt cluster status" names the cluster that it waits for.

If the node is a member of that cluster, --for must name a node of a cluster that was recovered from it. All
members that answer then stop, even if they have a leader. Start them with --rejoin --join and that address.
Writes that only they have leave service, and stay in their former data.`,
		Example: `  redoubt cluster abandon 8b71156a46303fa1c5a30c0c291bf935 --addr 10.0.0.1
  redoubt cluster abandon 8b71156a46303fa1c5a30c0c291bf935 --addr 10.0.0.1 --for 10.1.0.1:6379`,
		Args: oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := clusteradmin.PlanAbandonment(cmd.Context(), a, args[0], successorAddr)
			if err == nil && !yes {
				err = confirmAbandonment(cmd, p)
			}
			if err == nil {
				err = p.Run(cmd.Context())
			}
			if err != nil {
				return fmt.Errorf("%s: %w", clusterclient.OpAbandon, err)
			}
			return reportAbandonment(cmd, p, successorAddr)
		},
	}
	cmd.Flags().StringVar(&successorAddr, "for", "", "client `address` host:port of a node of the recovered cluster")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func confirmAbandonment(cmd *cobra.Command, p *clusteradmin.Abandonment) error {
	ui := newUI(cmd)
	if wantsJSON(cmd) {
		ui = terminal.Discard()
	}
	if p.Successor == "" {
		ui.Printf("%s may then begin an EMPTY cluster. If cluster %s still runs or comes back, there will be two.",
			abandoningNodes(p), p.ClusterID)
	} else {
		ui.Printf("%s will stop for cluster %s. WRITES THAT ONLY THEY HAVE WILL NO LONGER BE SERVED.",
			abandoningNodes(p), p.Successor)
	}
	if !ui.Interactive() || !ui.Confirm(clusterclient.OpAbandon) {
		return errors.New("nothing was changed; pass --yes to give the cluster up")
	}
	return nil
}

func reportAbandonment(cmd *cobra.Command, p *clusteradmin.Abandonment, successorAddr string) error {
	if p.Successor == "" {
		return report(cmd, clusterclient.OpAbandon, p.Nodes[0].ID, "%s no longer waits for cluster %s", p.Nodes[0].ID, p.ClusterID)
	}
	format := "stopped %s; start each with --rejoin --join %s"
	args := []any{abandoningNodes(p), successorAddr}
	if len(p.Silent) > 0 {
		format += "\nwarning: no answer from %s; repeat this command at any that runs in the abandoned cluster later"
		args = append(args, strings.Join(p.Silent, ", "))
	}
	return report(cmd, clusterclient.OpAbandon, "", format, args...)
}

func abandoningNodes(p *clusteradmin.Abandonment) string {
	var ids []string
	for _, n := range p.Nodes {
		ids = append(ids, n.ID)
	}
	return strings.Join(ids, ", ")
}
