package server

import (
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// hookEviction applies runtime changes of the node's own eviction settings.
func (s *server) hookEviction() {
	for _, name := range []string{
		keptsettings.MaxMemory, keptsettings.EvictKeys, keptsettings.Policy, keptsettings.Samples, keptsettings.LFUFactor,
		keptsettings.LFUDecay,
	} {
		s.cfg.OnChange(name, func(_, _ string) error {
			s.node.SetEviction(fsm.EvictionOf(fsm.Eviction{}, s.cfg.Own()))
			return nil
		})
	}
}
