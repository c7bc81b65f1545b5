package resp

import (
	"cmp"
	"runtime"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/sysinfo"
	"github.com/redoubtdb/redoubt/resp/internal/longread"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/session"
)

// Long reads run on copies of the state: docs/adr/0044-long-reads-on-copies.md.

const (
	// copyMemoryDivisor divides the machine's memory to get what the copies of one lane may keep alive together.
	copyMemoryDivisor = 8
	// copyMemoryFallback stands for the machine's memory if that is unknown.
	copyMemoryFallback = 8 << 30
)

func newLongReads(o Options) *longread.Limiter {
	memory := cmp.Or(o.MemoryLimit, sysinfo.AvailableMemory(), copyMemoryFallback)
	cores := runtime.GOMAXPROCS(0)
	limiter := longread.NewLimiter(cores, memory/copyMemoryDivisor)
	limiter.OnLarge = func(running bool) {
		if cores == 1 {
			lendThread(running)
		}
		if o.OnLargeRead != nil {
			o.OnLargeRead(running)
		}
	}
	return limiter
}

// lendThread gives a large read a thread of its own on a node that has only one. While all threads are busy, Go polls
// the network only every 10 ms, and a write would wait that long at each of its steps.
func lendThread(running bool) {
	if running {
		runtime.GOMAXPROCS(2)
	} else {
		runtime.GOMAXPROCS(1)
	}
}

// awaitCopy waits until a long read may run. It needs no new confirmation, because a later state is as good.
func (c *conn) awaitCopy(read command.LongRead) error {
	if !c.copies.Wait(read, c.Ctx.Done()) {
		return session.ErrKilled
	}
	if c.scripts != nil {
		c.scripts.RestartClock()
	}
	return nil
}

// runPostponedReads fills in the replies of the pipelined reads that were too long to run within their entry.
func (c *conn) runPostponedReads() {
	postponed := c.prop.Reads.Postponed
	if len(postponed) == 0 {
		return
	}
	c.w.FillDeferred(func(i int) {
		defer c.copies.Leave()
		if err := c.awaitCopy(postponed[i].LongRead); err != nil {
			c.w.Error(reads.ErrorText(err))
		} else {
			postponed[i].Run(c.w)
		}
		postponed[i].Run = nil // This frees its copy.
	})
}
