package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const shardHelp = "\n\nSHARD is the beginning of a shard's id, or the client address of one of its nodes."

func shardCommands(a *clusterclient.Admin) []*cobra.Command {
	o := &shardadmin.Operation{Admin: a, Plan: shardadmin.Plan{Shards: []string{}, Moves: []shardadmin.Move{}}}
	return []*cobra.Command{
		listShardsCommand(a), addShardCommand(o), rebalanceCommand(o), moveCommand(o), removeShardCommand(o), cancelCommand(o),
		copyCommand(o), fenceCommand(o), unfenceCommand(o), unshardCommand(o), retireCommand(o),
	}
}

// changeShards adds the common flags and output to cmd. run returns a sentence that describes the result.
func changeShards(o *shardadmin.Operation, cmd *cobra.Command, run func(ctx context.Context, args []string) (string, error)) *cobra.Command {
	f := cmd.Flags()
	f.BoolVar(&o.Yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&o.DryRun, "dry-run", false, "show the plan and change nothing")
	f.DurationVar(&o.Patience, "patience", 5*time.Minute, "how long to wait for a shard that is unavailable or makes no progress")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.UI = newUI(cmd)
		o.UI.Progress = terminal.NewProgress(o.UI.Out)
		result, err := run(cmd.Context(), args)
		if errors.Is(err, shardadmin.ErrDryRun) {
			result = "This was a dry run. Nothing was changed."
		} else if err != nil {
			return fmt.Errorf("%s: %w", cmd.Name(), err)
		}
		return show(cmd, struct {
			outcome
			DryRun bool `json:"dry_run"`
			shardadmin.Plan
		}{outcome{Operation: cmd.Name(), Result: result}, o.DryRun, o.Plan}, func(w io.Writer) error { return terminal.PrintText(w, "%s\n", result) })
	}
	return cmd
}

func listShardsCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:   "shards",
		Short: "Show the shards, their slots and running migrations",
		Long: `Show each shard's slots, keys, memory and nodes, and the progress of migrations.

Problems are listed below the tables: shards that are unavailable or fenced, slots that have no owner or have
lost their keys, and shards whose leaders differ in time, users, functions or important settings. The exit status
is 0 whenever the node at --addr answers.`,
		Example: "  redoubt cluster shards\n  redoubt cluster shards --output json | jq -r '.problems[]'",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := shardadmin.List(cmd.Context(), a)
			if err != nil {
				return fmt.Errorf("shards: %w", err)
			}
			return show(cmd, l, l.Print)
		},
	}
}

const newPasswordEnv = "REDOUBT_NEW_PASSWORD"

func addShardCommand(o *shardadmin.Operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-shard NEW...",
		Short: "Add empty clusters as new shards",
		Long: `Add empty clusters as shards of the cluster at --addr. NEW is the client address of any node of such a
cluster, which needs the same masterauth or certificate authority, and the same number of databases. It first gets
this cluster's kept settings, functions, password and users, and loses any further users.
It owns no slots until you run "redoubt cluster rebalance".

From the second shard on, applications need the proxy or a Redis Cluster client, and the keys of a command must
be in one slot. The plan lists the clients that will break. --yes goes on all the same, unless --protect-clients
is given. If the addition of the second shard fails, these rules end by themselves.

The command waits for clusters that are still starting and skips those that are already shards, so a deployment
can run it every time. It also reconnects a shard whose addresses have all changed.`,
		Example: "  redoubt cluster add-shard 10.0.1.1 10.0.2.1 --addr 10.0.0.1",
		Args:    someArgs,
		// This replaces the parent's check of the flags, which fails if no address of a list answers yet.
		PersistentPreRunE: applyConnectionDefaults,
	}
	cmd.Flags().BoolVar(&o.ProtectClients, "protect-clients", false, "refuse if the plan lists anything that will break")
	cmd.Flags().BoolVar(&o.RiskSeriesRules, "risk-series-rules", false, "go on although this user cannot look for rules of time series that cross slots")
	password := cmd.Flags().String("new-password", "", "`password` of NEW's default user, if NEW does not accept your login yet (default: the environment variable "+newPasswordEnv+", or the file in "+newPasswordEnv+clusterclient.FileSuffix+")")
	return changeShards(o, cmd, func(ctx context.Context, args []string) (string, error) {
		if err := o.AwaitStart(ctx, func() error { return checkConnection(o.Admin) }); err != nil {
			return "", err
		}
		other, err := clusterclient.Password(*password, newPasswordEnv)
		if err != nil {
			return "", err
		}
		return o.Add(ctx, args, cmp.Or(other, o.Options.Password))
	})
}

