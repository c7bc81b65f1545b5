package compaction

import (
	"testing"
	"time"
)

func TestBulkLoadIsDetected(t *testing.T) {
	var b bulkLoad
	now, logged, memory := time.Now(), int64(0), int64(0)
	for _, step := range []struct {
		what           string
		after          time.Duration
		logged, memory int64
		want           bool
	}{
		{"slow growth", time.Second, 1 << 10, 1 << 10, false},
		{"mostly overwrites", time.Second, 10 << 20, 3 << 20, false},
		{"new keys", time.Second, 10 << 20, 9 << 20, true},
		{"a short pause", time.Second, 0, 0, true},
		{"overwrites after the load", bulkPause, 10 << 20, 0, false},
	} {
		now, logged, memory = now.Add(step.after), logged+step.logged, memory+step.memory
		if got := b.observe(now, logged, memory); got != step.want {
			t.Errorf("%s: got %v, want %v", step.what, got, step.want)
		}
	}
}
