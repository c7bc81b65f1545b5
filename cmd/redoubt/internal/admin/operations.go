package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
	"github.com/redoubtdb/redoubt/internal/tick"
)

// outcome is the JSON output of an operation.
type outcome struct {
	Operation string `json:"operation"`
	Node      string `json:"node,omitempty"`
	Result    string `json:"result"`
}

func report(a *client.Admin, op, node, format string, args ...any) error {
	if a.Output == terminal.OutputJSON {
		return terminal.PrintJSON(a.Out, outcome{op, node, fmt.Sprintf(format, args...)})
	}
	return terminal.PrintText(a.Out, format+"\n", args...)
}

// changeMember returns the RunE of a command that applies op to the member named by its argument. The done function
// recognizes the completed change, and result is the message to print then.
func changeMember(a *client.Admin, op, result string, done func(m cluster.MemberStatus, found bool) bool) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		id := args[0]
		happened := func(_, now *cluster.ClusterStatus) bool { return done(now.Member(id)) }
		if err := a.Perform(cmd.Context(), client.Operation{Name: op, Node: id, Happened: happened}); err != nil {
			return err
		}
		return report(a, op, id, result, id)
	}
}

func removeCommand(a *client.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID",
		Short: "Permanently remove a node from the cluster",
		Long: `Permanently remove a node from the cluster, whether or not it is running. A leader transfers leadership
first. The node's data is not touched; empty its data directory before it joins again. The command is refused
if the remaining reachable voters would not form a majority.`,
		Example: "  redoubt cluster remove n3 --addr 127.0.0.1:6379",
		Args:    cobra.ExactArgs(1),
		RunE: changeMember(a, cluster.OpRemove, "%s is no longer in the cluster",
			func(_ cluster.MemberStatus, found bool) bool { return !found }),
	}
}

func promoteCommand(a *client.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "promote ID",
		Short: "Make a node a voter",
		Long: `Make a demoted node a voter again. New nodes do not need this: they are promoted automatically. If the
node is still catching up, the command is refused and the node is promoted once it has caught up.`,
		Example: "  redoubt cluster promote n3",
		Args:    cobra.ExactArgs(1),
		RunE: changeMember(a, cluster.OpPromote, "%s is a voter",
			func(m cluster.MemberStatus, found bool) bool { return found && m.Voter && !m.Standby }),
	}
}

func demoteCommand(a *client.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "demote ID",
		Short: "Make a node a non-voter",
		Long: `Make a node a non-voter until it is promoted. It keeps all data and serves reads, but does not count
towards a majority. A leader transfers leadership first. The command is refused if the remaining reachable
voters would not form a majority.`,
		Example: "  redoubt cluster demote n3",
		Args:    cobra.ExactArgs(1),
		RunE: changeMember(a, cluster.OpDemote, "%s is a non-voter until it is promoted",
			func(m cluster.MemberStatus, found bool) bool { return found && !m.Voter }),
	}
}

func transferCommand(a *client.Admin) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "transfer-leader",
		Short: "Transfer leadership to another node",
		Long: `Transfer leadership to the voter named by --to, or to the most up-to-date reachable voter. Writes wait
during the transfer, usually for a few milliseconds. Clients of the old leader are disconnected.`,
		Example: "  redoubt cluster transfer-leader\n  redoubt cluster transfer-leader --to n2",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			moved := func(before, now *cluster.ClusterStatus) bool {
				return now.LeaderID == to || to == "" && now.LeaderID != before.LeaderID
			}
			if err := a.Perform(cmd.Context(), client.Operation{Name: cluster.OpTransfer, Node: to, Happened: moved}); err != nil {
				return err
			}
			now, err := a.AwaitStatus(cmd.Context(), nil, client.LeaderTimeout, client.AnyStatus)
			if err != nil {
				return fmt.Errorf("leadership was transferred, but no new leader was found: %w", err)
			}
			return report(a, cluster.OpTransfer, now.LeaderID, "%s leads", now.LeaderID)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "`ID` of the new leader (default: the cluster chooses)")
	return cmd
}

// drainCommand returns the drain or undrain command.
func drainCommand(a *client.Admin, op string) *cobra.Command {
	on := op == cluster.OpDrain
	cmd := &cobra.Command{
		Use:   op + " [ID]",
		Short: "Keep a node from leading, before maintenance",
		Long: `Prepare a node for maintenance. It gives up leadership and does not lead again until it is undrained.
It still votes and serves as a follower. The default is the node at --addr.`,
		Example: "  redoubt cluster drain n1\n  redoubt cluster drain --addr 10.0.0.1:6379",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := targetNode(cmd.Context(), a, args)
			if err != nil {
				return fmt.Errorf("%s: %w", op, err)
			}
			if err := a.Perform(cmd.Context(), drainOperation(op, id)); err != nil {
				return err
			}
			if on {
				return report(a, op, id, "%s is drained: it will not lead until it is undrained", id)
			}
			return report(a, op, id, "%s may lead again", id)
		},
	}
	if !on {
		cmd.Short = "Let a drained node lead again"
		cmd.Long = "Allow a drained node to lead again. This does not move leadership. The default is the node at --addr."
		cmd.Example = "  redoubt cluster undrain n1"
	}
	return cmd
}

