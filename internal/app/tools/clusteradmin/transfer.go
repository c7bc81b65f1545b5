package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
)

// Transfer moves the leadership to a node, or to any other if to is empty. It returns the leader that it has then seen.
func Transfer(ctx context.Context, a *clusterclient.Admin, to string) (string, error) {
	before, err := a.AwaitLeader(ctx)
	if err == nil && before.LeaderID == to {
		return to, keepLeader(ctx, a, before)
	}
	chosen := to == "" // by the cluster
	if err == nil {
		warnOfDifferences(a, before, to)
		ctx, cancel := context.WithTimeout(ctx, clusterclient.ReplyTimeout)
		defer cancel()
		to, err = leadership.Ask(ctx, &askedCluster{admin: a, addr: a.Addr}, leadership.Wish{To: to, Settle: confirmTimeout})
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", cluster.OpTransfer, err)
	}
	if chosen {
		warnOfDifferences(a, before, to)
	}
	return to, nil
}

// warnOfDifferences names the settings in which a node differs from the leader, because a leader's settings act on the
// whole cluster.
func warnOfDifferences(a *clusterclient.Admin, st *cluster.ClusterStatus, to string) {
	for _, d := range st.Differences {
		valueOn := func(id string) int {
			return slices.IndexFunc(d.Values, func(v cluster.SettingValue) bool { return slices.Contains(v.Nodes, id) })
		}
		was, is := valueOn(st.LeaderID), valueOn(to)
		if a.Warn != nil && was >= 0 && is >= 0 && was != is {
			a.Warn(fmt.Sprintf("%s differs from %s, and its value acts on the cluster while it leads: %s", to, st.LeaderID, d))
		}
	}
}

// keepLeader has a leader confirm that it has a majority, and fails if a FAILOVER is going to replace it.
func keepLeader(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) error {
	if err := perform(ctx, a, cluster.OpTransfer, st.LeaderID, st); err != nil {
		return err
	}
	lead, _ := st.Leader()
	if lead.Failover == string(leadership.WaitingForSync) {
		return fmt.Errorf("%s leads, but a FAILOVER is waiting to move the leadership away; "+
			"send FAILOVER ABORT to that node", lead.ID)
	}
	return nil
}

// askedCluster implements leadership.Cluster. Its first request goes to the address that the operator has given, since
// the leader's own may be out of reach.
type askedCluster struct {
	admin *clusterclient.Admin
	addr  string
	asked bool
}

func (c *askedCluster) Leader(ctx context.Context) (id string, term uint64) {
	st, err := c.admin.AwaitLeader(ctx)
	if err != nil {
		return "", 0
	}
	if lead, _ := st.Leader(); c.asked {
		c.addr = lead.RespAddr
	}
	return st.LeaderID, st.Term
}

// Confirm has nothing to do, because a status names only a leader that has said that it serves.
func (*askedCluster) Confirm(context.Context, string) error { return nil }

func (c *askedCluster) Request(ctx context.Context, _, to string) (leadership.Answer, error) {
	c.asked = true
	_, err := c.admin.Do(ctx, c.addr, adminCommand(cluster.OpTransfer, to)...)
	switch reply, answered := errors.AsType[*clusterclient.Refusal](err); {
	case err == nil:
		return leadership.Sent, nil
	case !answered:
		return leadership.Lost, err
	case errcode.Is(err, errcode.Loading):
		return leadership.Later, err
	case !errcode.Is(err, errcode.Err), errcode.Is(err, errcode.UnknownAnything): // It has failed a check.
		return leadership.Never, err
	default:
		err = leadership.FromReply(reply)
		return leadership.AnswerOf(err), err
	}
}

func (*askedCluster) Pause(ctx context.Context) error {
	tick.Sleep(ctx, clusterclient.PollInterval)
	return ctx.Err()
}
