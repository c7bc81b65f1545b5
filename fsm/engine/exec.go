package engine

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Executor runs one command that has passed the arity check. It accesses state only through tx and writes exactly one
// reply. It should not panic on any input; if it does, every node turns the panic into the same error reply.
type Executor func(tx *Tx, c *command.Call, r command.Reply)

// Cost estimates a call's work in steps of the Lua interpreter. It has no side effects. Scripts are charged for it on
// every node, so changing it requires a new cluster level.
type Cost func(tx *Tx, c *command.Call) int

// Command is one row of a command table. It has everything that is known about the command.
type Command struct {
	command.Spec
	Run Executor
	// Propagate is optional. Without it, Redis replicas are sent the whole values of the changed keys.
	Propagate PropagationRule
	// Cost is set if the command scans much data for a small reply, because a script could stall every node for hours
	// by calling it in a loop. CostAfter is for work that is known only once the call has run.
	Cost, CostAfter Cost
	// CostMax replaces Cost if a call often does far less than its worst case. The executor announces its work with
	// Tx.Charge, and a script pays for that, up to CostMax. Below level 15 it pays all of CostMax in advance, so no
	// script that has fitted its limit there is stopped after an upgrade.
	CostMax Cost
	// Amplifies is set for a write that can take more memory than its arguments do, or that takes memory although it
	// lacks command.DenyOOM. Its executor must ask the budget first; see Tx.Reserve.
	Amplifies bool
	// NoOp, unless it is zero, describes the states in which a call of a write changes nothing.
	NoOp NoOp
	// Delegates is set for a write that changes keys only by passing another command to Tx.Execute. The journal of a
	// move then records that one alone.
	Delegates bool
}

// Amplifying returns the command with Amplifies set.
func (c Command) Amplifying() Command {
	c.Amplifies = true
	return c
}

// WithPropagation returns the command with Propagate set.
func (c Command) WithPropagation(rule PropagationRule) Command {
	c.Propagate = rule
	return c
}

// WithNoOp returns the command with NoOp set.
func (c Command) WithNoOp(rule NoOp) Command {
	c.NoOp = rule
	return c
}

// WithCost returns the command with Cost set.
func (c Command) WithCost(cost Cost) Command {
	c.Cost = cost
	return c
}

// WithCostMax returns the command with CostMax set.
func (c Command) WithCostMax(cost Cost) Command {
	c.CostMax = cost
	return c
}

// Table holds the commands of the state machine. It is read-only after package initialization.
var Table = command.NewTable()

// Container is a command whose second argument names a subcommand.
type Container struct {
	command.Spec
	Subs []Command
}

// AddCommands registers commands. It may only be called during package initialization.
func AddCommands(groups ...[]Command) {
	for _, group := range groups {
		for i := range group {
			Table.Add(Bind(&group[i]))
		}
	}
}

// AddContainers registers commands that have subcommands. It may only be called during package initialization.
func AddContainers(all []Container) {
	for i := range all {
		c := &all[i]
		for j := range c.Subs {
			c.Subcommands = append(c.Subcommands, Bind(&c.Subs[j]))
		}
		Table.Add(&c.Spec)
	}
}

// Bind links a command's spec back to the command, so that one table lookup finds both, and returns the spec. A command
// without an executor is left to the server.
func Bind(c *Command) *command.Spec {
	if c.Run != nil {
		c.Impl = c
	}
	return &c.Spec
}

// CommandOf returns the table entry of a command, which must be one of the state machine's.
func CommandOf(spec *command.Spec) *Command { return spec.Impl.(*Command) }

// Executable reports whether this build can execute a call from the log.
func Executable(c *command.Call) bool {
	return c.Spec != nil && c.Spec.InFSM() && c.Spec.ArityOK(len(c.Args))
}

// Run executes a call and propagates its effects, like Redis's call(). After a panic it retracts the partial reply,
// which would otherwise shift all later replies on the connection. State changes made before the panic remain:
// executors are deterministic, so they are the same on every node.
func Run(tx *Tx, c *command.Call, r command.Reply) {
	r.BeginCall()
	bounded, _ := r.(command.Bounded)
	if bounded != nil {
		bounded.BeginBounded()
	}
	defer func() {
		if bounded != nil && bounded.EndBounded() {
			r.Retract()
			r.Error(replyTooLarge(tx, c.Spec))
		}
		if p := recover(); p != nil {
			tx.State.LastPanic.Store(new(fmt.Sprintf("command %s: %v", c.Spec.Name, p)))
			tx.State.PropagateModified()
			r.Retract()
			r.Error(command.ErrInternal)
			tx.Blocked = false
			tx.EndCall()
		}
		if tx.Meter.Void {
			r.Retract()
		}
		if !tx.Blocked {
			r.EndCall()
		}
	}()
	tx.trackCall(c)
	tx.Execute(c, r)
}

// replyTooLarge returns the error that replaces a reply for which this node has no memory. Clients take OOM to mean
// that nothing was done, so a call that may have had effects gets the code that promises nothing.
func replyTooLarge(tx *Tx, spec *command.Spec) string {
	if tx.Write && !spec.Is(command.ReadOnly) {
		return "UNKNOWN the command was executed, but its reply is too large for the memory of this node"
	}
	return "OOM the reply is too large for the memory of this node"
}

// Execute runs the executor of a call and passes its effects on to journals and replicas.
func (tx *Tx) Execute(c *command.Call, r command.Reply) {
	tx.budget.refused, tx.budget.spent = false, 0
	if tx.Write {
		tx.State.noteCall(c)
	}
	if feeds := tx.State.Feeds; feeds != nil && !feeds.BeginCall(tx, c, r) {
		return
	}
	undone := tx.MayRefuse() && c.Spec.Is(command.Write) && tx.State.Undo.On
	if undone {
		tx.State.Undo.beginCall(tx, c)
	}
	if len(tx.State.Journals) > 0 && tx.Write && WritesKeys(c.Spec) && !CommandOf(c.Spec).Delegates {
		tx.executeRecorded(c, r)
	} else {
		CommandOf(c.Spec).Run(tx, c, r)
	}
	if undone {
		tx.State.Undo.endCall(tx)
	}
	tx.EndCall()
	tx.PropagateCall(c)
}

// CostBefore returns the steps to charge before a call runs. Its reply is charged separately.
func (tx *Tx) CostBefore(c *command.Call) int {
	switch cmd, ok := c.Spec.Impl.(*Command); {
	case !ok:
	case cmd.Cost != nil:
		return cmd.Cost(tx, c)
	case cmd.CostMax != nil && !tx.HasLevel(release.LevelCharges):
		return cmd.CostMax(tx, c)
	}
	return 0
}

// Spend counts steps of the current call, for a command whose CostAfter is Spent.
func (tx *Tx) Spend(steps int) { tx.budget.spent += steps }

// Spent is the CostAfter of a command that counts its own steps, and limits them.
func Spent(tx *Tx, _ *command.Call) int { return tx.budget.spent }

// CostAfter returns the steps to charge once a call has run.
func (tx *Tx) CostAfter(c *command.Call) int {
	if cmd, ok := c.Spec.Impl.(*Command); ok && cmd.CostAfter != nil {
		return cmd.CostAfter(tx, c)
	}
	return 0
}
