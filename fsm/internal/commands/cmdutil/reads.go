package cmdutil

import "github.com/redoubtdb/redoubt/fsm/command"

// StoresNothing is the command.Spec.OnlyReads of commands that write only with STORE or STOREDIST. It does not parse
// the options, because a mistake would change the state outside the log. A call whose pattern or member happens to be
// one of these words just goes through the log.
func StoresNothing(args [][]byte) bool {
	return !command.HasWord(args[2:], "store", "storedist")
}
