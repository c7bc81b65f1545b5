// Package statscmd is SLOWLOG, COMMANDLOG, LATENCY and HOTKEYS: the commands that show what this node has recorded
// about its calls. SLOWLOG and COMMANDLOG never ask the backend, so they are safe under the state machine's lock.
package statscmd

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/observe/callstats"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Env is what the handlers may use.
type Env struct {
	Calls    *callstats.Recorder
	Counters *stats.Counters
	Config   *config.Config
	Roles    interface{ ClusterMode() bool }
	Now      func() time.Time
}
