package resp

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/sysinfo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const (
	// clientMemoryDivisor divides the machine's memory to get the default for maxmemory-clients. The garbage collector
	// may need as much again, and the dataset has to fit too.
	clientMemoryDivisor = 8
	// clientMemoryFallback is the default if the machine's memory is unknown.
	clientMemoryFallback = 1 << 30
	// clientMemoryMin is Redis's minimum. With less, no client could talk to the server.
	clientMemoryMin = 128 << 10
)

// memory returns the size of the connection's buffers. Any goroutine may call it.
func (c *conn) memory() int64 { return c.buffers.Load() + c.out.Bytes.Load() + c.pushes.Bytes.Load() }

// clientMemoryLimit returns the limit for the buffers of all clients together.
func (s *Server) clientMemoryLimit() int64 {
	limit := s.live.clientsMax.Int()
	if limit < 0 { // percent of maxmemory
		limit = -limit * s.live.maxmemory.Int() / 100
	}
	if limit == 0 {
		return s.clientMemoryDefault
	}
	return max(limit, clientMemoryMin)
}

func defaultClientMemory() int64 {
	if total := sysinfo.AvailableMemory(); total > 0 {
		return max(total/clientMemoryDivisor, clientMemoryMin)
	}
	return clientMemoryFallback
}

// requestBytesMax returns the size of the largest command or transaction that a node can read within its memory limit,
// or 0 if it has none. A client that retried a larger one would kill one node after the other.
func requestBytesMax(o Options) int64 {
	if o.MemoryLimit == 0 {
		return 0
	}
	return max(o.MemoryLimit/clientMemoryDivisor, int64(o.EntryBytesMax))
}

// These are the shares of a node's memory, in percent, that bound replies while they are written (docs/adr/0041).
const (
	// repliesPercent bounds the buffers of all clients, and repliesAndDataPercent those together with the dataset.
	repliesPercent        = 33
	repliesAndDataPercent = 70
	// repliesPercentMin is available however large the dataset is.
	repliesPercentMin = 6
	// Buffers up to modestReplyBytes get modestRepliesPercent more, so that a greedy client cannot cost the others
	// their replies.
	modestRepliesPercent = 8
	modestReplyBytes     = 2 << 20
)

// newReplyQuota returns the quota for a process that may use the given memory, or all of the machine's if that is 0.
func (s *Server) newReplyQuota(memory int64) *wire.Quota {
	if memory = cmp.Or(memory, sysinfo.AvailableMemory()); memory == 0 {
		return nil
	}
	percent := memory / 100
	return &wire.Quota{Limit: func(bytes int) int64 {
		limit := min(repliesPercent*percent, repliesAndDataPercent*percent-s.backend.MemoryInfo().Used)
		limit = max(limit, repliesPercentMin*percent)
		if s.live.clientsMax.Int() != 0 { // The operator may allow more.
			limit = max(limit, s.clientMemoryLimit())
		}
		if bytes <= modestReplyBytes {
			limit += modestRepliesPercent * percent
		}
		return limit - s.clientBuffers.Load()
	}}
}

// checkClientMemory starts to evict the largest clients if all clients together are over the limit.
func (s *Server) checkClientMemory() {
	if s.clientBuffers.Load() > s.clientMemoryLimit() && !s.evicting.Swap(true) {
		go func() { // The caller may hold locks. This only ends connections, and Close waits for those.
			defer s.evicting.Store(false)
			s.evictClients(s.clientMemoryLimit())
		}()
	}
}

func (s *Server) evictClients(limit int64) {
	type size struct {
		c     *conn
		bytes int64
	}
	var sizes []size
	total := int64(0)
	s.forEachConn(func(c *conn) {
		if c.Shared.Killed.Load() { // Its memory is about to be released.
			return
		}
		n := c.memory()
		total += n
		if !c.Shared.NoEvict.Load() && !c.Shared.Replica.Load() {
			sizes = append(sizes, size{c, n})
		}
	})
	slices.SortFunc(sizes, func(a, b size) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, one := range sizes {
		if total <= limit {
			return
		}
		one.c.closeSlowClient(clientsLimitText)
		total -= one.bytes
	}
}

// connBaseBytes estimates a connection's memory besides its buffers: its structs and a goroutine's stack.
const connBaseBytes = 10 << 10
