package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/info"
)

const peakEverySteps = 10 // once a second

// cron does the periodic work, as Redis's serverCron does, until the server closes.
func (s *Server) cron() {
	defer s.reporter.Recent.Sample(s.stats) // The console's history gets the last seconds too.
	importing := false
	for step := 0; ; step++ {
		// A leader that imports presents itself as a replica. Redis keeps its clients at a REPLICAOF, as a stand-in does.
		if s.backend.Importing() != importing && !s.cfg.StandsIn() {
			importing = !importing
			s.dismissMisinformed()
		}
		now := time.Since(s.life.started).Nanoseconds() + 1
		s.reporter.Samples.SampleRates(s.stats, s.reporter.ImportedBytes(), now)
		s.memory.Check()
		s.calls.HotKeys.Expire()
		if step%peakEverySteps == 0 {
			s.reporter.Memory()
			s.startKeepAlives()
			s.closeIdle()
			s.closeSlow()
			s.backlog.Cron()
			s.calls.Audit.Tick()
		}
		s.reporter.Recent.Tick(s.stats, time.Now())
		busy := step%2 != 0 || s.reporter.Samples.Rates() != info.Rates{}
		if !busy {
			step++ // An idle period is two steps long.
		}
		if !tick.Wait(s.ctx, tick.Period(busy)) {
			return
		}
	}
}

// startKeepAlives applies tcp-keepalive to the connections that have come in the last second. Those that are gone
// again needed no probes, and are spared four system calls.
func (s *Server) startKeepAlives() {
	every := s.cfg.Duration("tcp-keepalive")
	s.forEachConn(func(c *conn) { c.sock.StartKeepAlive(every) })
}

// Stats returns the current metrics. It delays commands no more than INFO does.
func (s *Server) Stats() info.Stats { return s.reporter.Stats() }

// Dashboard returns the current workload. It is empty before Serve, because other nodes may ask while the backend is
// still opening.
func (s *Server) Dashboard() info.Dashboard { return s.reporter.Dashboard() }

// HasSubscribers reports whether a client may be subscribed to a channel or a pattern. It does not block.
func (s *Server) HasSubscribers() bool { return !s.events.Hub.Idle() }

// HasProxySubscribers is that of cluster.Config.
func (s *Server) HasProxySubscribers() bool { return s.events.HasProxySubscribers() }

// DismissListeners must be called before the backend skips messages. It closes the subscribers and the clients with
// caches, and logs why. It does not block.
func (s *Server) DismissListeners(why string) { s.events.DismissListeners(why) }
