package server

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/app/node/autopilot"
)

func (s *server) pilot() *autopilot.Pilot {
	return &autopilot.Pilot{Node: s.node, Size: clusterSize(s.cfg), Logger: s.log}
}

// awaitQuorum holds a node that was told to stop, as shutdown-quorum-timeout asks.
func (s *server) awaitQuorum() {
	if timeout := s.cfg.Duration("shutdown-quorum-timeout"); timeout > 0 {
		ctx, cancel := context.WithTimeout(s.background, timeout)
		defer cancel()
		s.pilot().AwaitStop(ctx)
	}
}
