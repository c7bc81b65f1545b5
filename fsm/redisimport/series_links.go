package redisimport

import (
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// LinksOf returns the ends of rules in the payload of a time series, whether or not those are in force. Any other
// payload has none.
func LinksOf(payload []byte) seriesinfo.Links {
	s, err := series.FromPayload(payload)
	if s == nil || err != nil {
		return seriesinfo.Links{}
	}
	return s.Links()
}
