package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/rollback"
	"github.com/redoubtdb/redoubt/cluster/internal/thrifty"
	"github.com/redoubtdb/redoubt/internal/base/capability"
)

// These parts declare an optional capability themselves. The real and the simulated implementations must have it too.
var (
	_ diskspace.FileSystem = capability.Storage[ApplyProgress](nil)
	_ rollback.Store       = capability.Storage[ApplyProgress](nil)
	_ thrifty.Link         = capability.Pipeline(nil)
)
