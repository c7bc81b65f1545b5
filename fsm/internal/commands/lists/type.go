package lists

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes lists to the state machine.
var Type = &datatype.Type{
	Values: store.ListType, Commands: Commands, Import: importList,
	View: command.View{
		Length: []string{"LLEN"}, Fetch: []string{"LRANGE"}, Paging: command.ByRank,
		Columns: []string{"Index", "Element"},
	},
}

// importList trims the list to its expected length before each part, so that resending a part is idempotent.
func importList(in *rdb.Reader, key string, to datatype.Sink) error {
	p := datatype.Batch{To: to, Head: datatype.Args("RPUSH", key)}
	for elem := range in.Elements() {
		if p.Pending == 0 && p.Sent > 0 {
			if err := to.SendWithNext(datatype.Args("LTRIM", key, int64(0), p.Sent-1)); err != nil {
				return err
			}
		}
		if err := p.Add(elem); err != nil {
			return err
		}
	}
	return p.Flush()
}
