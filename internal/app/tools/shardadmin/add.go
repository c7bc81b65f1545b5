package shardadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const firstShardNotice = `
This cluster has had a single shard so far. With a second one, even before any slot moves:
  - Applications need the proxy, or a Redis Cluster client. Other clients reach only
    one shard's keys, and the nodes' standalone ports and HTTP API refuse them.
  - The keys of a command, transaction or script must be in one slot, and scripts must declare them.
    A hash tag keeps keys together: {user1}:cart and {user1}:orders.
  - Without the proxy, KEYS, SCAN, DBSIZE, FLUSHALL and changes to functions reach one shard.
To end these rules, remove the other shards and run "redoubt cluster unshard". THERE IS NO ROLLBACK
to a version of Redoubt without shards: it can no longer open the data.`

// Grow adds the clusters at addrs as shards and spreads the slots evenly, without output or questions.
func Grow(ctx context.Context, a *clusterclient.Admin, addrs []string, patience time.Duration) error {
	o := &Operation{Admin: a, Yes: true, reached: true, Patience: patience, UI: terminal.Discard()}
	_, err := o.Add(ctx, addrs, "")
	if err == nil {
		_, err = o.Rebalance(ctx, BySlots)
	}
	return err
}

// Add makes the empty clusters at addrs shards. It logs in there as the default user if the operator's login fails.
func (o *Operation) Add(ctx context.Context, addrs []string, defaultPassword string) (string, error) {
	var want *profile
	st, err := o.awaitStatus(ctx, func(st *slots.Status) (err error) {
		want, err = o.ownProfile(ctx, st)
		return err
	})
	if err != nil {
		return "", err
	}
	var chosen []*candidate
	o.Plan.Shards = nil // The shards of a call that has failed must be chosen again.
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
		case !slices.Contains(o.Plan.Shards, c.shard.Shard):
			if err := o.checkAdd(ctx, c); err != nil {
				return "", fmt.Errorf("%s: %w", addr, err)
			}
			chosen, o.Plan.Shards = append(chosen, c), append(o.Plan.Shards, c.shard.Shard)
			o.describe(c, want)
		}
	}
	if len(chosen) == 0 {
		return "Nothing to add.", nil
	}
	o.describeFarSites(ctx, st, chosen)
	first := st.Cluster == ""
	if first {
		if err := o.checkRules(ctx, clusterclient.FindShard(st, st.Self)); err != nil {
			return "", err
		}
		o.printf(firstShardNotice)
	}
	if err := o.checkClients(ctx, st, chosen); err != nil {
		return "", err
	}
	if err := o.describeFeeds(ctx, st, chosen); err != nil {
		return "", err
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	// The operator may have taken long to answer. The cluster looks for rules across slots too, but only from
	// release.LevelRulesBarShards on, and its refusal names no rule.
	if first && !o.RiskSeriesRules {
		if err := o.checkRules(ctx, clusterclient.FindShard(st, st.Self)); err != nil {
			return "", err
		}
	}
	for _, c := range chosen {
		if st, err = o.join(ctx, c); err != nil {
			if first {
				o.describeFailedFirstAdd(ctx)
			}
			return "", fmt.Errorf("%s: %w", c.admin.Addr, err)
		}
		first = false
		o.printf("Added shard %s.", Name(c.shard.Shard))
		if err := o.copyGroups(ctx, st.Self, c.shard.Shard, inheritGroup); err != nil {
			o.printf("Warning: it gets the groups of the feeds only with its first slots: %v.", err)
		}
	}
	return fmt.Sprintf(`The cluster has %d shards. Run "redoubt cluster rebalance" to spread the slots over them.`, len(st.Shards)), nil
}

func (o *Operation) ownProfile(ctx context.Context, st *slots.Status) (*profile, error) {
	own, err := ledShard(st, st.Self)
	if err != nil {
		return nil, err
	}
	return readProfile(ctx, o.ForShard(own))
}

