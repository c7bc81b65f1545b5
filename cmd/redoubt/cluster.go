package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func clusterCommand() *cobra.Command {
	a := new(clusterclient.Admin)
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage a running cluster",
		Long: `Inspect and manage a running cluster through any of its nodes. Changes are forwarded to the leader.
Each command prints one line once the change is committed, or prints the reason and exits with status 1. If
the connection breaks, as it does when a leader steps down, the command checks whether the change took effect
and retries if not.

In a cluster of several shards, commands that name a node apply to the shard of the node at --addr.

Connection flags that you leave out come from the node's file that --config names, or else from the environment:
` + urlEnv + ` (such as rediss://10.0.0.1,10.0.0.2), ` + userEnv + `, ` + cacertEnv + `, ` + certEnv + ` and ` + keyEnv + `.

The password is a client password: requirepass, or that of the ACL user given by --user. To keep it out of the
process list, set ` + clusterclient.PasswordEnv + ` or ` + redisPasswordEnv + ` instead, or name a file in ` +
			passwordFileEnv + `. The file's final line break is
dropped. For a file of a node's config-dir, keep it with ` + clusterclient.PasswordEnv + clusterclient.KeepNewlineSuffix + `=yes.`,
		Example: `  redoubt cluster status
  redoubt cluster status --addr 10.0.0.1,10.0.0.2 --output json
  redoubt cluster transfer-leader --to n2
  redoubt cluster drain n1
  redoubt cluster undrain n1
  redoubt cluster remove n3
  redoubt cluster add-shard 10.0.1.1 && redoubt cluster rebalance`,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := applyConnectionDefaults(cmd, args); err != nil {
				return err
			}
			return awaitConnection(cmd, a)
		},
	}
	connectionFlags(a, cmd.PersistentFlags())
	outputFlag(cmd)
	cmd.AddCommand(shardCommands(a)...)
	cmd.AddCommand(checkCommand(a), switchZoneCommand(a), retryEntryCommand(a), voidEntryCommand(a), discardCommand(a),
		abandonCommand(a), correctTimeCommand(a), configCommand(a), aclCommand(a))
	return withSubcommands(cmd, statusCommand(a), joinCommand(a), removeCommand(a), promoteCommand(a), demoteCommand(a),
		transferCommand(a), rollCommand(a), drainCommand(a), undrainCommand(a), snapshotCommand(a), recoverCommand(a))
}

// outcome is the JSON output of an operation.
type outcome struct {
	Operation string `json:"operation"`
	Node      string `json:"node,omitempty"`
	Result    string `json:"result"`
}

func report(cmd *cobra.Command, op, node, format string, args ...any) error {
	return show(cmd, outcome{op, node, fmt.Sprintf(format, args...)}, func(w io.Writer) error {
		return terminal.PrintText(w, format+"\n", args...)
	})
}

// changeMember returns the RunE of a command that applies op to a member and prints result.
func changeMember(a *clusterclient.Admin, op, result string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		id, err := targetNode(cmd.Context(), a, args)
		if err != nil {
			return fmt.Errorf("%s: %w", op, err)
		}
		warnings, err := clusteradmin.Change(cmd.Context(), a, op, id)
		if err != nil {
			return err
		}
		format, values := result, []any{id}
		for _, text := range warnings {
			format += "\nwarning: %s"
			values = append(values, text)
		}
		return report(cmd, op, id, format, values...)
	}
}

