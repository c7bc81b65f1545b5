//go:build !linux

package sysclock

import "time"

var processStart = time.Now()

// Elapsed implements api.Clock.
func (*Clock) Elapsed() time.Duration { return time.Since(processStart) }
