package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/info"
)

const peakEverySteps = 10 // once a second

// cron does the periodic work, as Redis's serverCron does, until the server closes.
func (s *Server) cron() {
	defer s.recent.Sample(s.stats) // The console's history gets the last seconds too.
	for step := 0; ; step++ {
		now := time.Since(s.started).Nanoseconds() + 1
		s.samples.SampleRates(s.stats, s.importedBytes(), now)
		s.checkClientMemory()
		s.calls.HotKeys.Expire()
		if step%peakEverySteps == 0 {
			s.memory()
			s.closeIdle()
			s.closeSlow()
			s.backlog.Cron()
		}
		s.recent.Tick(s.stats, time.Now())
		busy := step%2 != 0 || s.samples.Rates() != info.Rates{}
		if !busy {
			step++ // An idle period is two steps long.
		}
		if !tick.Wait(s.ctx, tick.Period(busy)) {
			return
		}
	}
}

// importedBytes returns the bytes received from import sources since CONFIG RESETSTAT.
func (s *Server) importedBytes() int64 {
	return s.backend.ImportedBytes() - s.stats.ImportedBase.Load()
}