// describeFailedFirstAdd says which rules apply to the applications now.
func (o *Operation) describeFailedFirstAdd(ctx context.Context) {
	if st, err := Status(ctx, o.Admin); err == nil && st.Cluster == "" {
		o.printf("The cluster has no shards, as before.")
		return
	}
	o.printf(`The rules of shards may apply already: see "redoubt cluster shards". Run add-shard again, or go back with
"redoubt cluster remove-shard", if the new shard is listed, and "redoubt cluster unshard".`)
}

// checkAdd has the clusters make the checks of an addition, above all that their nodes reach each other.
func (o *Operation) checkAdd(ctx context.Context, c *candidate) error {
	err := o.request(ctx, slots.Request{Action: slots.ActionCheckAdd, RaftAddr: c.shard.Leader().RaftAddr})
	if errcode.Is(err, errcode.UnknownAction) {
		o.printf("Warning: this cluster's version cannot check beforehand that the nodes reach each other.")
		return nil
	}
	return err
}

// describe prints the plan for one new shard.
func (o *Operation) describe(c *candidate, want *profile) {
	if c.profile == nil {
		o.printf("Shard %s will be reconnected at %s.", Name(c.shard.Shard), c.admin.Addr)
		return
	}
	o.printf("The cluster at %s (%s) will become shard %s.", c.admin.Addr, terminal.Count(len(c.shard.Nodes), "node"), Name(c.shard.Shard))
	if users := definitions.Differing(c.profile.users, want.users); len(users) > 0 {
		o.printf("  Users to copy: %s", strings.Join(users, ", "))
	}
	further := c.profile.furtherUsers(want)
	if len(further) > 0 {
		o.printf("  Users to delete there, because all shards have the same: %s", strings.Join(further, ", "))
	}
	if libraries := definitions.Differing(c.profile.libraries, want.libraries); len(libraries) > 0 {
		o.printf("  Function libraries to copy: %s", strings.Join(libraries, ", "))
	}
	if indexes, _ := definitions.ParseSearch(want.search); len(indexes) > 0 {
		o.printf("  Search indexes to define: %s", strings.Join(slices.Sorted(maps.Keys(indexes)), ", "))
	}
	after := profile{
		users: maps.Clone(c.profile.users), libraries: maps.Clone(c.profile.libraries), settings: maps.Clone(c.profile.settings),
		search: want.search,
	}
	if letters, differ := c.profile.eventsToCopy(want); differ {
		o.printf("  Keyspace events to turn on: %q", letters)
		delete(after.settings, "notify-keyspace-events")
	}
	o.describeKept(c.profile, want, after.settings)
	maps.Copy(after.users, want.users)
	maps.DeleteFunc(after.users, func(name string, _ definitions.User) bool { return slices.Contains(further, name) })
	maps.Copy(after.libraries, want.libraries)
	for _, difference := range after.differences(want) {
		o.printf("  Warning: %s.", difference.Text)
	}
	if len(c.shard.Nodes) < 3 {
		o.printf("  Warning: with fewer than three nodes, it is unavailable whenever one fails.")
	}
}

// join copies users and functions before it adds the shard, so that no client is ever sent to a shard without them.
func (o *Operation) join(ctx context.Context, c *candidate) (*slots.Status, error) {
	return o.awaitStatus(ctx, func(st *slots.Status) error {
		if checkAnswers(st, c.shard.Shard) == nil {
			return nil
		}
		want, err := o.ownProfile(ctx, st) // The users may have changed while the operator read the plan.
		if err != nil {
			return err
		}
		if err := c.examine(ctx, st, want); err != nil {
			return err
		}
		if err := c.copyProfile(ctx, want); err != nil {
			return err
		}
		err = o.ChangeShards(ctx, slots.Request{Action: slots.ActionAdd, RaftAddr: c.shard.Leader().RaftAddr})
		return cmp.Or(err, notYetf("shard %s has not answered the other shards yet", Name(c.shard.Shard)))
	})
}
