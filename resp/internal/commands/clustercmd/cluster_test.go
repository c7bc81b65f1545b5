package clustercmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

type roles struct {
	Roles
	serves bool
}

func (r roles) ServesClusterClients() bool { return r.serves }
func (r roles) SlotsUnknown() bool         { return true }

func TestOutsideClusterMode(t *testing.T) {
	e := Env{Session: cmdtest.Session(t, 1), Roles: roles{}}
	cmdtest.Run(t, Commands, e, `
		CLUSTER HELP => -ERR This instance has cluster support disabled
		READONLY => -ERR This instance has cluster support disabled`)
	e.Session.Capa.Redirect = true
	cmdtest.Run(t, Commands, e, `READONLY => +OK`)
	if !e.Session.ReadOnly {
		t.Error("the session is not read-only")
	}
}

// A node that does not know its slots yet sends clients to another, and answers what needs no slots.
func TestSlotsUnknown(t *testing.T) {
	cmdtest.Run(t, Commands, Env{Roles: roles{serves: true}}, `
		CLUSTER SLOTS => -LOADING...
		CLUSTER COUNTKEYSINSLOT 1 => -LOADING...
		CLUSTER KEYSLOT somekey => :11058
		CLUSTER FORGET x => -ERR CLUSTER FORGET is not supported: ...`)
}
