package ft

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/internal/search/plan"
)

// A cursor has all rows of its aggregation, as they were at its start. It lives on one node.

func cursorsOf(tx *engine.Tx) *live.Cursors {
	if tx.Logged() {
		panic(cmdargs.Error("ERR a cursor cannot be used in a transaction or a script that writes"))
	}
	return live.Of(tx.State).Cursors
}

// ifAbandoned takes a change of the cursors back if the read has to run again.
func ifAbandoned(tx *engine.Tx, undo func()) {
	if tx.Searches != nil {
		tx.Searches.Undo = append(tx.Searches.Undo, undo)
	}
}

func (rd *reading) openCursor(res *plan.Result, o plan.CursorOptions, r command.Reply) {
	cursorsOf(rd.tx) // Where cursors are refused, that must not depend on the number of rows.
	id := int64(0)
	if res.Len() > o.Count {
		id = rd.keepRows(res, o, o.Count)
	}
	writeBatch(r, res.Slice(0, o.Count), id)
}

// keepRows opens a cursor of which some rows count as read, and returns its id.
func (rd *reading) keepRows(res *plan.Result, o plan.CursorOptions, read int) (id int64) {
	tx, cursors := rd.tx, cursorsOf(rd.tx)
	c := live.Cursor{
		Prefixes: rd.status.Schema.Prefixes, CursorOptions: o, Rows: res,
		Read: read, Bytes: res.Bytes(), ExpireAt: tx.Clock + int64(o.IdleMillis),
	}
	rd.Spend(c.Bytes / 16)
	res.Detach()
	// The id is random, so that no other node takes it for one of its own. Its 46 bits fit into the 14 digits
	// that Lua prints.
	if id = cursors.Open(int64(tx.Rand()>>18)+1, c, tx.Clock); id == 0 {
		panic(cmdargs.Error("Too many cursors allocated for index, or their rows take too much memory"))
	}
	ifAbandoned(tx, func() { cursors.Take(id, 0) })
	return id
}

func writeBatch(r command.Reply, rows *plan.Result, next int64) {
	r.Array(2)
	rows.Write(r, command.IsRESP3(r))
	r.Int(next)
}

// takeCursor removes the cursor that a command names from the table.
func takeCursor(tx *engine.Tx, c *command.Call, unknown string) (id int64, cursor live.Cursor) {
	cursors := cursorsOf(tx)
	id, ok := command.ParseInt(c.Args[3])
	if !ok {
		panic(cmdargs.Error("Bad cursor ID"))
	}
	cursor, found := cursors.Take(id, tx.Clock)
	if !found {
		panic(cmdargs.Errorf(unknown, id))
	}
	if err := try(func() { authorize(tx, cursor.Prefixes, command.Access) }); err != nil {
		cursors.Put(id, cursor)
		panic(err)
	}
	taken := cursor
	ifAbandoned(tx, func() { cursors.Put(id, taken) })
	return id, cursor
}

func readCursor(tx *engine.Tx, c *command.Call, r command.Reply) {
	count := 0
	if args := cmdargs.Reader(copyArgs(c.Args[4:])); args.Take("COUNT") && len(args) == 1 {
		count = args.Int("COUNT", 1, math.MaxInt)
	} else if len(c.Args) > 4 {
		panic(cmdargs.Error(command.ErrSyntax))
	}
	id, cursor := takeCursor(tx, c, "Cursor not found, id: %d")
	if count > 0 {
		cursor.Count = count
	}
	rows := cursor.Rows.Slice(cursor.Read, cursor.Count)
	cursor.Read, cursor.ExpireAt = cursor.Read+rows.Len(), tx.Clock+int64(cursor.IdleMillis)
	if cursor.Read < cursor.Rows.Len() {
		cursorsOf(tx).Put(id, cursor)
	} else {
		id = 0
	}
	if tx.Afford(rows.Len()*engine.ElementSteps) && tx.AffordBytes(rows.Bytes()) {
		writeBatch(r, rows, id)
	}
}

func deleteCursor(tx *engine.Tx, c *command.Call, r command.Reply) {
	takeCursor(tx, c, "Cursor does not exist, id: %d")
	r.Simple("OK")
}
