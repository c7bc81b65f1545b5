package shards

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

const newPasswordEnv = "REDOUBT_NEW_PASSWORD"

const firstShardNotice = `
This cluster has had a single shard so far. With a second one, even before any slot moves:
  - Applications need a Redis Cluster client. Other clients reach only one shard's keys.
  - The keys of a command, transaction or script must be in one slot, and scripts must declare them.
    A hash tag keeps keys together: {user1}:cart and {user1}:orders.
  - KEYS, SCAN, DBSIZE, FLUSHALL and changes to users and functions apply to one shard at a time.
THERE IS NO ROLLBACK: these rules stay if the shards are removed again, and versions of Redoubt
without shards can no longer open the data.`

func addCommand(o *operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-shard NEW...",
		Short: "Add empty clusters as new shards",
		Long: `Add empty clusters as shards of the cluster at --addr. NEW is the client address of any node of such a
cluster, which needs the same masterauth or certificate authority, requirepass and number of databases. Users and
functions are copied to it first. It owns no slots until you run "redoubt cluster rebalance".

From the second shard on, applications need a Redis Cluster client, and the keys of a command must be in one
slot. This cannot be undone.

The command waits for clusters that are still starting and skips those that are already shards, so a deployment
can run it every time. It also reconnects a shard whose addresses have all changed.`,
		Example: "  redoubt cluster add-shard 10.0.1.1 10.0.2.1 --addr 10.0.0.1",
		Args:    cobra.MinimumNArgs(1),
		// This replaces the parent's check of the flags, which fails if no address of a list answers yet.
		PersistentPreRun: func(*cobra.Command, []string) { o.reached = true },
	}
	password := cmd.Flags().String("new-password", "", "`password` of NEW's default user, if NEW does not accept your login yet (default: the environment variable "+newPasswordEnv+")")
	return o.command(cmd, func(ctx context.Context, args []string) (string, error) {
		if err := o.await(ctx, o.Check); err != nil {
			return "", err
		}
		return o.add(ctx, args, cmp.Or(*password, os.Getenv(newPasswordEnv), o.Options.Password))
	})
}

// Grow adds the clusters at addrs as shards and spreads the slots evenly, without output or questions.
func Grow(ctx context.Context, a *client.Admin, addrs []string, patience time.Duration) error {
	o := &operation{Admin: a, yes: true, reached: true, patience: patience, progress: terminal.NewProgress(io.Discard)}
	_, err := o.add(ctx, addrs, "")
	if err == nil {
		_, err = o.rebalance(ctx, bySlots)
	}
	return err
}

func (o *operation) add(ctx context.Context, addrs []string, defaultPassword string) (string, error) {
	var want *profile
	st, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		own, err := ledShard(st, st.Self)
		if err == nil {
			want, err = readProfile(ctx, o.ForShard(own))
		}
		return err
	})
	if err != nil {
		return "", err
	}
	var chosen []*candidate
	for _, addr := range addrs {
		c, err := newCandidate(addr, o.Options, defaultPassword)
		if err == nil {
			err = o.await(ctx, func() error { return c.examine(ctx, st, want) })
		}
		switch {
		case err != nil:
			return "", fmt.Errorf("%s: %w", addr, err)
		case checkAnswers(st, c.shard.Shard) == nil:
			o.printf("%s already belongs to this cluster, as shard %s.", c.admin.Addr, Name(c.shard.Shard))
		case !slices.Contains(o.outcome.Shards, c.shard.Shard):
			chosen, o.outcome.Shards = append(chosen, c), append(o.outcome.Shards, c.shard.Shard)
			o.describe(c, want)
		}
	}
	if len(chosen) == 0 {
		return "Nothing to add.", nil
	}
	if st.Cluster == "" {
		o.printf(firstShardNotice)
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	for _, c := range chosen {
		if st, err = o.join(ctx, c, want); err != nil {
			return "", fmt.Errorf("%s: %w", c.admin.Addr, err)
		}
		o.printf("Added shard %s.", Name(c.shard.Shard))
	}
	return fmt.Sprintf(`The cluster has %d shards. Run "redoubt cluster rebalance" to spread the slots over them.`, len(st.Shards)), nil
}

// describe prints the plan for one new shard.
func (o *operation) describe(c *candidate, want *profile) {
	if c.profile == nil {
		o.printf("Shard %s will be reconnected at %s.", Name(c.shard.Shard), c.admin.Addr)
		return
	}
	o.printf("The cluster at %s (%s) will become shard %s.", c.admin.Addr, terminal.Count(len(c.shard.Nodes), "node"), Name(c.shard.Shard))
	if users := differing(c.profile.users, want.users); len(users) > 0 {
		o.printf("  Users to copy: %s", strings.Join(users, ", "))
	}
	if libraries := differing(c.profile.libraries, want.libraries); len(libraries) > 0 {
		o.printf("  Function libraries to copy: %s", strings.Join(libraries, ", "))
	}
	after := profile{users: maps.Clone(c.profile.users), libraries: maps.Clone(c.profile.libraries), settings: c.profile.settings}
	maps.Copy(after.users, want.users)
	maps.Copy(after.libraries, want.libraries)
	for _, difference := range after.differences(want) {
		o.printf("  Warning: %s.", difference)
	}
	if len(c.shard.Nodes) < 3 {
		o.printf("  Warning: with fewer than three nodes, it is unavailable whenever one fails.")
	}
}

// join copies users and functions before it adds the shard, so that no client is ever sent to a shard without them.
func (o *operation) join(ctx context.Context, c *candidate, want *profile) (*slots.Status, error) {
	return o.awaitStatus(ctx, func(st *slots.Status) error {
		if checkAnswers(st, c.shard.Shard) == nil {
			return nil
		}
		if err := c.examine(ctx, st, want); err != nil {
			return err
		}
		if err := c.copyProfile(ctx, want); err != nil {
			return err
		}
		err := o.ChangeShards(ctx, slots.Request{Action: slots.ActionAdd, RaftAddr: c.shard.Leader().RaftAddr})
		return cmp.Or(err, notYetf("shard %s has not answered the other shards yet", Name(c.shard.Shard)))
	})
}