func removeCommand(a *clusterclient.Admin) *cobra.Command {
	dryRun := false
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Permanently remove a node from the cluster",
		Long: `Permanently remove a node from the cluster, whether or not it is running. A leader transfers leadership
first. The node's data is not touched; empty its data directory before it joins again, and give it join and no
bootstrap or bootstrap-expect. The command is refused if the remaining reachable voters would not form a majority.
It warns if the cluster then tolerates no failure, and if a proxy's --nodes or a member's join then names no
other member.

A node with cluster-size joins again by itself unless it is stopped. So does one that is restarted with
bootstrap-expect while the cluster has fewer members than that. A node that has stored nothing yet counts as
empty: it joins again only if it has bootstrap-expect, or is restarted with join.`,
		Example: "  redoubt cluster remove n3 --dry-run\n  redoubt cluster remove n3 --addr 127.0.0.1:6379",
		Args:    oneArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !dryRun {
				return changeMember(a, cluster.OpRemove, "%s is no longer in the cluster")(cmd, args)
			}
			plan, err := clusteradmin.PlanRemoval(cmd.Context(), a, args[0])
			if err != nil {
				return fmt.Errorf("remove would be refused: %w", err)
			}
			return show(cmd, plan, func(w io.Writer) error { return printRemoval(w, plan) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would remain, or why the removal would be refused, but change nothing")
	return cmd
}

func printRemoval(w io.Writer, p *clusteradmin.Removal) error {
	format := "%s would be removed"
	if p.Leads {
		format += ", after it has transferred leadership"
	}
	format += "\n%s would remain, with %d reachable; writes would need %d, so the cluster could lose %d more"
	values := []any{p.Node, terminal.Count(p.Voters, "voter"), p.Reachable, p.Quorum, p.CanLose}
	for _, text := range p.Warnings {
		format += "\nwarning: %s"
		values = append(values, text)
	}
	return terminal.PrintText(w, format+"\ndry run: nothing was changed\n", values...)
}

func promoteCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "promote ID",
		Short: "Make a node a voter",
		Long: `Make a demoted node a voter again. New nodes do not need this: they are promoted automatically. If the
node is still catching up, the command is refused and the node is promoted once it has caught up.`,
		Example: "  redoubt cluster promote n3",
		Args:    oneArg,
		RunE:    changeMember(a, cluster.OpPromote, "%s is a voter"),
	}
}

func demoteCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "demote ID",
		Short: "Make a node a non-voter",
		Long: `Make a node a non-voter until it is promoted. It keeps all data and serves reads, but does not count
towards a majority. A leader transfers leadership first. The command is refused if the remaining reachable
voters would not form a majority. It warns if the cluster then tolerates no failure.`,
		Example: "  redoubt cluster demote n3",
		Args:    oneArg,
		RunE:    changeMember(a, cluster.OpDemote, "%s is a non-voter until it is promoted"),
	}
}

func transferCommand(a *clusterclient.Admin) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "transfer-leader [ID]",
		Short: "Transfer leadership to another node",
		Long: `Transfer leadership to the voter named by ID or --to, or to the most up-to-date reachable voter. Writes wait
during the transfer, usually for some tens of milliseconds. Clients of the old leader are disconnected.`,
		Example: "  redoubt cluster transfer-leader\n  redoubt cluster transfer-leader --to n2",
		Args:    argAsFlag("to"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			leader, err := clusteradmin.Transfer(cmd.Context(), a, to)
			if err != nil {
				return err
			}
			return report(cmd, cluster.OpTransfer, leader, "%s leads", leader)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "`ID` of the new leader (default: the cluster chooses)")
	return cmd
}

func drainCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "drain [ID]",
		Short: "Move leadership away from a node, before maintenance",
		Long: `Prepare a node for maintenance. It gives up leadership, and no transfer chooses it until it is undrained.
It still votes and serves as a follower. It can also still win an election, and then hands over as soon as another
voter can take over. The default is the node at --addr. The command warns if another voter
is down, or if a stop of the node would stop writes. Its exit status is 0 all the same.`,
		Example: "  redoubt cluster drain n1\n  redoubt cluster drain --addr 10.0.0.1:6379",
		Args:    optionalArg,
		RunE:    changeMember(a, cluster.OpDrain, "%s is drained: it hands leadership over until it is undrained"),
	}
}

func undrainCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:     "undrain [ID]",
		Short:   "Let a drained node keep leadership again",
		Long:    "Allow a drained node to take and keep leadership again. This does not move leadership. The default is the node at --addr.",
		Example: "  redoubt cluster undrain n1",
		Args:    optionalArg,
		RunE:    changeMember(a, cluster.OpUndrain, "%s may lead again"),
	}
}

// targetNode returns the node id given as an argument, or else that of the node at --addr.
func targetNode(ctx context.Context, a *clusterclient.Admin, args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return "", err
	}
	if st.NodeID == "" {
		return "", errors.New("the node does not report its id; pass it as an argument")
	}
	return st.NodeID, nil
}

func snapshotCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "snapshot",
		Short: "Take a snapshot of a node's state now",
		Long: `Take a snapshot on the node at --addr and wait until it is on disk, for example before maintenance.
Nodes also take snapshots automatically to keep their logs short.`,
		Example: "  redoubt cluster snapshot --addr 127.0.0.1:6380",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := clusteradmin.Snapshot(cmd.Context(), a); err != nil {
				return fmt.Errorf("snapshot: %w", err)
			}
			return report(cmd, "snapshot", "", "the node at %s has taken a snapshot", a.Addr)
		},
	}
}

