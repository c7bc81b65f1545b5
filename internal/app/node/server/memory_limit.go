package server

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/node/gctuner"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const memoryLimitPeriod = time.Second

// followMemoryLimit keeps the process within its container's limit, which changes when a pod is resized in place. limit
// is the one in effect. Zero means none.
func (p *process) followMemoryLimit(ctx context.Context, limit int64, read func() (limit int64, known bool)) {
	var told *server // the one that has the present limit
	for tick.Wait(ctx, memoryLimitPeriod) {
		if next, known := read(); known && next != limit {
			p.logs.slog.Info("the container's memory limit has changed", "from_bytes", limit, "to_bytes", next)
			limit, told = next, nil
			limitHeap(p.logs.slog, limit)
		}
		// A node may take minutes to open, so the limit that it has read before may be out of date.
		if s := p.current.Load(); s != nil && s != told && s.opened.Load() != nil {
			s.setMemoryLimit(limit)
			told = s
		}
	}
}

// limitHeap fits the Go runtime to a container's limit, or else to the machine's memory.
func limitHeap(log *slog.Logger, container int64) {
	machine := sysinfo.MachineMemory()
	gctuner.SetMemoryLimit(cmp.Or(container, machine))
	heaproom.SetLimit(gctuner.HeapLimit(machine))
	warnOfThrottling(log, sysinfo.MemoryHigh(), gctuner.MemoryLimit(container), machine)
}

// setMemoryLimit gives an open node the limits that a start in such a container would.
func (s *server) setMemoryLimit(container int64) {
	available := sysinfo.AvailableWithin(container)
	s.resp.SetMemoryLimit(gctuner.MemoryLimit(available), available)
	s.opened.Load().SetMemoryLimit(gctuner.MemoryLimit(container))
}
