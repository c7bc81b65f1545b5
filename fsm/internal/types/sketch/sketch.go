// Package sketch has what the five types of RedisBloom share: Bloom filters, cuckoo filters, count-min sketches, top-k
// and t-digest. Each of those is a package of its own, whose executors follow the contract of package cmdutil.
//
// Their errors keep RedisBloom's words, even where those lack a code, because clients match them. Their limits and
// the steps that they count decide replies, so changing one needs a new level (ADR 28).
package sketch

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/pagelog"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Module is the line of MODULE LIST.
var Module = command.ModuleInfo{Name: "bf", Version: 80800}

// InfoView returns the view of the console that shows the reply of a command such as CF.INFO.
func InfoView(info string) command.View {
	return command.View{Fetch: []string{info}, Paging: command.AsRows, Columns: []string{"Property", "Value"}}
}

// Value is embedded in the types, and has the methods of store.Collection that are the same for all.
type Value struct{ Gen uint32 }

// Size is never 0, because the key of an empty sketch stays.
func (*Value) Size() int { return 1 }

// Encoding is the same for all values of modules.
func (*Value) Encoding() string { return "raw" }

// Generation implements store.Collection.
func (v *Value) Generation() uint32 { return v.Gen }

// RDBType implements store.Collection.
func (*Value) RDBType() rdb.Type { return rdb.Module }

// Group builds the table entries of one type. Its commands count their own steps; see Afford.
type Group struct {
	// Name is the group in COMMAND DOCS, and the ACL category.
	Name cmdutil.Group
	// Since is the version of RedisBloom that has introduced the type.
	Since string
}

// Read describes a command that reads the key in its first argument.
func (g Group) Read(syntax string, arity int, flags command.Flags, run engine.Executor, summary, complexity string,
) engine.Command {
	c := g.Name.Read(syntax, arity, g.Since, flags, command.Access, run, summary, complexity)
	c.CostAfter = engine.Spent
	return c
}

// Write describes a command that changes the key in its first argument, and that Redis replicas get as it is.
func (g Group) Write(syntax string, arity int, flags command.Flags, run engine.Executor, summary, complexity string,
) engine.Command {
	c := g.Name.Write(syntax, arity, g.Since, flags, command.Access|command.Update, run, summary, complexity)
	c.CostAfter, c.Propagate = engine.Spent, engine.Verbatim
	return c
}

// Merge is like Write, for "command destination numkeys source...".
func (g Group) Merge(syntax string, run engine.Executor, summary, complexity string) engine.Command {
	c := g.Write(syntax, -4, command.DenyOOM|command.MovableKeys, run, summary, complexity)
	c.Keys = append(c.Keys, cmdutil.CountedKeys(2, command.RO|command.Access)...)
	return c.Amplifying()
}

// Work is counted in steps of the Lua interpreter, which take about 10 ns.
const (
	// CellSteps is the work of reaching a cell, which is rarely in the processor's cache.
	CellSteps = 4
	// StepBytes is how many bytes are hashed or copied in a step.
	StepBytes = 16
	// StepsMax bounds one call, since every node stands still while it runs.
	StepsMax = 1 << 28
)

// ErrWork refuses a call that would exceed StepsMax.
const ErrWork = "ERR too much work for one command on a value of this size; send fewer arguments at a time"

// Afford charges for work that a call is about to do, or replies with an error if that is too much.
func Afford(tx *engine.Tx, steps int64, r command.Reply) bool {
	return Charge(tx, steps, r) && tx.Afford(int(steps))
}

// Charge is the part of Afford that is the same on all nodes. A call that this node can do with less work than it is
// charged for tells Tx.Afford of the real work.
func Charge(tx *engine.Tx, steps int64, r command.Reply) bool {
	if steps > StepsMax {
		return Refuse(r, ErrWork)
	}
	tx.Spend(int(steps))
	return true
}

// HashSteps returns the work of hashing every stride-th argument once, and of reaching a cell for it.
func HashSteps(args [][]byte, stride int) (steps int64) {
	for i := 0; i < len(args); i += stride {
		steps += CellSteps + int64(len(args[i])/StepBytes)
	}
	return steps
}

// Refuse replies with an error and returns false.
func Refuse(r command.Reply, text string) bool {
	r.Error(text)
	return false
}

// ParseFloat parses a number as the modules of Redis do. It rejects NaN, and what a float can only round to 0 or to
// infinity.
func ParseFloat(arg []byte) (float64, bool) {
	x, lost, ok := engine.ParseDouble(store.UnsafeString(arg))
	return x, ok && !lost
}

// Find looks up a value that must exist, and replies with errAbsent if it does not.
func Find[T store.Collection](tx *engine.Tx, key []byte, errAbsent string, r command.Reply) (*store.Item, T, bool) {
	it, v, ok := engine.Find[T](tx, key, r)
	return it, v, ok && (it != nil || Refuse(r, errAbsent))
}

// Create stores a new value and replies with OK, if the budget has room for it.
func Create(tx *engine.Tx, key []byte, v store.Collection, event string, r command.Reply) {
	if tx.ReserveLazily(v.MemUsage(), r) {
		Store(tx, key, nil, v, event)
		r.Simple("OK")
	}
}

// Store saves a changed value, and emits a keyspace event. it is the item that engine.Find has returned.
func Store(tx *engine.Tx, key []byte, it *store.Item, v store.Collection, event string) {
	tx.Store(key, it, v)
	tx.Event(command.EventModule, event, key)
}

// Property is a line in the reply of a command such as CF.INFO.
type Property struct {
	Name  string
	Value int64
}

// ReplyProperties writes the pairs of a map that the caller has begun.
func ReplyProperties(r command.Reply, all []Property) {
	for _, p := range all {
		r.Simple(p.Name)
		r.Int(p.Value)
	}
}

// Forkable is a value that keeps its cells in arrays of package paged.
type Forkable[T any] interface {
	store.Collection
	comparable
	// Fork returns a copy that overwrites the cells of the original, and saves their old bytes in log.
	Fork(log *pagelog.Log) T
}

// Writable is like engine.Writable for v, the value of an item, but copies no pages for the sake of a rollback.
func Writable[T Forkable[T]](tx *engine.Tx, it *store.Item, v T) T {
	if log := tx.PageLog(it); log != nil && v.Generation() == tx.State.Gen {
		return v.Fork(log)
	}
	return engine.Writable(tx, v, nil)
}
