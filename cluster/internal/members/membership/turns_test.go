package membership

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft keeps the changes themselves apart. But each is decided on the members as they are, so a second one must not
// be decided before the first has committed, nor before the node has applied those of earlier leaders.
func TestChangesWaitForTheirTurnAndTheTerm(t *testing.T) {
	remove, moved := Request{Op: OpRemove, Node: "n3"}, join("n2", at("x")).Member
	body, err := json.Marshal(remove)
	testenv.Must(t, err)
	starts := map[string]func(context.Context, *node){
		"an operator":     func(ctx context.Context, n *node) { _ = n.Admin(ctx, remove) },
		"another node":    func(_ context.Context, n *node) { _, _ = n.HandleAdmin(transport.Identity{}, body) },
		"the reconciler":  func(_ context.Context, n *node) { n.reconcile(2 * time.Second) },
		"an announcement": func(_ context.Context, n *node) { _, _ = n.announced(announcement{Member: moved}) },
	}
	const atWill = "on a leader that is free"
	states := map[string]change{
		atWill:                      func(*node) {},
		"during another change":     func(n *node) { n.tryLock() },
		"before the term has begun": func(n *node) { n.follows = true },
	}
	for _, when := range slices.Sorted(maps.Keys(states)) {
		for _, who := range slices.Sorted(maps.Keys(starts)) {
			synctest.Test(t, func(t *testing.T) {
				n := changed(t, nonvoter("n3"), states[when])
				n.raft.Role = raft.Leader
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				starts[who](ctx, n)
				if (len(n.steps) > 0) != (when == atWill) {
					t.Errorf("%s %s takes the steps %q", who, when, n.steps)
				}
			})
		}
	}
}
