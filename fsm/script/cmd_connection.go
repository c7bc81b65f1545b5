package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
)

// ConnectionTable lists the connection commands that are reimplemented here for scripts, so that they use log time and
// the script's selected database.
var (
	ConnectionTable    = command.NewTable()
	connectionCommands = map[*command.Spec]func(run *scriptRun, args [][]byte, r command.Reply){}
)

func init() {
	for _, c := range []struct {
		syntax string
		arity  int
		group  string
		run    func(run *scriptRun, args [][]byte, r command.Reply)
	}{
		{"ping", -1, "connection", scriptPing}, {"echo", 2, "connection", scriptEcho}, {"time", 1, "server", scriptTime},
		{"select index", 2, "connection", scriptSelect},
	} {
		spec := &command.Spec{Syntax: c.syntax, Arity: c.arity, Flags: command.Fast, Group: c.group}
		ConnectionTable.Add(spec)
		connectionCommands[spec] = c.run
	}
}

func scriptPing(_ *scriptRun, args [][]byte, r command.Reply) {
	switch {
	case len(args) > 2:
		r.Error("ERR wrong number of arguments for 'ping' command")
	case len(args) == 2:
		r.Bulk(args[1])
	default:
		r.Simple("PONG")
	}
}

func scriptEcho(_ *scriptRun, args [][]byte, r command.Reply) { r.Bulk(args[1]) }

func scriptSelect(run *scriptRun, args [][]byte, r command.Reply) {
	n, ok := command.ParseInt(args[1])
	switch {
	case !ok:
		r.Error(command.ErrNotInteger)
	case n < 0 || n >= int64(len(run.tx.State.DBs)):
		r.Error(command.ErrDBIndex)
	default:
		run.tx.SelectDB(int(n))
		r.Simple("OK")
	}
}