const migrationHelp = `

Clients keep reading and writing while slots move. The plan is refused if it would take a shard above its
maxmemory, unless that shard can evict enough keys and you give --lose-evicted-keys. It is also refused if a target
lacks users or functions of its source. The command fails if the far site of a target does not receive the slots.
It runs as migrations of about 256 MiB, one at a time, and a failover repeats only the current one.
After Ctrl-C the cluster completes that migration by itself, and running the command again continues.`

// moveSlots is changeShards for the commands that move slots.
func moveSlots(o *shardadmin.Operation, cmd *cobra.Command, run func(ctx context.Context, args []string) (string, error)) *cobra.Command {
	cmd.Flags().BoolVar(&o.IgnoreDifferences, "ignore-differences", false, "go on even if a target lacks users or functions of its source")
	cmd.Flags().BoolVar(&o.LoseEvictedKeys, "lose-evicted-keys", false, "go on even if a target must evict keys to make room")
	return changeShards(o, cmd, run)
}

func copyCommand(o *shardadmin.Operation) *cobra.Command {
	return changeShards(o, &cobra.Command{
		Use:   "copy-users-and-functions SHARD",
		Short: "Give all shards the users and functions of one",
		Long: `Copy the users and function libraries of a shard to all others, and replace those of the same names. Nothing
is deleted: remove a user with "redoubt cluster acl deluser", and a library on every shard.` + shardHelp,
		Example: "  redoubt cluster copy-users-and-functions 3fa2",
		Args:    oneArg,
	}, func(ctx context.Context, args []string) (string, error) { return o.CopyUsersAndFunctions(ctx, args[0]) })
}

func rebalanceCommand(o *shardadmin.Operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread the slots evenly over all shards",
		Long: `Spread the slots evenly over all shards, moving as few as possible. With --by memory the shards get the
same amount of data instead, to within 2% if the sizes of the slots allow it.` + migrationHelp,
		Example: "  redoubt cluster rebalance --dry-run\n  redoubt cluster rebalance --by memory --yes",
		Args:    noArgs,
	}
	by := cmd.Flags().String("by", shardadmin.BySlots, "the `measure` to even out: slots or memory")
	return moveSlots(o, cmd, func(ctx context.Context, _ []string) (string, error) { return o.Rebalance(ctx, *by) })
}

func moveCommand(o *shardadmin.Operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "move-slots RANGES --to SHARD",
		Short:   "Move chosen slots to a shard",
		Long:    `Move slots to a shard from whichever shards own them. CLUSTER KEYSLOT returns the slot of a key.` + migrationHelp + shardHelp,
		Example: "  redoubt cluster move-slots 0-999,5000 --to 3fa2\n  redoubt cluster move-slots 866 --to 10.0.1.1:6379",
		Args:    someArgs,
	}
	to := cmd.Flags().String("to", "", "the `shard` that gets the slots")
	_ = cmd.MarkFlagRequired("to") // This fails only for an undefined flag.
	return moveSlots(o, cmd, func(ctx context.Context, args []string) (string, error) {
		return o.MoveSlots(ctx, strings.Join(args, ","), *to)
	})
}

func cancelCommand(o *shardadmin.Operation) *cobra.Command {
	return changeShards(o, &cobra.Command{
		Use:   "cancel-migration [ID]",
		Short: "Cancel migrations of slots",
		Long: `Cancel the migration whose id begins with ID, or all that have not ended. Their slots stay with the source,
and the target deletes its partial copy. A command that waits for one of them, such as rebalance, stops.`,
		Example: "  redoubt cluster cancel-migration\n  redoubt cluster cancel-migration 9c41e07b --yes",
		Args:    optionalArg,
	}, func(ctx context.Context, args []string) (string, error) { return o.Cancel(ctx, cmp.Or(args...)) })
}

