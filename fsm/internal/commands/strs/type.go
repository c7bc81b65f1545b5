package strs

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes strings to the state machine.
var Type = &datatype.Type{
	Values: store.StringType, Commands: Commands, Import: importString,
	View: command.View{
		Length: []string{"STRLEN"}, Fetch: []string{"GETRANGE"}, Paging: command.ByBytes,
		Columns: []string{"Value"},
	},
}

func importString(in *rdb.Reader, key string, to datatype.Sink) error {
	whole, size, pieces := in.String()
	if pieces == nil {
		return to.Send(datatype.Args("SET", key, whole))
	}
	at := int64(0)
	var buf []byte
	for piece := range pieces {
		if buf = append(buf, piece...); len(buf) < datatype.PartBytesGoal {
			continue
		}
		// The next SETRANGE fills a gap with zeros, of which a bitmap may have hundreds of megabytes.
		if isLast := int(at)+len(buf) == size; isLast || len(bytes.TrimLeft(buf, "\x00")) > 0 {
			if err := to.Send(datatype.Args("SETRANGE", key, at, buf)); err != nil {
				return err
			}
		}
		at += int64(len(buf))
		buf = buf[:0]
	}
	return to.Send(datatype.Args("SETRANGE", key, at, buf))
}
