package restoreonce

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// Scripts may not call these commands, because a rollback would undo a write and leave its mark. Even the reading of a
// record goes through the log, so that it is current whatever read-consistency says.
const flags = command.Write | command.NoScript | command.NoMulti

var categories = []string{"keyspace", "dangerous"}

// Commands is the table that package fsm registers.
var Commands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "restore-record (LIST | MARKS id | DROP id | OPEN id run steps:integer note)", Arity: -2, Flags: flags,
		Group: "server", Since: "0.7.0", Categories: categories,
		Summary: "Manages the records that let a restore go on after an interruption.", Complexity: "O(N) for N steps",
	}, Run: manage},
	{Spec: command.Spec{
		Syntax: "restore-once key deadline:integer serialized-value run step:integer", Arity: 6, Flags: flags | command.DenyOOM,
		Group: "server", Since: "0.7.0", Categories: categories,
		Keys:    []command.KeySpec{engine.KeyAt(1, command.OW|command.Insert)},
		Summary: "Creates a key from a serialized value, at most once for a step of a restore.", Complexity: "That of RESTORE",
	}, Run: restoreOnce, Delegates: true},
	{Spec: command.Spec{
		Syntax: "rename-once key newkey run step:integer", Arity: 5, Flags: flags,
		Group: "server", Since: "0.7.0", Categories: categories,
		Keys:    []command.KeySpec{engine.KeyAt(1, command.RW|command.Access|command.Delete), engine.KeyAt(2, command.OW|command.Insert)},
		Summary: "Gives a key a name that is free, at most once for a step of a restore.", Complexity: "O(1)",
	}, Run: renameOnce, Delegates: true},
}

func manage(tx *engine.Tx, c *command.Call, r command.Reply) {
	t, action, args := tableOf(&tx.State.Data), c.Args[1], c.Args[2:]
	switch {
	case engine.IsOption(action, "list") && len(args) == 0:
		t.list(r)
	case engine.IsOption(action, "marks") && len(args) == 1:
		if found := t.find(args[0]); found != nil {
			r.Bulk(found.marks())
		} else {
			r.Null()
		}
	case engine.IsOption(action, "drop") && len(args) == 1:
		t.drop(string(args[0]))
		r.Simple("OK")
	case engine.IsOption(action, "open") && len(args) == 4:
		t.open(tx, args, r)
	default:
		r.Error(command.ErrSyntax)
	}
}

func (t *Table) list(r command.Reply) {
	list := restorerecord.List{Records: []restorerecord.Header{}, ForgottenAt: t.forgottenAt}
	for _, found := range t.records {
		list.Records = append(list.Records, found.Header)
	}
	text, _ := json.Marshal(list) // It has only strings and integers.
	r.Bulk(text)
}

// open creates a record or keeps its marks, and hands it to a run.
func (t *Table) open(tx *engine.Tx, args [][]byte, r command.Reply) {
	id, run, note := args[0], args[1], args[3]
	steps, ok := engine.IntArg(args[2], r)
	if !ok {
		return
	}
	tooLong := max(len(id), len(run)) > restorerecord.IDBytesMax || len(note) > restorerecord.NoteBytesMax
	if tooLong || steps < 0 || steps > restorerecord.StepsMax {
		r.Error("ERR the record of this restore would exceed a limit")
		return
	}
	opened := t.find(id)
	if opened == nil {
		opened = newRecord(restorerecord.Header{ID: string(id), Steps: int(steps)})
	} else if opened.Steps != int(steps) {
		r.Error("ERR the record of this restore has another number of steps")
		return
	}
	opened.Run, opened.Note = string(run), string(note)
	opened.OpenedAt, opened.Epoch = tx.Now, epoch(tx)
	t.put(opened)
	tx.State.RestoreRecords = t
	r.Simple("OK")
}

// epoch rises when the shard gains slots. Their marks stay behind, so the tool must read those before it goes on.
func epoch(tx *engine.Tx) uint64 {
	if tx.State.Slots == nil {
		return 0
	}
	return tx.State.Slots.Epoch
}

func restoreOnce(tx *engine.Tx, c *command.Call, r command.Reply) {
	key := c.Args[1]
	takeStep(tx, c, key, [][]byte{[]byte("RESTORE"), key, c.Args[2], c.Args[3], []byte("ABSTTL")}, r)
}

func renameOnce(tx *engine.Tx, c *command.Call, r command.Reply) {
	key := c.Args[2]
	takeStep(tx, c, key, [][]byte{[]byte("RENAME"), c.Args[1], key}, r)
}

// takeStep runs the command that creates a key, unless the step has done so before or the key exists. The last two
// arguments of c name the run and the step.
func takeStep(tx *engine.Tx, c *command.Call, key []byte, create [][]byte, r command.Reply) {
	step, ok := engine.IntArg(c.Args[len(c.Args)-1], r)
	if !ok {
		return
	}
	switch own := tableOf(&tx.State.Data).openedBy(c.Args[len(c.Args)-2]); {
	case own == nil:
		r.Error(restorerecord.ErrSuperseded)
	case own.Epoch != epoch(tx):
		r.Error(restorerecord.ErrSlotsMoved)
	case step < 0 || step >= int64(own.Steps):
		r.Error("ERR the record of this restore has no such step")
	case own.isWritten(int(step)):
		r.Simple("OK")
	case exists(tx, key):
		own.mark(int(step), restorerecord.Existed)
		r.Error("BUSYKEY Target key name already exists.")
	default:
		tx.Execute(&command.Call{Spec: engine.Table.Lookup(create), DB: c.DB, Args: create}, r)
		if exists(tx, key) {
			own.mark(int(step), restorerecord.Written)
		}
	}
}

// exists leaves an expired key in place, since a command that delegates must change no key itself.
func exists(tx *engine.Tx, key []byte) bool {
	it := tx.Keyspace.Get(tx.HashOf(key), key)
	return it != nil && tx.Present(it)
}
