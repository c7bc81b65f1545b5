package clusterclient

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// ErrOlder matches the errors for a node of a release before 1.2.0, and for a cluster that still behaves like one.
var ErrOlder = errors.New("the cluster is older than 1.2.0")

// olderError is a Refusal too, because the node runs. A recovery must not take such a node for a lost one.
type olderError struct{ *Refusal }

func (e olderError) Unwrap() []error { return []error{ErrOlder, e.Refusal} }

// checkRelease refuses the status of a node with which this build does not work.
func (a *Admin) checkRelease(addr string, st *cluster.ClusterStatus) error {
	own, _ := st.Member(st.NodeID)
	var why string
	switch {
	case own.Level != 0 && own.Level < release.LevelMin:
		why = release.AdviceOlder
	case a.Purpose.NeedsFinal && knowsLevel(st, own) && st.Level < release.LevelMin:
		why = release.AdviceNotFinal
	default:
		return nil
	}
	return retry.Final(olderError{&Refusal{Text: fmt.Sprintf("node at %s: %s", addr, why)}})
}

// knowsLevel reports whether the level in a status is the cluster's. A node that replays its log shows earlier ones.
func knowsLevel(st *cluster.ClusterStatus, own cluster.MemberStatus) bool {
	return st.Level != 0 && (own.State == nodestate.Leader || own.State == nodestate.Follower && !own.Loading)
}
