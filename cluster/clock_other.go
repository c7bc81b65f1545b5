//go:build !linux

package cluster

import "time"

var processStart = time.Now()

// Elapsed implements Clock.
func (*SystemClock) Elapsed() time.Duration { return time.Since(processStart) }
