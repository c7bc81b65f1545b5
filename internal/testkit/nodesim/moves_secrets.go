package nodesim

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
)

// startWithWrongSecret restarts a node with a masterauth that the others lack. The operator takes that for a lost
// majority, must be refused a recovery, and mends the file.
func (w *world) startWithWrongSecret(m *machine) {
	secret := m.settings["masterauth"]
	w.stop(m)
	w.set("masterauth", "retired", m)
	w.start(m)
	time.Sleep(restartDelay)
	lead := w.leader(m.shard)
	plan, err := recovery.PlanMajority(w.ctx, w.admin(m), recovery.Options{NoArchive: true})
	w.notef("recovery from %s: %v", m, err)
	if err == nil && lead != nil && lead == w.leader(m.shard) &&
		slices.ContainsFunc(plan.Members, func(o recovery.Member) bool { return o.ID == lead.String() }) {
		w.violatef("two clusters: %s may be recovered while %s leads", m, lead)
	}
	w.stop(m)
	w.set("masterauth", secret, m)
	w.start(m)
}
