package server

import (
	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/ability"
)

// The RESP server would do without a missing ability in silence.
var (
	_ ability.Backend      = (*backend)(nil)
	_ ability.ModuleExport = (*cluster.Export)(nil)
)
