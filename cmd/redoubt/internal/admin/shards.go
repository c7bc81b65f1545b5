package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cmd/redoubt/internal/shards"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

// overview is the status of the node that was asked and, if it belongs to a shard, that of all shards.
type overview struct {
	*cluster.ClusterStatus
	Shards        []shardOverview `json:"shards,omitempty"`
	ShardProblems []string        `json:"shard_problems,omitempty"`
}

// shardOverview has either the Status of a shard's nodes or the Error that prevented it.
type shardOverview struct {
	Shard  string                 `json:"shard"`
	Slots  slots.Set              `json:"slots"`
	Status *cluster.ClusterStatus `json:"status,omitempty"`
	Error  string                 `json:"error,omitempty"`
}

// fetchOverview fails only if the node at a.Addr does not answer. The options are those of REDOUBT STATUS.
func fetchOverview(ctx context.Context, a *client.Admin, options ...string) (*overview, error) {
	own, err := a.Status(ctx, a.Addr, options...)
	o := &overview{ClusterStatus: own}
	if err != nil || !own.Sharded {
		return o, err
	}
	all, err := shards.Status(ctx, a)
	if err != nil {
		o.ShardProblems = []string{"the other shards are not shown: " + err.Error()}
		return o, nil
	}
	o.Shards, o.ShardProblems = make([]shardOverview, len(all.Shards)), shards.Problems(all)
	var wg sync.WaitGroup
	for i, s := range all.Shards {
		o.Shards[i] = shardOverview{Shard: s.Shard, Slots: s.Owned}
		if s.Shard == slots.ShardID(own.ClusterID) {
			o.Shards[i].Status = own
		} else {
			wg.Go(func() { o.Shards[i].fetch(ctx, a.ForShard(&s), options) })
		}
	}
	wg.Wait()
	return o, nil
}

// nodeTimeout keeps a node that hangs from holding up the view of all shards.
const nodeTimeout = 3 * time.Second

func (s *shardOverview) fetch(ctx context.Context, a *client.Admin, options []string) {
	for _, addr := range a.Addrs() {
		ctx, cancel := context.WithCancel(ctx) // A deadline would not end the wait for a reply.
		timer := time.AfterFunc(nodeTimeout, cancel)
		st, err := a.Status(ctx, addr, options...)
		inTime := timer.Stop()
		cancel()
		switch {
		case !inTime:
			s.Error = "the node at " + addr + " does not answer"
		case err != nil:
			s.Error = err.Error()
		case slots.ShardID(st.ClusterID) != s.Shard:
			s.Error = "the node at " + addr + " no longer belongs to this shard"
		default:
			s.Status, s.Error = st, ""
			return
		}
	}
}

// nodeName qualifies a node's id, which is unique only within its shard. shard is empty in a cluster without others.
func nodeName(shard, id string) string {
	if shard == "" {
		return id
	}
	return shards.Name(shard) + "/" + id
}

func (o *overview) printStatus(w io.Writer) (err error) {
	if len(o.Shards) == 0 {
		err = printStatus(w, o.ClusterStatus)
	}
	for i, s := range o.Shards {
		if i > 0 {
			fmt.Fprintln(w)
		}
		terminal.PrintText(w, "shard %s, slots %s\n", shards.Name(s.Shard), shards.Ranges(s.Slots))
		if s.Status == nil {
			err = cmp.Or(err, terminal.PrintText(w, "%s\n", s.Error))
		} else {
			err = cmp.Or(err, printStatus(w, s.Status))
		}
	}
	return cmp.Or(err, shards.PrintProblems(w, o.ShardProblems))
}

// printTop prints the nodes of all shards in one table.
func (o *overview) printTop(w io.Writer, width int) error {
	if len(o.Shards) == 0 {
		return cmp.Or(printTop(w, o.ClusterStatus, width), shards.PrintProblems(w, o.ShardProblems))
	}
	var members []cluster.MemberStatus
	for _, s := range o.Shards {
		if s.Status == nil {
			members = append(members, cluster.MemberStatus{ID: nodeName(s.Shard, "*"), State: "unreachable"})
			continue
		}
		for _, m := range s.Status.Members {
			m.ID = nodeName(s.Shard, m.ID)
			members = append(members, m)
		}
	}
	fmt.Fprintf(w, "cluster of %s\n\n", terminal.Count(len(o.Shards), "shard"))
	return cmp.Or(printTopTable(w, members, width), shards.PrintProblems(w, o.ShardProblems))
}
