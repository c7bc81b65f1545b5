package zones

import (
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// Copy is a member as the leader sees it.
type Copy struct {
	ID, Zone       string
	Voter, Witness bool
	Up             bool
	// Lag returns the age of the oldest write that the member lacks, or false if it has never said what it has.
	Lag func() (time.Duration, bool)
}

// Costs says what the loss of each zone would cost, in the order of their names. Members without a zone survive all.
func Costs(members []Copy) (out []api.ZoneStatus) {
	names, voters := make(map[string]bool), 0
	for _, m := range members {
		if m.Zone != "" {
			names[m.Zone] = true
		}
		if m.Voter {
			voters++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		out = append(out, costOf(name, members, voters/2+1))
	}
	return out
}

func costOf(zone string, members []Copy, quorum int) api.ZoneStatus {
	z := api.ZoneStatus{Name: zone}
	left, serves := 0, false
	for _, m := range members {
		switch {
		case m.Zone == zone:
			z.Members = append(z.Members, m.ID)
			if m.Voter {
				z.Voters++
			}
		case m.Voter && m.Up:
			left, serves = left+1, serves || !m.Witness
		}
	}
	slices.Sort(z.Members)
	switch {
	case left >= quorum && serves:
		z.Cost = api.CostNothing
	case z.Voters < quorum: // Every commit needs a voter outside the zone.
		z.Cost = api.CostAvailability
	default:
		z.Cost, z.LossMillis = bestCopy(zone, members)
	}
	return z
}

func bestCopy(lost string, members []Copy) (_ api.ZoneCost, millis int64) {
	var lags []time.Duration
	for _, m := range members {
		if m.Zone == lost {
			continue
		}
		if lag, known := m.Lag(); known {
			lags = append(lags, lag)
		}
	}
	if len(lags) == 0 {
		return api.CostAllData, 0
	}
	return api.CostRecentWrites, max(1, slices.Min(lags).Milliseconds())
}
