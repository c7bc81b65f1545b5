package cluster

import "time"

// The machine's cleaner runs as entries are applied. What a snapshot leaves behind must go without writes too. One step
// every cleanBusyPeriod takes about a tenth of a core.
const (
	cleanBusyPeriod = 2 * time.Millisecond
	cleanIdlePeriod = time.Second
)

// cleanMachine runs until the node stops.
func (n *Node) cleanMachine() {
	more := false
	period := func() time.Duration {
		if more {
			return cleanBusyPeriod
		}
		return cleanIdlePeriod
	}
	n.life.Every(period, func() { more = n.machine.Clean() })
}
