package server

import (
	"cmp"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// fsyncMode returns the sync policy of the Raft log. Nearly every redis.conf has "appendfsync everysec" and tools set
// it too, so that setting alone does not weaken durability (docs/adr/0037).
func fsyncMode(cfg *config.Config) (storage.FsyncMode, error) {
	if !cfg.Bool("lose-acknowledged-writes") {
		return storage.FsyncAlways, nil
	}
	return storage.ParseFsyncMode(cfg.String("appendfsync"))
}

// hookFsync applies runtime changes of the sync policy.
func (s *server) hookFsync() {
	for _, name := range []string{"appendfsync", "lose-acknowledged-writes"} {
		s.cfg.OnChange(name, func(_, _ string) error {
			mode, err := fsyncMode(s.cfg)
			if err = cmp.Or(err, s.checkDir(s.cfg)); err != nil {
				return err
			}
			if err := s.dir.SetFsync(mode); err != nil {
				return err
			}
			s.logFsync()
			return nil
		})
	}
}

// logFsync logs the effective durability if it is reduced or differs from what appendfsync suggests.
func (s *server) logFsync() {
	word := s.cfg.String("appendfsync")
	switch mode := s.dir.LogSync(); {
	case mode == storage.LogSyncMemory:
		s.log.Warn("the data directory is in memory: a power cut loses writes that this node has acknowledged", "dir", s.dir.Path())
	case mode != storage.FsyncAlways.String():
		s.log.Warn("lose-acknowledged-writes is set: a power cut loses writes that were acknowledged", "appendfsync", word)
	case word != mode:
		s.log.Info("every write is synced before its reply: appendfsync has no effect without lose-acknowledged-writes",
			"appendfsync", word)
	}
}

// hookExpiry puts active-expire-enabled into effect, now and at each change.
func (s *server) hookExpiry() {
	const name = "active-expire-enabled"
	s.node.SetActiveExpire(s.cfg.Bool(name))
	s.cfg.OnChange(name, func(_, _ string) error {
		s.node.SetActiveExpire(s.cfg.Bool(name))
		return nil
	})
}
