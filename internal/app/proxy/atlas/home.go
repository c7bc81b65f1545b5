package atlas

import (
	"cmp"
	"slices"
	"time"
)

const (
	// downAfter is how long a shard may lack a leader and stay the home. It outlasts an election, and ends before the
	// commands that wait for it are given up.
	downAfter = 2 * time.Second
	// steadyAfter is how long a shard must be back before it takes over from a home that works.
	steadyAfter = 10 * time.Second
)

// health is the recent history of a shard.
type health struct {
	led               bool
	lastLed, lastDown time.Time
}

func (h *health) review(now time.Time) {
	if h.led {
		h.lastLed = now
	} else if h.down(now) {
		h.lastDown = now
	}
}

func (h *health) down(now time.Time) bool { return now.Sub(h.lastLed) >= downAfter }

// chooseHome takes the cluster's first shard, or else the one with the lowest id, of those that work. All proxies must
// come to the same choice, because a node counts only its own subscribers. present is nil at the start.
func chooseHome(now time.Time, byID []*shard, present *shard, firstShard string) *shard {
	fitness := func(s *shard) int {
		switch {
		case s.down(now) && s == present:
			return 1
		case s.down(now):
			return 0
		case s == present, present == nil, s.led && now.Sub(s.lastDown) >= steadyAfter:
			return 3
		}
		return 2
	}
	best := slices.MaxFunc(byID, func(p, q *shard) int { return cmp.Compare(fitness(p), fitness(q)) })
	for _, s := range byID {
		if s.id == firstShard && fitness(s) == fitness(best) {
			return s
		}
	}
	return best
}
