package server

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

func clusterSize(cfg *config.Config) func() int {
	return func() int { return int(cfg.Int("cluster-size")) }
}

// watchConfigDir applies changes to the files in config-dir.
func (s *server) watchConfigDir(ctx context.Context) {
	var logged string
	for s.cfg.String("config-dir") != "" && tick.Wait(ctx, time.Second) {
		applied, err := s.cfg.ReloadDir()
		for _, name := range applied {
			s.log.Info("a file in config-dir has changed", "setting", name, "value", s.cfg.LogText(name))
			s.syncers.settings.Load().Wake()
		}
		if err != nil && err.Error() != logged {
			s.log.Warn("a change in config-dir is not in effect", "err", err)
		}
		logged = fmt.Sprint(err)
	}
}
