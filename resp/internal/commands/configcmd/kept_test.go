package configcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

// keeper is a node that has caught up with a state.
type keeper struct {
	Keeper
	state *keptsettings.State
}

func (k keeper) KeptSettings() *keptsettings.State { return k.state }
func (k keeper) SettingsUndecided() bool           { return false }
func (k keeper) OwnSettingsChanged()               {}

func TestGetShowsNoHalfOfAChange(t *testing.T) {
	e := newEnv(t, &node{})
	k := keeper{state: &keptsettings.State{Values: e.Config.Own()}}
	e.Keeper = k
	half := e.Config.Own() // The state machine is in the middle of a change of two settings.
	half[keptsettings.LFUDecay] = keptsettings.Value{Text: "7", Number: 7}
	e.Config.Keep(half)
	cmdtest.Run(t, Commands, e, `CONFIG GET LFU-decay-time lfu-log-factor => *4 $14 LFU-decay-time $1 1 $14 lfu-log-factor $2 10`)
}