func removeShardCommand(o *shardadmin.Operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-shard SHARD",
		Short: "Move a shard's slots away and remove it",
		Long: `Move a shard's slots to the shards that have the fewest, and remove it from the cluster. Its nodes can then
be stopped. Empty their data directories before you use them again. The removal waits until the consumer
groups of the shard's change feeds have acknowledged all records.` + migrationHelp + `

If all nodes of the shard are lost for good, --lose-its-data removes it without its keys, and the shard at
--addr takes over the empty slots. If even one data directory is left, use "redoubt cluster recover" instead.` + shardHelp,
		Example: "  redoubt cluster remove-shard 3fa2\n  redoubt cluster remove-shard 10.0.1.1:6379 --lose-its-data",
		Args:    oneArg,
	}
	dead := cmd.Flags().Bool("lose-its-data", false, "remove a dead shard and lose all of its keys")
	cmd.Flags().BoolVar(&o.LoseFeedRecords, "lose-feed-records", false, "do not wait for the consumer groups of the shard's change feeds")
	return moveSlots(o, cmd, func(ctx context.Context, args []string) (string, error) { return o.Remove(ctx, args[0], *dead) })
}

func unshardCommand(o *shardadmin.Operation) *cobra.Command {
	return changeShards(o, &cobra.Command{
		Use:   "unshard",
		Short: "Make the only shard a plain cluster again",
		Long: `End the rules of shards after all other shards have been removed, so that commands may use any keys
together again. No key moves and no client is disconnected. Shards can be added again later.`,
		Example: "  redoubt cluster unshard --dry-run",
		Args:    noArgs,
	}, func(ctx context.Context, _ []string) (string, error) { return o.Unshard(ctx) })
}

func fenceCommand(o *shardadmin.Operation) *cobra.Command {
	return changeShards(o, &cobra.Command{
		Use:   "fence-shard SHARD",
		Short: "Make a shard take over slots that have no owner",
		Long: `Make a shard compare its slots with all other shards, as it does by itself after a recovery. It gives up
the slots that another shard owns, and takes over those without an owner. It serves no keys until all other
shards have answered, which normally takes about a second. This also clears an earlier notice of lost keys.` + shardHelp,
		Example: "  redoubt cluster fence-shard 3fa2",
		Args:    oneArg,
	}, func(ctx context.Context, args []string) (string, error) { return o.Fence(ctx, args[0]) })
}

func unfenceCommand(o *shardadmin.Operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unfence-shard SHARD --risk-two-owners",
		Short: "Let a recovered shard serve while another one is down",
		Long: `Let a fenced shard serve its slots without waiting for the shards that are down. This is safe only if no
slots moved between it and them in the part of its log that it has lost. Otherwise two shards own the same
slots until they meet, and this shard's writes to those slots are then discarded.

Prefer to bring the other shards back, or to remove those that are lost for good.` + shardHelp,
		Example: "  redoubt cluster unfence-shard 3fa2 --risk-two-owners",
		Args:    oneArg,
	}
	accepted := cmd.Flags().Bool("risk-two-owners", false, "accept that two shards may serve the same slots, which loses acknowledged writes")
	return changeShards(o, cmd, func(ctx context.Context, args []string) (string, error) { return o.Unfence(ctx, args[0], *accepted) })
}

func retireCommand(o *shardadmin.Operation) *cobra.Command {
	return moveSlots(o, &cobra.Command{
		Use:   "retire-shards DOMAIN...",
		Short: "Empty and remove the shards in some DNS domains",
		Long: `Run remove-shard for each shard whose nodes have host names in a DOMAIN, and unshard if one shard is left.
DOMAIN resolves to the nodes of one shard, as a headless Service does. This is for deployments that delete a
shard's volumes next: the command can be repeated, and succeeds only if those nodes hold no keys.` + migrationHelp,
		Example: "  redoubt cluster retire-shards db-shard3-nodes.default.svc.cluster.local --yes",
		Args:    someArgs,
	}, o.Retire)
}
