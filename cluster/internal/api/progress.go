package api

import (
	"fmt"
	"time"
)

// StuckAfter is how long a member may stay behind another one without advancing before it counts as stuck.
const StuckAfter = 5 * time.Second

// Stuck describes a member that lacks what another one has applied, and has not advanced for StuckAfter or longer.
type Stuck struct {
	Millis int64  `json:"ms"`
	Cause  string `json:"cause"`
}

// String is a sentence about the member for an operator.
func (s Stuck) String() string {
	return fmt.Sprintf("it is stuck, and has applied nothing for %s while others have: %s",
		(time.Duration(s.Millis) * time.Millisecond).Round(time.Second), s.Cause)
}

// The causes of being stuck that a node's status shows, whatever its build.
const (
	CauseDiskFull = "its disk is too full to take entries"
	CauseParked   = "it is parked at an entry"
)

// NeedsSnapshot reports whether the leader no longer has the entry that follows a member's last one.
func NeedsSnapshot(lastIndex uint64, leader *NodeStatus) bool { return lastIndex+1 < leader.FirstIndex }
