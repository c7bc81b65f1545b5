package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// ErrOtherNode means that the address which a member announces leads to another node, as it can behind a tunnel.
var ErrOtherNode = errors.New("give each node a client address of its own that works on this machine, " +
	"in bind, resp-advertise or the announce settings; if a change of an announce setting has caused this, " +
	"connect to each node with redis-cli, and undo it with CONFIG SET")

// VerifyMember returns nil if m.RespAddr leads to that member of st and to no other. Any error but ErrOtherNode leaves
// that open. It needs only the permission with which st was fetched.
func (a *Admin) VerifyMember(ctx context.Context, st *cluster.ClusterStatus, m cluster.MemberStatus) error {
	if m.RespAddr == "" {
		return fmt.Errorf("the cluster knows no client address of %s", m.ID)
	}
	// Asking would prove nothing here, because a load balancer may choose another node for the next connection.
	if other := sharer(st, m); other != "" {
		return fmt.Errorf("%s announces %s, and so does %s: %w", m.ID, m.RespAddr, other, ErrOtherNode)
	}
	return a.verifyAnswer(ctx, st.ClusterID, m)
}

// RefuseOtherNodes returns ErrOtherNode if the address of one of the given members of st is seen to lead elsewhere. It
// skips those that are down, whose replacements may have their addresses.
func (a *Admin) RefuseOtherNodes(ctx context.Context, st *cluster.ClusterStatus, members ...cluster.MemberStatus) error {
	for _, m := range members {
		if m.State == cluster.StateUnreachable {
			continue
		}
		if err := a.VerifyMember(ctx, st, m); errors.Is(err, ErrOtherNode) {
			return err
		}
	}
	return nil
}

// RefuseOtherLeader asks who answers at the leader's address only if there is a sign of a tunnel. Tools look for the
// leader often, and must not wait for one that has just frozen.
func (a *Admin) RefuseOtherLeader(ctx context.Context, st *cluster.ClusterStatus, leader cluster.MemberStatus) error {
	direct := slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool {
		return m.RespAddr == a.Addr || a.Options.Route(m.RespAddr) == a.Addr
	})
	forwarded := !direct && isLoopback(leader.RespAddr)
	if !forwarded && sharer(st, leader) == "" {
		return nil
	}
	if err := a.verifyAnswer(ctx, st.ClusterID, leader); errors.Is(err, ErrOtherNode) {
		return err
	}
	return nil
}

// reachedAt returns the address at which to go on with a single node that has answered at asked. Such a node often
// announces a loopback address. On another machine that address leads nowhere, or to a clone with the same cluster id.
func reachedAt(asked, announced string) string {
	if isLoopback(announced) && !isLoopback(asked) {
		return asked
	}
	return announced
}

// KeepReaching makes the address in the status of a single node, which has answered at asked, lead to that node.
func KeepReaching(st *cluster.ClusterStatus, asked string) {
	if len(st.Members) == 1 && st.Members[0].ID == st.NodeID {
		st.Members[0].RespAddr = reachedAt(asked, st.Members[0].RespAddr)
	}
}

func isLoopback(addr string) bool { return finding.Announcement{Addr: addr}.IsLoopback() }

// sharer returns the id of another running member that announces the address of m, or "".
func sharer(st *cluster.ClusterStatus, m cluster.MemberStatus) string {
	for _, other := range st.Members {
		if other.ID != m.ID && m.RespAddr != "" && other.RespAddr == m.RespAddr && other.State != cluster.StateUnreachable {
			return other.ID
		}
	}
	return ""
}

// verifyAnswer compares only what the node knows. One that has just been admitted has no cluster id yet.
func (a *Admin) verifyAnswer(ctx context.Context, clusterID string, m cluster.MemberStatus) error {
	node, itsCluster, err := a.identify(ctx, m.RespAddr)
	switch {
	case err != nil:
		return err
	case itsCluster != "" && clusterID != "" && itsCluster != clusterID:
		return fmt.Errorf("%s announces %s, but a node of cluster %s answers there: %w", m.ID, m.RespAddr, itsCluster, ErrOtherNode)
	case node != "" && node != m.ID:
		return fmt.Errorf("%s announces %s, but %s answers there: %w", m.ID, m.RespAddr, node, ErrOtherNode)
	}
	return nil
}

func (a *Admin) identify(ctx context.Context, addr string) (node, clusterID string, err error) {
	anyShard := Admin{Options: a.Options}
	st, err := anyShard.QuickStatus(ctx, addr)
	if err == nil {
		return st.NodeID, st.ClusterID, nil
	}
	if errors.As(err, new(*Refusal)) { // A node that gives no status for now may still answer INFO and CONFIG.
		if fields, _ := a.Info(ctx, addr, "raft"); fields["raft_node_id"] != "" {
			return fields["raft_node_id"], fields["raft_cluster_id"], nil
		}
	}
	return "", "", err
}
