package streams

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type describes streams to the state machine.
var Type = &datatype.Type{
	Values: store.StreamType, Commands: Commands, Containers: Containers, Import: importStream,
	View: command.View{
		Length: []string{"XLEN"}, Fetch: []string{"XRANGE"}, Paging: command.ByID,
		Columns: []string{"ID", "Field", "Value"},
	},
}

func importedID(id rdb.ID) string { return fmt.Sprintf("%d-%d", id.Ms, id.Seq) }

// importStream recreates a stream, except for pending entries that have been deleted, which no command can recreate.
func importStream(in *rdb.Reader, key string, to datatype.Sink) error {
	s, added := in.Stream(), int64(0)
	for node := range s.Nodes {
		for e := range node.Entries {
			if e.Deleted {
				continue
			}
			if err := to.Send(append(datatype.Args("XADD", key, importedID(e.ID)), e.Fields...)); err != nil {
				return err
			}
			added++
		}
	}
	tail := s.Tail()
	setTail := func() error {
		if tail.Old {
			return to.Send(datatype.Args("XSETID", key, importedID(tail.Last)))
		}
		return to.Send(datatype.Args("XSETID", key, importedID(tail.Last), "ENTRIESADDED", tail.Added,
			"MAXDELETEDID", importedID(tail.MaxDeleted)))
	}
	for g := range s.Groups {
		if err := importGroup(g, key, to); err != nil {
			return err
		}
		if g.Read <= added {
			continue
		}
		// XGROUP has capped the counter at the entries sent. XSETID cannot come first, since it creates no stream.
		if err := setTail(); err != nil {
			return err
		}
		if err := to.Send(datatype.Args("XGROUP", "SETID", key, g.Name, importedID(g.Last), "ENTRIESREAD", g.Read)); err != nil {
			return err
		}
	}
	return setTail()
}

func importGroup(g *rdb.Group, key string, to datatype.Sink) error {
	create := datatype.Args("XGROUP", "CREATE", key, g.Name, importedID(g.Last), "MKSTREAM", "ENTRIESREAD", g.Read)
	if err := to.Send(create); err != nil {
		return err
	}
	for c := range g.Consumers {
		name := c.Name
		if err := to.Send(datatype.Args("XGROUP", "CREATECONSUMER", key, g.Name, name)); err != nil {
			return err
		}
		for p := range c.Pending {
			if err := to.Send(datatype.Args("XCLAIM", key, g.Name, name, "0", importedID(p.ID),
				"TIME", p.Delivered, "RETRYCOUNT", p.Deliveries, "JUSTID", "FORCE")); err != nil {
				return err
			}
		}
	}
	return nil
}
