// Package clientmem divides a node's memory among its clients. It bounds all their buffers together and evicts the
// largest clients beyond that, and derives the shares of replies, of large writes and of long reads.
//
// Any goroutine may use a Budget.
package clientmem

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/resp/internal/limits/inflow"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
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

// Config configures a Budget.
type Config struct {
	Settings *config.Config
	// MemoryLimit is the memory that the process may use, in bytes, or 0 for all of the machine's.
	MemoryLimit   int64
	EntryBytesMax int
	// DatasetBytes returns the size of the data. It must not take the state machine's lock.
	DatasetBytes func() int64
	// Clients lists the clients that have not been killed yet.
	Clients func() []Client
	// OnLargeRead, if not nil, is called when a read that may need large buffers begins, and when it ends.
	OnLargeRead func(running bool)
}

// Client is a candidate for eviction.
type Client struct {
	Bytes int64
	// Evict closes the client. It is nil for one that is exempt.
	Evict func()
}

// Budget is the memory of a node's clients.
type Budget struct {
	// Used is the size of all clients' buffers. Whoever adds to it calls Check.
	Used atomic.Int64
	// RequestBytesMax is the size of the largest command or transaction that the node can read within its memory limit,
	// or 0 if it has none. A client that retried a larger one would kill one node after the other.
	RequestBytesMax atomic.Int64
	// KeptReadBytesMax bounds the replies to the logged reads of a proxy's batch. It is half of what the node keeps for
	// a batch, so that the replies to its writes find room.
	KeptReadBytesMax atomic.Int64
	Replies          *wire.Quota // nil if the memory of the node is unknown
	// Inflow and LongReads make large writes and long reads take turns.
	Inflow    *inflow.Control
	LongReads *longread.Limiter

	clients               func() []Client
	clientsMax, maxmemory config.Live
	entryBytesMax         int64
	memory                atomic.Int64 // what the process may use
	defaultLimit          atomic.Int64 // if maxmemory-clients is 0
	evicting              atomic.Bool
}

// New returns a Budget of which nothing is used.
func New(c Config) *Budget {
	b := &Budget{
		clients: c.Clients, clientsMax: c.Settings.Live("maxmemory-clients"), maxmemory: c.Settings.Live("maxmemory"),
		entryBytesMax: int64(c.EntryBytesMax), LongReads: newLongReads(c.OnLargeRead),
	}
	available := sysinfo.AvailableMemory()
	b.SetMemoryLimit(c.MemoryLimit, available)
	if cmp.Or(c.MemoryLimit, available) != 0 {
		b.Replies = b.newReplyQuota(c.DatasetBytes)
	}
	b.Inflow = b.newInflow(c.Settings)
	return b
}

// SetMemoryLimit replaces Config.MemoryLimit. available is the memory of the machine or container, or 0 if unknown.
func (b *Budget) SetMemoryLimit(limit, available int64) {
	var request int64
	if limit != 0 {
		request = max(limit/clientMemoryDivisor, b.entryBytesMax)
	}
	b.RequestBytesMax.Store(request)
	b.KeptReadBytesMax.Store(int64(link.KeptBytesMax(limit) / link.BatchShare / 2))
	b.defaultLimit.Store(max(cmp.Or(available/clientMemoryDivisor, clientMemoryFallback), clientMemoryMin))
	memory := cmp.Or(limit, available, copyMemoryFallback)
	b.memory.Store(memory)
	b.LongReads.SetBytes(memory / copyMemoryDivisor)
	b.Check()
}

// limit returns the limit for the buffers of all clients together.
func (b *Budget) limit() int64 {
	limit := b.clientsMax.Int()
	if limit < 0 { // percent of maxmemory
		limit = -limit * b.maxmemory.Int() / 100
	}
	if limit == 0 {
		return b.defaultLimit.Load()
	}
	return max(limit, clientMemoryMin)
}

// Check starts to evict the largest clients if all clients together are over the limit.
func (b *Budget) Check() {
	if b.Used.Load() > b.limit() && !b.evicting.Swap(true) {
		go func() { // The caller may hold locks. This only ends connections, and the server waits for those.
			defer b.evicting.Store(false)
			evict(b.clients(), b.limit())
		}()
	}
}

func evict(clients []Client, limit int64) {
	total := int64(0)
	for _, c := range clients {
		total += c.Bytes
	}
	slices.SortFunc(clients, func(a, b Client) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, c := range clients {
		if total > limit && c.Evict != nil {
			c.Evict()
			total -= c.Bytes
		}
	}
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

func (b *Budget) newReplyQuota(datasetBytes func() int64) *wire.Quota {
	return &wire.Quota{Limit: func(bytes int) int64 {
		percent := b.memory.Load() / 100
		limit := min(repliesPercent*percent, repliesAndDataPercent*percent-datasetBytes())
		limit = max(limit, repliesPercentMin*percent)
		if b.clientsMax.Int() != 0 { // The operator may allow more.
			limit = max(limit, b.limit())
		}
		if bytes <= modestReplyBytes {
			limit += modestRepliesPercent * percent
		}
		return limit - b.Used.Load()
	}}
}

const (
	// inputDivisor divides the limit of all clients' buffers to get the part for large writes. That leaves room for the
	// copies that a write needs on its way into the log, and keeps waiting writers from being evicted.
	inputDivisor  = 4
	inputBytesMax = 64 << 20
	// windowDivisor divides proposal-queue-bytes to get the largest window, because followers fill the leader's queue
	// too.
	windowDivisor = 8
)

func (b *Budget) newInflow(cfg *config.Config) *inflow.Control {
	return inflow.New(inflow.Config{
		InputBytes:     func() int64 { return min(b.limit()/inputDivisor, inputBytesMax) },
		WindowBytesMax: cfg.Bytes("proposal-queue-bytes") / windowDivisor,
		WriteTimeout:   func() time.Duration { return cfg.Duration("write-timeout-ms") },
	})
}

// WindowBytes returns how much input the streams of proxies may send ahead together, beyond the little that each may.
func (b *Budget) WindowBytes() int64 { return b.limit() / inputDivisor / 2 }

// Tight reports whether idle clients should give their buffers back.
func (b *Budget) Tight() bool { return b.Used.Load() > b.limit()/inputDivisor }

const (
	// copyMemoryDivisor divides the machine's memory to get what the copies of one lane may keep alive together.
	copyMemoryDivisor = 8
	// copyMemoryFallback stands for the machine's memory if that is unknown.
	copyMemoryFallback = 8 << 30
)

func newLongReads(onLarge func(running bool)) *longread.Limiter {
	limiter := longread.NewLimiter(sparethread.Regular(), 0) // SetMemoryLimit gives it its bytes.
	limiter.OnLarge = func(running bool) {
		if running {
			sparethread.Borrow()
		} else {
			sparethread.Return()
		}
		if onLarge != nil {
			onLarge(running)
		}
	}
	return limiter
}
