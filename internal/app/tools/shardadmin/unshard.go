package shardadmin

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

const unshardNotice = `The cluster will have no shards again:
  - Commands, transactions and scripts may use any keys together.
  - Cluster clients keep working, because the nodes go on answering CLUSTER. Those that look for
    cluster_enabled in INFO need "cluster-enabled yes" on every node, which allows only database 0.`

// Unshard makes a cluster that is back at one shard a plain one.
func (o *Operation) Unshard(ctx context.Context) (string, error) {
	st, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		if len(st.Shards) == 1 && st.Cluster != "" && st.Shards[0].Busy {
			return notYetf("the shard is still finishing a move or a recovery")
		}
		return checkAnswers(st, st.Self)
	})
	switch {
	case err != nil:
		return "", err
	case st.Cluster == "":
		return "The cluster has no shards.", nil
	case len(st.Shards) > 1:
		return "", fmt.Errorf(`the cluster has %d shards; remove all but one with remove-shard`, len(st.Shards))
	case st.Shards[0].Owned != slots.All():
		return "", fmt.Errorf(`no shard owns slots %s; run "redoubt cluster fence-shard %s" first`,
			Ranges(slots.All().Minus(st.Shards[0].Owned)), Name(st.Self))
	}
	o.Plan.Shards = []string{st.Self}
	feeds, err := o.feedsOf(ctx, st.Self)
	if err != nil {
		return "", err
	}
	o.printf(unshardNotice)
	if len(feeds) > 0 {
		o.printf("  - The streams of feeds get their plain names back, such as %s.", changefeed.StreamName(feeds[0], ""))
		o.printf("    Readers that have not come past the last move of slots get FEEDGAP.")
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	return "The cluster has no shards now.", o.request(ctx, slots.Request{Action: slots.ActionUnshard})
}
