package errcode

import "strings"

// DeniesCommand reports whether a server lacks the command of a name in lower case, or its ACL keeps the user from
// that command, as opposed to a key or a database.
func (r Reply) DeniesCommand(name string) bool {
	return r.Is(UnknownCommand) || r.Is(NoPerm, Err) && strings.Contains(strings.ToLower(r.Detail()), "'"+name+"'")
}
