package server

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/tick"
)

// spawn runs f on a goroutine that closeAll cancels and waits for. It must not be called once shutdown has begun.
func (s *server) spawn(f func(ctx context.Context)) { s.spawned.Go(func() { f(s.background) }) }

// committedPeriod bounds the age of the commit index saved on disk.
const committedPeriod = time.Second

// saveCommitIndexLoop saves the commit index periodically and at shutdown, for use by "redoubt cluster recover".
func (s *server) saveCommitIndexLoop(ctx context.Context) {
	for last, running := uint64(0), true; running; {
		running = tick.Wait(ctx, committedPeriod)
		index := s.node.Machine().Index()
		if index == last {
			continue
		}
		if err := s.dir.SaveCommitted(index); err != nil {
			s.log.Debug("failed to save the commit index", "err", err) // It is only a hint.
		}
		last = index
	}
}
