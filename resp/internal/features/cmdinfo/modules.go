package cmdinfo

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// WriteModules writes the reply of MODULE LIST.
func WriteModules(w *wire.Writer, modules []command.ModuleInfo) {
	w.Array(len(modules))
	for _, m := range modules {
		w.Map(4)
		w.StringField("name", m.Name)
		w.IntField("ver", int(m.Version))
		w.StringField("path", "")
		w.BulkString("args")
		w.Array(0)
	}
}
