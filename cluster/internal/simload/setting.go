// Package simload has what the random simulations of one shard and of several share: the setting that a seed draws, the
// workloads for every type, PUBLISH and feeds, and the line that sums up a run. Only tests import it.
package simload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// Layout says how the nodes are spread over zones.
type Layout string

// The layouts. In each, n1 is in the zone that should lead.
const (
	NoZones     Layout = "no zones"
	ThreeZones  Layout = "three zones"
	LeaderZones Layout = "three zones, of which two should lead"
	// FarSite has all voters in one zone. The nodes whose names start with "far" are standbys in another.
	FarSite Layout = "a far site"
)

// Setting is the part of the nodes' configuration that a seed draws.
type Setting struct {
	Layout Layout
	// EntryBytes is the limit of a log entry, or 0 for the default.
	EntryBytes int
}

// Draw returns a setting. smallEntries is the least limit of an entry with which the rest of the simulation works. It
// is far below what a server accepts, because large values make digests, and so the simulation, slow.
func Draw(seed uint64, smallEntries int) Setting {
	rng := rand.New(rand.NewPCG(seed, 5))
	s := Setting{Layout: []Layout{NoZones, ThreeZones, LeaderZones, FarSite}[seed%4]}
	if rng.IntN(4) != 0 {
		s.EntryBytes = smallEntries + rng.IntN(smallEntries)
	}
	return s
}

// Tune applies the setting to a node.
func (s Setting) Tune(id string, c *cluster.Config) {
	if s.EntryBytes != 0 {
		c.EntryBytesMax, c.BatchBytesGoal = s.EntryBytes, s.EntryBytes/2
	}
	number, _ := strconv.Atoi(id[1:])
	switch s.Layout {
	case FarSite:
		c.Placement.Zone = "a"
		if slices.Contains(standbys, id) {
			c.Placement.Zone, c.Placement.Standby = "b", true
		}
	case LeaderZones:
		c.Placement.LeaderZones = []string{"a", "b"}
		fallthrough
	case ThreeZones:
		c.Placement.Zone = []string{"c", "a", "b"}[number%3]
	}
}

var standbys = []string{"far1", "far2"}

// AddStandbys adds the far site, if the layout has one, to a cluster whose voters run.
func (s Setting) AddStandbys(sim *simtest.Sim) {
	if s.Layout == FarSite {
		for _, id := range standbys {
			sim.Join(id)
		}
	}
}

// LinkFaults returns simtest.LinkFaults, with those of zones if there are any.
func (s Setting) LinkFaults() []simtest.Fault {
	if s.Layout == NoZones {
		return simtest.LinkFaults
	}
	return slices.Concat(simtest.LinkFaults, simtest.ZoneFaults)
}

func (s Setting) String() string {
	if s.EntryBytes == 0 {
		return string(s.Layout)
	}
	return fmt.Sprintf("%s, entries of %d bytes", s.Layout, s.EntryBytes)
}
