package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/outbound"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/thrifty"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/internal/base/contract/capability"
	"github.com/redoubtdb/redoubt/transport"
)

// These parts declare an optional capability themselves. The real and the simulated implementations must have it too.
var (
	_ diskspace.FileSystem = capability.Storage[ApplyProgress](nil)
	_ rollback.Store       = capability.Storage[ApplyProgress](nil)
	_ thrifty.Link         = capability.Pipeline(nil)
	_ outbound.Base        = (*transport.RaftTransport)(nil)
)
