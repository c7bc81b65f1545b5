package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Status returns the status of all shards, in the order of their lowest slots. Those without slots follow in the order
// of their addresses, in which they will get their ranges.
func Status(ctx context.Context, a *clusterclient.Admin) (*slots.Status, error) {
	st, err := clusterclient.Shards(ctx, a)
	if err == nil && st.Self == "" { // A node that is still starting has no shard id either.
		if err = checkStarted(ctx, a); err == nil {
			st, err = clusterclient.Shards(ctx, a)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case st.Self == "":
		return nil, fmt.Errorf("the node at %s runs a version without shards, or this user may not run REDOUBT SHARDS", a.Addr)
	case st.Cluster != "" && clusterclient.FindShard(st, st.Self) == nil:
		return nil, fmt.Errorf("the node at %s belongs to a removed shard; empty its data directory to use it again", a.Addr)
	}
	slices.SortStableFunc(st.Shards, func(s, t slots.ShardStatus) int {
		return cmp.Or(lowest(s.Owned)-lowest(t.Owned), strings.Compare(leaderAddr(&s), leaderAddr(&t)))
	})
	return st, nil
}

func checkStarted(ctx context.Context, a *clusterclient.Admin) error {
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return err
	}
	if _, led := st.Leader(); !led || st.ClusterID == "" {
		return notYetf("the node at %s has no leader yet", a.Addr)
	}
	return nil
}

func lowest(set slots.Set) int {
	for slot := range set.Slots() {
		return slot
	}
	return slots.Count
}

// pending returns the migrations that have not ended.
func pending(st *slots.Status) (all []slots.Migration) {
	for i := range st.Shards {
		for _, m := range st.Shards[i].Migrations {
			if !m.Phase.Ended() {
				all = append(all, m)
			}
		}
	}
	return all
}

// Find returns the shard whose id begins with name, or that has a node with that client address.
func Find(st *slots.Status, name string) (*slots.ShardStatus, error) {
	addr, _ := clusterclient.WithPort(name) // A malformed address matches no node.
	var found []string
	for _, s := range st.Shards {
		hasNode := slices.ContainsFunc(s.Nodes, func(n slots.Node) bool {
			host, _, _ := net.SplitHostPort(n.RespAddr)
			return addr == n.RespAddr || n.TLSPort != 0 && addr == net.JoinHostPort(host, strconv.Itoa(n.TLSPort))
		})
		if name != "" && (hasNode || strings.HasPrefix(s.Shard, name)) {
			found = append(found, s.Shard)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf(`no shard has the id or address %q; "redoubt cluster shards" lists them`, name)
	case 1:
		return clusterclient.FindShard(st, found[0]), nil
	}
	return nil, fmt.Errorf("%q matches several shards: %s", name, strings.Join(found, ", "))
}

// find fetches the status of a cluster of shards and finds one of them.
func (o *Operation) find(ctx context.Context, name string) (st *slots.Status, s *slots.ShardStatus, err error) {
	st, err = o.awaitStatus(ctx, func(st *slots.Status) (err error) {
		if st.Cluster == "" {
			return errors.New(`this cluster has only one shard; "redoubt cluster add-shard" adds more`)
		}
		s, err = Find(st, name)
		return err
	})
	return st, s, err
}

// Name abbreviates the id of a shard or a migration.
func Name(id string) string { return fmt.Sprintf("%.8s", id) }

func names(ids []string) string {
	var short []string
	for _, id := range ids {
		short = append(short, Name(id))
	}
	return strings.Join(short, ", ")
}

const rangesShownMax = 4

// Ranges formats a set of slots briefly enough for a table.
func Ranges(set slots.Set) string {
	all := strings.Split(set.String(), ",")
	if len(all) <= rangesShownMax {
		return cmp.Or(set.String(), "none")
	}
	shown := all[:rangesShownMax-1]
	return fmt.Sprintf("%s and %d more ranges", strings.Join(shown, ","), len(all)-len(shown))
}

func rate(bytes, keys int64, took time.Duration) string {
	seconds := max(took.Seconds(), 0.001)
	return fmt.Sprintf("%s/s, %.0f keys/s", terminal.FormatBytes(float64(bytes)/seconds), float64(keys)/seconds)
}
