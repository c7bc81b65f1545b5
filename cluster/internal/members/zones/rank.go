// Package zones knows what the members' zones mean (docs/adr/0056): how well each member suits as the leader, when the
// leader should hand over to a better one, and what the loss of a zone would cost. None of it affects safety.
package zones

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
)

// The ranks of members that should not lead. They are beyond the place of any zone in a list.
const (
	rankOutside = 1000 + iota
	rankAvoidsLead
	rankWitness

	// Ranks is higher than any rank.
	Ranks
)

// Rank orders the members as leaders by a list of zones, which is a fsm.Member.LeaderZones. Lower is better.
func Rank(leaderZones string, m fsm.Member) int {
	switch {
	case m.Witness:
		return rankWitness
	case m.AvoidsLead:
		return rankAvoidsLead
	case leaderZones == "":
		return 0
	}
	if i := slices.Index(strings.Split(leaderZones, ","), m.Zone); i >= 0 {
		return min(i, rankOutside)
	}
	return rankOutside
}
