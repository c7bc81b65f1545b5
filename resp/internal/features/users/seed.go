package users

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Until the log has users, each node has those of its own configuration. They are the seed of the log's if they are the
// cluster's: those of its founder, of all members, or of an edit (keptsettings.Users).

const seedPeriod = 20 * time.Millisecond

func (r *Registry) usesSeed() bool { return r.seed != nil && r.current.Load().Users == r.seed }

// seedIsClusters reports whether the log has chosen this node's configured users.
func (r *Registry) seedIsClusters() bool {
	digest, kept := r.State().Kept(keptsettings.Users)
	return r.cluster == nil || kept && digest.Text == r.seedDigest
}

// awaitSeeding lets the leader log its configured users once they are the cluster's.
func (r *Registry) awaitSeeding(ctx context.Context) {
	for pause := seedPeriod; r.usesSeed() && tick.Sleep(ctx, pause); {
		pause = tick.Idle
		if r.State() == nil || r.seedIsClusters() {
			pause = seedPeriod
		}
		if r.seedIsClusters() && r.backend.Leading() {
			if errText := r.logSeed(ctx); errText != "" {
				r.logger.Warn("could not replicate the configured users yet", "err", errText)
			}
		}
	}
}

func (r *Registry) logSeed(ctx context.Context) (errText string) {
	select {
	case r.seeding <- struct{}{}:
		defer func() { <-r.seeding }()
	case <-ctx.Done():
		return "ERR " + ctx.Err().Error()
	}
	if r.usesSeed() {
		errText, _ = r.Propose(ctx, r.seed.Calls(acl.NewUsers())...)
	}
	return errText
}

// errUsersDiffer refuses a change that would take the users of their configuration from some nodes.
const errUsersDiffer = "ERR the nodes' configurations declare different users, and the cluster has none of its own yet: " +
	"give all nodes the same user lines or aclfile and restart them, or run ACL LOAD at the node whose aclfile is right"

// Seed logs the configured users ahead of a change, since that change ends their effect on every node. It refuses if
// this node's users are not the cluster's.
func (r *Registry) Seed(ctx context.Context) (errText string) {
	state := r.State()
	digest, kept := state.Kept(keptsettings.Users)
	switch {
	case !r.usesSeed() && !r.current.Load().Users.Untouched(), kept && digest.Text == "":
		return ""
	case state != nil && state.Always && !r.seedIsClusters():
		return errUsersDiffer
	case r.seed == nil:
		return ""
	}
	return r.logSeed(ctx)
}
