package clusterclient

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// ErrOlder matches the errors for a node of a release before 1.2.0, and for a cluster that still behaves like one.
var ErrOlder = errors.New("the cluster is older than 1.2.0")

// olderError is a Refusal too, because the node runs. A recovery must not take such a node for a lost one.
type olderError struct{ *Refusal }

func (e olderError) Unwrap() []error { return []error{ErrOlder, retry.ErrHopeless, e.Refusal} }

// checkRelease refuses the status of a node with which this build does not work.
func (a *Admin) checkRelease(st *cluster.ClusterStatus) error {
	refuse := func(why string) error { return retry.Final(olderError{&Refusal{Text: why}}) }
	for _, m := range st.Members {
		if m.RunsOlderRelease() && (m.ID == st.NodeID || a.Purpose.NeedsFinal) {
			return refuse(m.ID + ": " + release.AdviceOlder)
		}
	}
	if a.Purpose.NeedsFinal && knowsLevel(st) && st.Level < release.LevelMin {
		return refuse(release.AdviceNotFinal)
	}
	return nil
}

// RefuseOlder is for a command that would not otherwise ask for the status. A user who may not see that passes.
func (a *Admin) RefuseOlder(ctx context.Context) error {
	if _, err := a.QuickStatus(ctx, a.Addr); errors.Is(err, ErrOlder) {
		return err
	}
	return nil
}

// knowsLevel reports whether the level in a status is the cluster's. A node that replays its log shows earlier ones.
func knowsLevel(st *cluster.ClusterStatus) bool {
	own, _ := st.Member(st.NodeID)
	return st.Level != 0 && (own.State == nodestate.Leader || own.State == nodestate.Follower && !own.Loading)
}
