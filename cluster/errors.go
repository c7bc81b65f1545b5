package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/members/clones"
	"github.com/redoubtdb/redoubt/cluster/internal/members/generation"
	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// Errors of administrative operations and of Open. Those of proposals and reads are in package command, so that resp
// can match them too.
var (
	ErrNoSuchNode = api.ErrNoSuchNode
	// ErrRefusedOp is returned for an operation that would harm the cluster or is invalid in its current state.
	ErrRefusedOp = api.ErrRefusedOp
	// ErrLogGap means that the log and the snapshot are each intact, but the log does not continue from the snapshot.
	ErrLogGap = fmt.Errorf("%w: the log and the snapshot do not match", command.ErrFailed)
	// ErrOldCopy is in the Node.Failed of a sole voter that has found out that it leads on an old copy. Config.OnFatal is
	// not called, because a restart would not help, and the data are still good for a backup or a recovery.
	ErrOldCopy = errors.New("this node runs on an old copy of its data")
)

type (
	// CopyError stops a node whose data directory is a copy of a running node's.
	CopyError = clones.CopyError
	// SupersededError stops a node whose cluster was recovered without it.
	SupersededError = generation.SupersededError
	// ForkError stops a node whose committed entries the leader does not have. Following that leader would erase what
	// may be the last copy of acknowledged writes.
	ForkError = rollback.ForkError
)

// noClusterError is the command.ErrLeaderUnknown of a node for which no election would find a leader.
type noClusterError string

func (e noClusterError) Error() string { return string(e) }
func (noClusterError) Unwrap() error   { return command.ErrLeaderUnknown }

// explainNoLeader names the reason why an operation has not reached a leader. It returns other errors as they are.
func (n *Node) explainNoLeader(err error) error {
	leaderless := errors.Is(err, command.ErrLeaderUnknown)
	switch _, why := n.explain(); {
	case !leaderless && !transport.NeverSent(err), n.Leading(), errors.Is(err, ErrRefusedOp):
		return err
	case n.Removed():
		return noClusterError("node " + n.cfg.NodeID + " was removed from its cluster")
	case len(n.view.Servers()) == 0:
		return noClusterError(strings.TrimSuffix("node "+n.cfg.NodeID+" is not in a cluster: "+why, ": "))
	case why != "":
		return noClusterError("node " + n.cfg.NodeID + " serves no data: " + why)
	case !leaderless:
		return fmt.Errorf("%w that node %s can reach (%w)", command.ErrLeaderUnknown, n.cfg.NodeID, err)
	}
	return err
}
