package simtest

import (
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/vtime"
)

// Clock is a node's clock: the bubble's elapsed time and a wall clock that may be wrong. It implements cluster.Clock.
// Safe for concurrent use.
type Clock = vtime.Clock

// SinceStart converts t to the time since the run began, as printed in traces.
func SinceStart(t time.Time) time.Duration { return t.Sub(vtime.Start) }
