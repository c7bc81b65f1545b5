package hashes

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes hashes to the state machine.
var Type = &datatype.Type{
	Values: store.HashType, Commands: Commands, Import: importHash,
	View: command.View{
		Length: []string{"HLEN"}, Fetch: []string{"HSCAN"}, Paging: command.ByCursor,
		Columns: []string{"Field", "Value"},
	},
}

func importHash(in *rdb.Reader, key string, to datatype.Sink) error {
	p := datatype.Batch{To: to, Head: datatype.Args("HSET", key)}
	for field := range in.Fields() {
		if err := p.Add(field.Name, field.Value); err != nil {
			return err
		}
		if field.Deadline == 0 {
			continue
		}
		err := p.Flush()
		if err == nil {
			err = to.Send(datatype.Args("HPEXPIREAT", key, field.Deadline, "FIELDS", "1", field.Name))
		}
		if err != nil {
			return err
		}
	}
	return p.Flush()
}
