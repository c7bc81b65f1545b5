package dataset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// leaderPause is the time between two looks for a leader, and for a follower to catch up with it.
const leaderPause = 500 * time.Millisecond

// doubt is a reason why the keys of a server may be outdated.
type doubt struct{ error }

func (d doubt) Unwrap() error { return d.error }

// connectToCurrent waits through an election. Keys that may still be outdated then need Options.AllowStale.
func (r *running) connectToCurrent(ctx context.Context) error {
	loop := retry.Loop{Patience: clusterclient.LeaderTimeout, Pause: leaderPause}
	if r.gaveUpWaiting {
		loop.Patience = 0
	}
	var failure error // The caller tries again after those.
	doubted := loop.Run(ctx, func() error {
		if failure = r.connect(ctx); failure != nil {
			return nil
		}
		var first error
		for _, n := range r.nodes {
			err := r.checkCurrent(ctx, n)
			if err != nil && !errors.As(err, new(doubt)) {
				failure = err
				return nil
			}
			if first == nil {
				first = err
			}
		}
		return first
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case doubted == nil:
		return failure
	case !r.allowStale:
		return retry.Final(fmt.Errorf("%w; its keys may be outdated, and --allow-stale reads them all the same", doubted))
	}
	r.gaveUpWaiting = true
	r.warn(doubted.Error() + "; its keys may be outdated")
	r.readWithoutLeaders()
	return nil
}

// readWithoutLeaders has the nodes that do not lead serve their slots, instead of sending each read to a dead end.
func (r *running) readWithoutLeaders() {
	r.source.StandIns = true
	for _, n := range r.nodes {
		if raftCluster(n.conn) != "" && n.conn.IsCluster() && n.conn.Info["raft_state"] != nodestate.Leader {
			_, _ = n.conn.Do("READONLY") // A node that refuses this redirects the reads, which then fail.
		}
	}
}

// checkCurrent returns a doubt, or the error of a server that cannot be read at the moment.
func (r *running) checkCurrent(ctx context.Context, n *node) error {
	switch err, role := n.conn.CheckServing(), n.conn.Info["role"]; {
	case errors.Is(err, walker.ErrNeedsLeader): // The node has waited for an election.
		return retry.Final(err)
	case retry.MayPass(err) && !errors.Is(err, walker.ErrNoMaster), errors.Is(err, walker.ErrLoading):
		return err
	case errors.Is(err, walker.ErrNoMaster):
		return retry.Final(doubt{err})
	case n.conn.InfoRefusal != nil && (role == "slave" || r.requireLeader && role != "master"):
		return retry.Final(doubt{fmt.Errorf("%s is a replica, and only INFO would tell whether it has a master", n.Addr)})
	case raftCluster(n.conn) == "":
		return nil
	case n.conn.Info["raft_state"] == nodestate.Removed:
		return retry.Final(doubt{fmt.Errorf("%s was removed from its cluster, and has no leader", n.Addr)})
	case n.conn.Info["raft_leader_id"] == "":
		return retry.NotYet(doubt{fmt.Errorf("%s has no leader", n.Addr)})
	case r.access.AsNamed: // How far it lags is what the user wants to see.
		return nil
	}
	a := clusterclient.Admin{Addr: n.Addr, Options: r.source.Access()}
	err := a.ConfirmCurrent(ctx, n.Addr, leaderPause)
	switch {
	case err == nil:
		return nil
	case !clusterclient.IsUnavailable(err):
		return retry.NotYet(doubt{fmt.Errorf("no leader confirms that %s is current: %s", n.Addr, err.Error())})
	case n.conn.Info["raft_state"] == nodestate.Leader && !r.requireLeader:
		// By default a leader confirms each read itself.
		return nil
	}
	return retry.Final(doubt{fmt.Errorf("without +redoubt|consistency this user cannot have a leader confirm that %s is current", n.Addr)})
}

var errSlotsWithoutLeader = errors.New("some slots have no leader")

// lacksSlotLeader reports whether the source sends the reads of some slots to a node that does not lead.
func (r *running) lacksSlotLeader(ctx context.Context) bool {
	return r.source.Cluster && slices.ContainsFunc(r.source.Masters, func(m walker.Node) bool {
		c, err := r.source.Conn(ctx, m.Addr)
		return err != nil || raftCluster(c) != "" && c.Info["raft_state"] != nodestate.Leader
	})
}

// namedNode returns a closed connection to the named node, for its INFO.
func (r *running) namedNode(ctx context.Context) (*walker.Conn, error) {
	access := r.access
	access.AsNamed = true
	s, err := walker.Open(ctx, r.addrs[:1], access)
	if err != nil {
		return nil, err
	}
	defer s.Disconnect()
	return s.Conn(ctx, r.addrs[0])
}

// namesNodeWithSlots reports whether the named node is a Redoubt in cluster mode.
func (r *running) namesNodeWithSlots(ctx context.Context) bool {
	c, err := r.namedNode(ctx)
	return err == nil && raftCluster(c) != "" && c.IsCluster()
}

// openWithoutLeader reads the named node itself if it has no leader, since it then sends every read to a dead end.
// If another shard has none, any of its nodes may stand in.
func (r *running) openWithoutLeader(ctx context.Context) error {
	r.Close()
	c, err := r.namedNode(ctx)
	if err != nil {
		return err
	}
	r.gaveUpWaiting = true
	r.access.AsNamed = c.Info["raft_leader_id"] == ""
	if r.access.AsNamed {
		r.addrs = r.addrs[:1]
	}
	if r.source, err = walker.Open(ctx, r.addrs, r.access); err != nil {
		return err
	}
	if !r.access.AsNamed {
		r.source.StandIns = true
		return r.source.Discover(ctx)
	}
	a := clusterclient.Admin{Addr: c.Addr, Options: r.source.Access()}
	if st, err := a.QuickStatus(ctx, c.Addr); err != nil || st.Sharded {
		r.info.Gaps = append(r.info.Gaps, "only the shard of "+c.Addr+" is read, because that has no leader")
	}
	return nil
}

// raftCluster returns the id of a node's Raft cluster, or "" for another server. The server of an archive's moment has
// that of the cluster which wrote the archive, but is no member of it.
func raftCluster(c *walker.Conn) string {
	if c.Info["raft_addr"] == "" {
		return ""
	}
	return c.Info["raft_cluster_id"]
}
