package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusterconfig"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func configCommand(a *clusterclient.Admin) *cobra.Command {
	cmd := withSubcommands(&cobra.Command{
		Use:   "config",
		Short: "Show how the nodes' settings differ, or change them on all",
		Long: `Show the settings on which the running nodes of all shards differ, apart from their names and addresses.
Secrets are compared, but not shown. Also show where the values in the cluster's log came from, except for
defaults that nobody has chosen. The exit status is 1 if a node could not be asked.`,
		Example: `  redoubt cluster config
  redoubt cluster config get 'maxmemory*'
  redoubt cluster config set maxclients 20000 --rewrite`,
	}, configGetCommand(a), configSetCommand(a))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r, err := clusterconfig.Differences(cmd.Context(), a)
		if err != nil {
			return err
		}
		return showSettings(cmd, r)
	}
	return cmd
}

func configGetCommand(a *clusterclient.Admin) *cobra.Command {
	return &cobra.Command{
		Use:     "get PATTERN...",
		Short:   "Show some settings of all nodes",
		Long:    "Show the settings that match a pattern, as in CONFIG GET, with the nodes that have each value. Secrets are hidden.",
		Example: "  redoubt cluster config get 'maxmemory*' archive-url",
		Args:    someArgs,
		RunE: func(cmd *cobra.Command, patterns []string) error {
			r, err := clusterconfig.Get(cmd.Context(), a, patterns)
			if err != nil {
				return err
			}
			return showSettings(cmd, r)
		},
	}
}

func showSettings(cmd *cobra.Command, r *clusterconfig.Report) error {
	err := show(cmd, r, func(io.Writer) error {
		ui := newUI(cmd)
		for _, s := range r.Settings {
			ui.Printf("%s", s.String())
		}
		if len(r.Settings) == 0 && len(r.Nodes) > 0 {
			ui.Printf("the settings are the same on %s", strings.Join(r.Nodes, ", "))
		}
		if len(r.Kept) > 0 {
			ui.Printf("kept in the log:")
		}
		for _, k := range r.Kept {
			ui.Printf("  %s", k.String())
		}
		if len(r.Unagreed) > 0 {
			ui.Printf(`not kept until all nodes agree, or "redoubt cluster config set" chooses a value: %s`, strings.Join(r.Unagreed, ", "))
		}
		for _, text := range r.Waiting {
			ui.Printf("%s", completeAdvice(cmd, text))
		}
		return nil
	})
	for _, failure := range r.Failures {
		err = errors.Join(err, errors.New("not compared: "+failure))
	}
	return err
}

// warnOfRehearsal names the applications that will fail if the pairs turn cluster-enforce-slots on. It must run before
// the change, which closes their connections.
func warnOfRehearsal(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, pairs []string) {
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.EqualFold(pair[0], "cluster-enforce-slots") || !strings.EqualFold(pair[1], "yes") {
			continue
		}
		broken, err := shardadmin.BrokenByRehearsal(ctx, a)
		if err != nil {
			ui.Printf("Warning: cannot tell which applications will fail in the rehearsal: %v.", err)
		}
		if len(broken) > 0 {
			ui.Printf("WHAT WILL BREAK in the rehearsal, apart from calls with keys in several slots:\n  - %s", strings.Join(broken, "\n  - "))
		}
	}
}

func configSetCommand(a *clusterclient.Admin) *cobra.Command {
	var c clusterconfig.Change
	cmd := &cobra.Command{
		Use:   "set NAME VALUE [NAME VALUE]...",
		Short: "Change settings on all nodes, one at a time",
		Long: `Run CONFIG SET on one node after another, with the leader last, and check the cluster after each. The command
stops at the first node that refuses, or after which the cluster is not healthy. All nodes then get their former values.
The same happens if a lower maxmemory or stricter settings for eviction leave no room for writes.
If the command is killed, run it again. A maxmemory above a node's memory is refused. So is a doubtful word in
maxmemory-evict-keys, and --dry-run shows which of the present keys a new rule covers.

Settings that the cluster keeps in its log change once for each shard, and last. For all others a node starts
with what its file says. So put the values there too, or use --rewrite.
A new requirepass needs a login at only one node of each shard, and is not undone. A node with replicaof keeps a password
of its own.
A setting that is read only at the start is refused: change it in the files, and run "redoubt cluster roll".`,
		Example: `  redoubt cluster config set maxclients 20000 --rewrite
  redoubt cluster config set -- slowlog-log-slower-than -1`,
		Args: someArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args)%2 != 0 {
				return fmt.Errorf("each name takes one value, so quote one of several words; %s", howToCall(cmd))
			}
			ctx, stop := terminal.Interruptible(cmd.Context())
			defer stop()
			c.UI, c.Pairs = newUI(cmd), args
			warnOfRehearsal(ctx, a, c.UI, args)
			if err := c.Run(ctx, a); err != nil {
				return err
			}
			if c.DryRun {
				result := append([]string{"this was a dry run: the checks have passed, and nothing was changed"}, c.Caveats...)
				return report(cmd, "config", "", "%s", strings.Join(result, "; "))
			}
			if c.Rewrite {
				return report(cmd, "config", "", "all nodes have the new values, also in their files")
			}
			if c.Kept {
				return report(cmd, "config", "", "all nodes have the new values, and the cluster keeps them in its log")
			}
			return report(cmd, "config", "", "all nodes have the new values until they restart: put them into their files, or add --rewrite")
		},
	}
	f := cmd.Flags()
	f.BoolVar(&c.Rewrite, "rewrite", false, "run CONFIG REWRITE on each node, once all have the new values")
	f.BoolVar(&c.DryRun, "dry-run", false, "check health, values, permissions and memory, but change nothing; only a real run opens files and ports")
	f.BoolVar(&c.Force, "force", false, "do not check health or memory, and leave out the nodes that cannot be reached")
	f.DurationVar(&c.Patience, "patience", 10*time.Second, "how long the cluster may take to be healthy after each node")
	return cmd
}
