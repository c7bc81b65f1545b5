package sets

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes sets to the state machine.
var Type = &datatype.Type{
	Values: store.SetType, Commands: Commands, Import: importSet,
	View: command.View{
		Length: []string{"SCARD"}, Fetch: []string{"SSCAN"}, Paging: command.ByCursor,
		Columns: []string{"Member"},
	},
}

func importSet(in *rdb.Reader, key string, to datatype.Sink) error {
	p := datatype.Batch{To: to, Head: datatype.Args("SADD", key)}
	for member := range in.Elements() {
		if err := p.Add(member); err != nil {
			return err
		}
	}
	return p.Flush()
}
