package redisimport

import (
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// CutCrossingRules removes the rules that cross slots from a call that creates a time series, and returns their
// destinations.
func CutCrossingRules(c *Call) (destinations []string) {
	if len(c.Args) >= 4 && is(c.Args[0], "restore") {
		c.Args[3], destinations = series.CutCrossingRules(c.Key, c.Args[3])
	}
	return destinations
}

// WithLinks completes the DUMP of a time series with what TS.INFO says of its rules, which DUMP leaves out.
func WithLinks(payload []byte, links seriesinfo.Links) ([]byte, error) {
	s, err := series.FromPayload(payload)
	if s == nil || err != nil {
		return payload, err
	}
	return s.PayloadWith(links)
}
