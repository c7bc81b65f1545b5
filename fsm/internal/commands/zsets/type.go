package zsets

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes sorted sets to the state machine.
var Type = &datatype.Type{
	Values: store.ZSetType, Commands: Commands, Import: importZSet,
	View: command.View{
		Length: []string{"ZCARD"}, Fetch: []string{"ZRANGE", "WITHSCORES"}, Paging: command.ByRank,
		Columns: []string{"Rank", "Member", "Score"},
	},
}

func importZSet(in *rdb.Reader, key string, to datatype.Sink) error {
	p := datatype.Batch{To: to, Head: datatype.Args("ZADD", key)}
	for member, score := range in.Scores() {
		if err := p.Add(strconv.AppendFloat(nil, score, 'g', -1, 64), member); err != nil {
			return err
		}
	}
	return p.Flush()
}
