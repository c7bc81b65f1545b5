package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const diskUsagePeriod = 10 * time.Second

// diskUsage has the sizes for INFO, which must not wait for a disk.
type diskUsage struct{ log, snapshots atomic.Int64 }

func (s *server) measureDisk(ctx context.Context) {
	for more := true; more; more = tick.Wait(ctx, diskUsagePeriod) {
		if log, snapshots, err := s.dir.Usage(); err == nil { // A failing disk is reported elsewhere.
			s.diskUsage.log.Store(log)
			s.diskUsage.snapshots.Store(snapshots)
		}
	}
}
