package output

import (
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// Meter counts the bytes of one client's buffer, and adds them to a total for all clients.
type Meter struct {
	atomic.Int64
	Total *atomic.Int64
}

// Grow adds n bytes, which may be negative, to both counts.
func (m *Meter) Grow(n int64) {
	m.Add(n)
	m.Total.Add(n)
}

// OverLimit reports whether bytes exceeds the hard limit, or has exceeded the soft limit for too long. It keeps the
// time at which the soft limit was crossed in over.
func OverLimit(limit config.OutputLimit, bytes int64, over *time.Time, now time.Time) bool {
	switch {
	case limit.HardBytes > 0 && bytes > limit.HardBytes:
		return true
	case limit.SoftBytes == 0 || bytes <= limit.SoftBytes:
		*over = time.Time{}
	case over.IsZero():
		*over = now
	case now.Sub(*over) > limit.SoftTime:
		return true
	}
	return false
}
