package simtest

import (
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
)

// Disk is the data directory of one node. It implements cluster.Storage. Safe for concurrent use.
//
// A crash preserves all synced writes and a random prefix of the later ones, including those in progress. The last of
// them may be torn.
type Disk = simdisk.Disk

// ErrDisk is an injected disk failure. As in package storage, every later write fails too.
var ErrDisk = simdisk.ErrDisk

// checkerOf returns the checker of the cluster that a disk belongs to.
func checkerOf(d *Disk) *checker { return d.Observer.(*checker) }

// BeforeWrite implements simdisk.Observer.
func (ck *checker) BeforeWrite() { ck.beforeWrite() }

// throttledDiskFault slows the leader's disk for long enough that it hands over.
func throttledDiskFault(s *Sim) {
	m := s.leaderOrAny()
	m.Disk().SetLatency(s.Between(200*time.Millisecond, 2*time.Second))
	time.Sleep(s.Between(3*time.Second, 8*time.Second))
	m.Disk().SetLatency(0)
}

func savedProgress(d *Disk) (s rollback.State) {
	_ = d.LoadProgress(&s) // SaveProgress has encoded it.
	return s
}
