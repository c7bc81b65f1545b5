package server

import (
	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/ability"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// The RESP server would do without a missing ability in silence.
var (
	_ link.ClusterNamer    = (*backend)(nil)
	_ ability.Backend      = (*backend)(nil)
	_ ability.ModuleExport = (*cluster.Export)(nil)
)
