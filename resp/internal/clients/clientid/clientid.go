// Package clientid numbers the clients of one process, so that at the standalone port an id names the same client on
// every node, and none after a restart (ADR 58).
//
// Each client has a serial number from 1, which is its id at the other ports. Its cluster id is that number plus a base
// that the process draws at random. So it needs no leader and no disk. With a million open connections in the cluster,
// the chance that a given id names a wrong one is about one in 80 million.
package clientid

import (
	"math/rand/v2"
	"sync/atomic"
)

// A base lies between these, so that serial numbers stay below all cluster ids, and those within the 14 digits that
// Lua prints of a number.
const (
	baseMin = 10_000_000_000_000
	baseMax = 90_000_000_000_000
)

// Source gives out the ids of a process. It is safe for concurrent use.
type Source struct {
	base int64
	last atomic.Int64
}

// NewSource returns a Source with a new base.
func NewSource() *Source { return &Source{base: baseMin + rand.Int64N(baseMax-baseMin)} }

// Next returns the id of a new client, which is its cluster id at the standalone port.
func (s *Source) Next(standalone bool) int64 {
	serial := s.last.Add(1)
	if standalone {
		return s.base + serial
	}
	return serial
}

// ClusterID returns the id by which the standalone port knows the client that has the given one.
func (s *Source) ClusterID(id int64) int64 {
	if id < baseMin {
		return s.base + id
	}
	return id
}

// Serial returns the serial number that a cluster id has in this process, or 0 if it can have none.
func (s *Source) Serial(clusterID int64) int64 {
	if clusterID <= s.base || clusterID-s.base > s.last.Load() {
		return 0
	}
	return clusterID - s.base
}
