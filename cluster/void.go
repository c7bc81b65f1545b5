package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
)

// VoidedBy returns the index of the entry that l makes void, or 0. A tool that replays a node's log must skip that one.
func VoidedBy(l *raft.Log) uint64 { return poison.Voids(l) }
