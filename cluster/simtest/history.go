package simtest

import (
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/vtime"
	"github.com/redoubtdb/redoubt/internal/testkit/registers"
)

type (
	// History records what clients did to registers (SET and GET of keys), for a linearizability check. Safe for
	// concurrent use.
	History = registers.History
	// OpStart records when an operation was invoked.
	OpStart = registers.OpStart
)

// NewHistory returns an empty history.
func (s *Sim) NewHistory() *History { return registers.New(vtime.Start, s.trace.window) }
