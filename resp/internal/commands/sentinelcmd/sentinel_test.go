package sentinelcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

type roles struct {
	Roles
	master  *topology.Node
	removed bool
}

func (r roles) Topology() *topology.View { return &topology.View{Master: r.master, Removed: r.removed} }

func TestDiscovery(t *testing.T) {
	cmdtest.Run(t, Commands, Env{Session: new(session.Session), Config: config.New(), Roles: roles{master: &topology.Node{Host: "a", Port: 1}}}, `
		SENTINEL GET-MASTER-ADDR-BY-NAME mymaster => *2 $1 a $1 1
		SENTINEL GET-MASTER-ADDR-BY-NAME other => *-1
		SENTINEL MASTER other => -ERR No such master with that name
		SENTINEL RESET my* => :1
		SENTINEL remove mymaster => -ERR SENTINEL REMOVE is not supported: a node monitors only its own cluster`)
	cmdtest.Run(t, Commands, Env{Session: new(session.Session), Config: config.New(), Roles: roles{}}, `
		SENTINEL GET-MASTER-ADDR-BY-NAME mymaster => *-1
		SENTINEL MASTERS => *0`)
	cmdtest.Run(t, Commands, Env{Session: new(session.Session), Config: config.New(), Roles: roles{master: &topology.Node{Host: "a", Port: 1}, removed: true}}, `
		SENTINEL GET-MASTER-ADDR-BY-NAME mymaster => *-1`)
}
