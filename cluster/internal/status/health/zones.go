package health

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// farLagMax is how far the best copy outside a zone may be behind before that is a problem.
const farLagMax = 10 * time.Second

// evaluateZones sets the leader's view of the zones, and reports where the layout does less than it seems to promise.
// That the loss of one of two sites stops writes is no problem, because no layout avoids it.
func evaluateZones(out *api.ClusterStatus, answers []*api.NodeStatus) {
	report := func(format string, a ...any) { out.Problems = append(out.Problems, fmt.Sprintf(format, a...)) }
	var leader *api.SiteReport
	for _, a := range answers {
		if a != nil && a.ID == out.LeaderID {
			leader = a.Site
		}
	}
	if leader == nil {
		return
	}
	out.Zones = leader.Zones
	voting := 0
	for _, z := range out.Zones {
		voting += min(z.Voters, 1)
	}
	for _, z := range out.Zones {
		stale := time.Duration(z.LossMillis)*time.Millisecond > farLagMax || z.Cost == api.CostAllData
		if voting >= 3 && z.Cost != api.CostNothing || len(out.Zones) > 1 && stale {
			report("the loss of zone %s would cost %s", z.Name, z.CostText())
		}
	}
	for _, a := range answers {
		if a == nil || a.Site == nil {
			continue
		}
		if a.Site.Zone == "" && len(out.Zones) > 0 {
			report("node %s has no zone, so it is taken to survive the loss of any", a.ID)
		}
		if a.Site.LeaderZones != leader.LeaderZones {
			report("nodes %s and %s have different values of leader-zones", out.LeaderID, a.ID)
		}
	}
}