func joinCommand(a *clusterclient.Admin) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Add a running node to a cluster",
		Long: `Add the node at --addr, which must be running and empty, to the cluster of the node at --to.
It is a non-voter until it has caught up. The command waits through an election. It is safe to repeat: it
succeeds if the node is a member of that cluster already, and fails if it is a member of another.
A node waits for this command if it was started with node-id and raft-addr, but without bootstrap.

A fresh node that has begun a cluster of its own gives that up if it has never had a write, a snapshot or a second
member. It restarts for that, and so loses what CONFIG SET has changed unless its file has that too. If the join then
fails, the node stays empty, and serves no data until you repeat the command.

A member that has lost its data directory comes back in the same way. The command then waits for ten seconds,
in which the old member must stay silent, before the node takes its place.

If --to requires a password, the joining node proves its masterauth. Without one, it logs in with its own requirepass.
A login in the URL of --to is used only by this command, to look at the cluster.`,
		Example: "  redoubt cluster join --addr 10.0.0.4:6379 --to 10.0.0.1:6379\n" +
			"  redoubt cluster join --addr 10.0.0.4 --to 10.0.0.1,10.0.0.2,10.0.0.3",
		Args: noArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			// Without --addr, the variable names the joining node.
			url := strings.TrimSpace(os.Getenv(urlEnv))
			if url == "" || !cmd.Flags().Changed("addr") || cmd.Flags().Changed("to") {
				return nil
			}
			return cmd.Flags().Set("to", url)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			addrs, options, err := parseOtherAddrs(to, a.Options)
			if err != nil {
				return fmt.Errorf("--to %w", err)
			}
			join := clusteradmin.Join{Node: a, To: addrs, Options: options}
			joined, err := join.Run(cmd.Context())
			if err != nil {
				return fmt.Errorf("join: %w", err)
			}
			text := "%s has joined the cluster; it votes once it has caught up"
			if joined.Already {
				text = "%s is a member of the cluster already"
			}
			if joined.Members == 2 {
				text += "\nwarning: " + cluster.TwoVotersWarning
			}
			return report(cmd, cluster.OpJoin, joined.ID, text, joined.ID)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "client `address` of any member, as host, host:port, a URL or a comma-separated list; "+
		"with --addr, "+urlEnv+" can replace it")
	_ = cmd.MarkFlagRequired("to") // This fails only for an undefined flag.
	return cmd
}

func rollCommand(a *clusterclient.Admin) *cobra.Command {
	r := new(clusteradmin.Restart)
	cmd := &cobra.Command{
		Use:   "roll",
		Short: "Restart or upgrade all nodes, one at a time",
		Long: `Restart or upgrade all nodes one at a time while clients keep writing, followers first and the leader
last. Each node is drained, restarted, and undrained once it has caught up. Without --restart-command you are
asked to restart it yourself. The command stops at the first problem and explains how to resume.

First each node judges its own configuration. A malformed setting stops the command before any restart, and so
does one that the restart would change back. An unknown name or choice may be meant for a new version, so it only causes
a warning. So does a node that cannot answer, because it is too old or your user may not run CONFIG GET.

To upgrade, install the new binary on all machines first. In --restart-command, {id} is the node's id, {host}
its client host, and {resp} its client host and port. sh treats each as one word. A command that passes them
to another shell, as ssh does, must quote them again.

Several shards are restarted one after another. Node ids can repeat across shards, so the output and --skip
name nodes as SHARD/ID, and the command may also use {shard}, the shard's short id, and {port}, the client port.`,
		Example: "  redoubt cluster roll\n  redoubt cluster roll --restart-command 'ssh {host} sudo systemctl restart redoubt'",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.UI = newUI(cmd)
			if err := r.Run(cmd.Context(), a); err != nil {
				return err
			}
			return report(cmd, "roll", "", "all nodes were restarted: %s", strings.Join(r.Done, " "))
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.Command, "restart-command", "", "`command` that restarts a node, run locally by sh")
	f.DurationVar(&r.Patience, "patience", 10*time.Minute, "how long a node may take to come back and catch up")
	f.BoolVar(&r.AllowPause, "allow-pause", false, "proceed even if the cluster loses its majority, and refuses writes, while a node restarts")
	f.BoolVar(&r.IgnoreConfigErrors, "ignore-config-errors", false, "restart even a node that finds its own configuration invalid")
	f.BoolVar(&r.LoseUnsavedSettings, "lose-unsaved-settings", false, "restart even a node whose changes by CONFIG SET the restart will undo")
	f.StringSliceVar(&r.Done, "skip", nil, "`ids` of nodes to skip, such as those already restarted")
	f.StringVar(&r.OnlyShard, "shard", "", "restart only this `shard`, named by the beginning of its id or a node's address")
	return cmd
}
