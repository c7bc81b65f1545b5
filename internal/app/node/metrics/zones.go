package metrics

import (
	"math"

	"github.com/redoubtdb/redoubt/cluster"
)

// perZone defines a metric that the leader has for each zone. Its label is not "zone", which many setups give to the
// scraped node itself.
func perZone(name, help string, value func(cluster.ZoneStatus) float64) family {
	write := func(p *snapshot, put func(float64, ...string)) {
		for _, z := range p.zones {
			put(value(z), z.Name)
		}
	}
	return family{Name: name, Type: Gauge, Help: help, Labels: []string{"zone_name"}, write: write}
}

var zoneFamilies = []family{
	perZone("redoubt_zone_voters", "voters in the zone; only the leader reports zones",
		func(z cluster.ZoneStatus) float64 { return float64(z.Voters) }),
	perZone("redoubt_zone_loss_stops_writes", "1 if the loss of the zone would stop writes",
		func(z cluster.ZoneStatus) float64 { return boolValue(z.Cost != cluster.CostNothing) }),
	perZone("redoubt_zone_loss_seconds", "span of the newest writes that only this zone has; +Inf if it has the only copies",
		func(z cluster.ZoneStatus) float64 {
			if z.Cost == cluster.CostAllData {
				return math.Inf(1)
			}
			return float64(z.LossMillis) / 1000
		}),
}
