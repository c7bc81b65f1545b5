package info

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Modules writes a line for each module of Redis whose commands are built in.
func (t *Text) Modules(modules []command.ModuleInfo) {
	for _, m := range modules {
		const rest = "api=1,filters=0,usedby=[],using=[],options=[]"
		t.Field("module", fmt.Sprintf("name=%s,ver=%d,%s", m.Name, m.Version, rest))
	}
}
