package config

import (
	"strings"
	"unicode"
)

const (
	zoneBytesMax        = 128
	leaderZonesBytesMax = 1024
)

var siteSettings = []*Setting{
	text("zone", "", "the site or availability zone of this node: nodes that may fail together have the same one").
		alias("availability-zone").checked("one line of at most 128 bytes", oneLine(zoneBytesMax)),
	words("leader-zones", "", "zones in which the leader should be, the best first, separated by commas; empty for any").
		checked("names of zones, separated by commas", oneLine(leaderZonesBytesMax)).clusterWide(),
	boolean("standby", false, "join as a non-voter and stay one until an operator promotes it; ignored once it is a member").
		optionalValue().needsRestart(),
}

// oneLine refuses control characters, which would break the lines of INFO.
func oneLine(bytesMax int) func(*value) error {
	return func(v *value) error {
		if strings.ContainsFunc(v.text, unicode.IsControl) {
			return badValue("argument must not contain control characters")
		}
		return maxLen(bytesMax)(v)
	}
}

// LeaderZones reads leader-zones, whose names may be separated by commas or spaces.
func (c *Config) LeaderZones() []string {
	return strings.FieldsFunc(c.String("leader-zones"), func(r rune) bool { return r == ',' || r == ' ' })
}
