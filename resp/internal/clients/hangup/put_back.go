package hangup

import (
	"log/slog"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// PutBack offers the cluster the elements that were popped for the client whose replies go to r.
func (h *Watcher) PutBack(log *slog.Logger, r command.Reply, db int, call [][]byte) command.Outcome {
	outcome := h.backend.PutBack(r, db, call)
	if outcome != command.Applied {
		log.Warn("elements popped for a disconnected client may not have been put back", "with", string(call[0]))
	}
	return outcome
}