// drainOperation drains or undrains a node. A drain is complete only once the node has stopped leading.
func drainOperation(op, id string) client.Operation {
	drain := op == cluster.OpDrain
	return client.Operation{Name: op, Node: id, Happened: func(_, now *cluster.ClusterStatus) bool {
		m, found := now.Member(id)
		return found && m.Drained == drain && (!drain || now.LeaderID != id)
	}}
}

// targetNode returns the node id given as an argument, or else that of the node at --addr.
func targetNode(ctx context.Context, a *client.Admin, args []string) (string, error) {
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

func snapshotCommand(a *client.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "snapshot",
		Short: "Take a snapshot of a node's state now",
		Long: `Take a snapshot on the node at --addr and wait until it is on disk, for example before maintenance.
Nodes also take snapshots automatically to keep their logs short.`,
		Example: "  redoubt cluster snapshot --addr 127.0.0.1:6380",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := a.Do(cmd.Context(), a.Addr, "BGSAVE"); err != nil {
				return fmt.Errorf("snapshot: %w", err)
			}
			if err := awaitSave(cmd.Context(), a); err != nil {
				return fmt.Errorf("snapshot: %w", err)
			}
			return report(a, "snapshot", "", "the node at %s has taken a snapshot", a.Addr)
		},
	}
}

// snapshotTimeout is how long a snapshot may take before the command stops waiting for it.
const snapshotTimeout = 10 * time.Minute

// awaitSave waits for the node's running snapshot to finish.
func awaitSave(ctx context.Context, a *client.Admin) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	for {
		info, err := a.Info(ctx, a.Addr, "persistence")
		if err != nil {
			return err
		}
		if info["rdb_bgsave_in_progress"] != "1" {
			if info["rdb_last_bgsave_status"] == "err" {
				return errors.New("the node could not write it; see its log")
			}
			return nil
		}
		if !tick.Sleep(ctx, client.PollInterval) {
			return fmt.Errorf("still running: %w", ctx.Err())
		}
	}
}

func joinCommand(a *client.Admin) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Add a running node to a cluster",
		Long: `Add the node at --addr, which must be running and not in a cluster, to the cluster of the node at --to.
It is a non-voter until it has caught up. If --to requires a password, the joining node tries its own
requirepass, then its masteruser and masterauth.`,
		Example: "  redoubt cluster join --addr 10.0.0.4:6379 --to 10.0.0.1:6379",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			to, err := client.WithPort(to)
			if err != nil {
				return fmt.Errorf("--to takes host or host:port: %w", err)
			}
			id, err := join(cmd.Context(), a, to)
			if err != nil {
				return fmt.Errorf("join: %w", err)
			}
			text := "%s has joined the cluster; it votes once it has caught up"
			if st, err := a.Status(cmd.Context(), to); err == nil && len(st.Members) == 2 {
				text += "\nwarning: " + cluster.TwoVotersWarning
			}
			return report(a, cluster.OpJoin, id, text, id)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "client `address` of any member, as host or host:port")
	_ = cmd.MarkFlagRequired("to") // This fails only for an undefined flag.
	return cmd
}

// join asks the node at --addr to join a cluster and returns its id. It refuses a node that is already a member, for
// which REPLICAOF has a different meaning.
func join(ctx context.Context, a *client.Admin, to string) (string, error) {
	host, port, err := net.SplitHostPort(to)
	if err != nil {
		return "", err
	}
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return "", err
	}
	switch len(st.Members) {
	case 0:
	case 1:
		return "", fmt.Errorf("the node at %s (%s) is in a cluster already, as its only node; if nothing was written to it, restart it with --join %s",
			a.Addr, st.NodeID, to)
	default:
		return "", fmt.Errorf("the node at %s (%s) is in a cluster already", a.Addr, st.NodeID)
	}
	_, err = a.Do(ctx, a.Addr, "REPLICAOF", host, port)
	if _, refused := errors.AsType[*client.Refusal](err); err == nil || refused {
		return st.NodeID, err
	}
	// The reply was lost, so ask the cluster whether the node has joined.
	member := *a
	member.Addr = to
	_, viewErr := member.AwaitStatus(ctx, &cluster.ClusterStatus{}, client.ConfirmTimeout, func(now *cluster.ClusterStatus) bool {
		_, in := now.Member(st.NodeID)
		return in
	})
	if viewErr != nil {
		return "", err
	}
	return st.NodeID, nil
}
