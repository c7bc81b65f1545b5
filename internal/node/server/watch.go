package server

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/node/join"
)

func clusterSize(cfg *config.Config) func() int {
	return func() int { return int(cfg.Int("cluster-size")) }
}

// watchRemoval ends a node that was removed and is to come back.
func (s *server) watchRemoval(ctx context.Context) {
	if s.member.AwaitComeback(ctx, s.warmUp.loading.Load) && !s.stopping.Load() {
		s.fail(join.ErrComeback)
	}
}

// watchMaster ends a node that is to leave its own, unused cluster for that of its master.
func (s *server) watchMaster(ctx context.Context) {
	if s.member.AwaitMaster(ctx) && !s.stopping.Load() {
		s.fail(join.ErrMasterFound)
	}
}

// watchServerID ends a node that is to start again under another server id.
func (s *server) watchServerID(ctx context.Context) {
	if err := s.member.AwaitServerID(ctx); err != nil && !s.stopping.Load() {
		s.fail(err)
	}
}

// comeBack turns the files of a stopped node into former data, so that it starts again with an empty directory.
func (s *server) comeBack(checkDir func() error) error {
	s.log.Warn(join.ErrComeback.Error())
	if err := s.newJoiner(checkDir).StartOver(); err != nil {
		return err
	}
	return ErrRestart
}

// watchConfigDir applies changes to the files in config-dir.
func (s *server) watchConfigDir(ctx context.Context) {
	var logged string
	for s.cfg.String("config-dir") != "" && tick.Wait(ctx, time.Second) {
		applied, err := s.cfg.ReloadDir()
		for _, name := range applied {
			s.log.Info("a file in config-dir has changed", "setting", name, "value", s.cfg.LogText(name))
		}
		if err != nil && err.Error() != logged {
			s.log.Warn("a change in config-dir is not in effect", "err", err)
		}
		logged = fmt.Sprint(err)
	}
}
