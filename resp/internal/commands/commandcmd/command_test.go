package commandcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

func TestDescribesTheTable(t *testing.T) {
	table := cmdtest.Table(Commands)
	table.Add(&command.Spec{Name: "get", Arity: 2, Keys: []command.KeySpec{{Flags: command.RO, Index: 1, Step: 1}}})
	cmdtest.Run(t, Commands, Env{Table: table}, `
		COMMAND COUNT => :2
		COMMAND LIST FILTERBY PATTERN g* => *1 $3 get
		COMMAND LIST FILTERBY MODULE x => *0
		COMMAND INFO nothing GET => *2 $-1 *10 $3 get :2...
		COMMAND GETKEYS get k => *1 $1 k
		COMMAND GETKEYS get k l => -ERR Invalid number of arguments specified for command
		COMMAND GETKEYS command count => -ERR The command has no key arguments`)
}
