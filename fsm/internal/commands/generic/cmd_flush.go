package generic

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

var flushCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "flushdb async[ASYNC@4.0.0 | SYNC@6.2.0]",
		Arity:  -1, Flags: command.Write, Group: "server", Since: "1.0.0",
		Categories: []string{"keyspace", "dangerous"}, Tips: engine.TipsFlush,
		Summary: "Removes all keys of the database.", Complexity: "O(1)",
	}, Run: flushdb, Cost: hiddenSlotsCost},
	{Spec: command.Spec{
		Syntax: "flushall async[ASYNC@4.0.0 | SYNC@6.2.0]",
		Arity:  -1, Flags: command.Write, Group: "server", Since: "1.0.0",
		Categories: []string{"keyspace", "dangerous"}, Tips: engine.TipsFlush,
		Summary: "Removes all keys of all databases.", Complexity: "O(D) for D databases",
	}, Run: flushall, Cost: hiddenSlotsCost},
	{Spec: command.Spec{
		Syntax: "swapdb index1 index2", Arity: 3, Flags: command.Write | command.Fast, Group: "server", Since: "4.0.0",
		Categories: []string{"keyspace", "dangerous"},
		Summary:    "Swaps two databases.", Complexity: "O(1)",
	}, Run: swapdb},
}

// checkFlush replies with an error unless the flush may run. SYNC and ASYNC behave the same, because the garbage
// collector frees the memory.
func checkFlush(tx *engine.Tx, c *command.Call, r command.Reply) bool {
	text := command.ErrSyntax
	if len(c.Args) == 1 || len(c.Args) == 2 && (engine.IsOption(c.Args[1], "sync") || engine.IsOption(c.Args[1], "async")) {
		text = tx.FlushError()
	}
	if text != "" {
		r.Error(text)
	}
	return text == ""
}

func flushdb(tx *engine.Tx, c *command.Call, r command.Reply) {
	if checkFlush(tx, c, r) {
		tx.Flush(tx.DB)
		tx.State.Events.QueueFlush(tx.ReplyTo)
		r.Simple("OK")
	}
}

func flushall(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !checkFlush(tx, c, r) {
		return
	}
	for db := range tx.State.DBs {
		tx.Flush(db)
	}
	tx.State.Events.QueueFlush(tx.ReplyTo)
	r.Simple("OK")
}

// swapdb moves key versions along with the keys, so EXEC checks whichever key has the watched name afterwards.
func swapdb(tx *engine.Tx, c *command.Call, r command.Reply) {
	if tx.State.Slots != nil {
		r.Error("ERR SWAPDB is not allowed in cluster mode")
		return
	}
	a, ok := command.ParseInt(c.Args[1])
	if !ok || a < math.MinInt32 || a > math.MaxInt32 {
		r.Error("ERR invalid first DB index")
		return
	}
	b, ok := command.ParseInt(c.Args[2])
	if !ok || b < math.MinInt32 || b > math.MaxInt32 {
		r.Error("ERR invalid second DB index")
		return
	}
	n := int64(len(tx.State.DBs))
	if a < 0 || a >= n || b < 0 || b >= n {
		r.Error(command.ErrDBIndex)
		return
	}
	tx.BeforeFlush()
	if feeds := tx.State.Feeds; feeds != nil && a != b {
		feeds.Flushing(int(a), true)
		feeds.Flushing(int(b), true)
	}
	tx.State.Seq++
	tx.State.NoteErased(restorerecord.Database(int(a)) | restorerecord.Database(int(b)))
	tx.State.ForgetPopsIn(int(a))
	tx.State.ForgetPopsIn(int(b))
	tx.State.DBs[a], tx.State.DBs[b] = tx.State.DBs[b], tx.State.DBs[a]
	// Swaps can make a missing key appear and disappear again, so every WATCH on a missing key is invalidated.
	tx.State.BreakWatchesOfAbsentKeys()
	tx.SelectDB(tx.DB)
	tx.Propagate(c.Args...)
	tx.State.Blocked.SignalDatabases(int(a), int(b))
	tx.State.BlockedReads.SignalAll()
	tx.State.Events.QueueFlush(tx.ReplyTo)
	r.Simple("OK")
}
