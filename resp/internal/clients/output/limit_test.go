package output

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// The soft limit applies only to a buffer that stays above it for the whole time.
func TestSoftLimit(t *testing.T) {
	limit := config.OutputLimit{SoftBytes: 10, SoftTime: time.Second}
	var since time.Time
	for second, size := range []int64{11, 11, 10, 11, 11, 11} {
		if over := OverLimit(limit, size, &since, time.Unix(int64(second), 0)); over != (second == 5) {
			t.Errorf("second %d: over the limit is %t", second, over)
		}
	}
}
