package api

import (
	"fmt"
	"time"
)

// ZoneCost is what the loss of a zone would cost.
type ZoneCost string

// The costs, from the least to the greatest.
const (
	CostNothing      ZoneCost = "nothing"
	CostAvailability ZoneCost = "availability"  // writes stop until it is back, but another zone has all of them
	CostRecentWrites ZoneCost = "recent-writes" // writes stop, and the newest are nowhere else
	CostAllData      ZoneCost = "all-data"      // no other zone has a copy
)

// ZoneStatus describes a zone, and what its loss would cost at this moment.
type ZoneStatus struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
	Voters  int      `json:"voters"`
	Cost    ZoneCost `json:"loss"`
	// LossMillis is how far the best copy outside the zone is behind. It is set with CostRecentWrites.
	LossMillis int64 `json:"loss_ms,omitempty"`
}

// CostText completes the sentence "Its loss would cost".
func (z ZoneStatus) CostText() string {
	switch z.Cost {
	case CostAvailability:
		return "writes until it is back"
	case CostRecentWrites:
		span := fmt.Sprintf("%d ms", z.LossMillis)
		if lag := time.Duration(z.LossMillis) * time.Millisecond; lag >= 10*time.Second {
			span = lag.Round(time.Second).String()
		}
		return "writes until it is back, or the last " + span + " of writes if it is gone for good"
	case CostAllData:
		return "all data: no node outside it has a copy"
	}
	return string(z.Cost)
}

// LogEnd says how far a node's log goes.
type LogEnd struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Committed is the last index that the node knows to be committed.
	Committed uint64 `json:"committed_index"`
	// TimeMillis is the log time of the newest write.
	TimeMillis int64 `json:"time_ms"`
}

// SiteReport is the part of a node's status that concerns zones. It does not depend on the applied log, which a node
// that has restarted without a leader lacks.
type SiteReport struct {
	Zone        string `json:"zone,omitempty"`
	LeaderZones string `json:"leader_zones,omitempty"`
	Log         LogEnd `json:"log"`
	// Zones is set on the leader.
	Zones []ZoneStatus `json:"zones,omitempty"`
}
