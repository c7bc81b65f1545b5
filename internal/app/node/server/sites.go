package server

import (
	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

func placement(cfg *config.Config) cluster.Placement {
	return cluster.Placement{
		Zone: cfg.String("zone"), LeaderZones: cfg.LeaderZones(), AvoidsLead: cfg.Int("replica-priority") == 0,
		Standby: cfg.Bool("standby"),
	}
}

// hookPlacement applies runtime changes of the node's placement.
func (s *server) hookPlacement() {
	for _, name := range []string{"zone", "leader-zones", "replica-priority"} {
		s.cfg.OnChange(name, func(_, _ string) error {
			s.node.SetPlacement(placement(s.cfg))
			return nil
		})
	}
}
