package engine

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Executor runs one command that has passed the arity check. It accesses state only through tx and writes exactly one
// reply. It should not panic on any input; if it does, every node turns the panic into the same error reply.
type Executor func(tx *Tx, c *command.Call, r command.Reply)

// Command is one row of a command table.
type Command struct {
	command.Spec
	Run Executor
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
			Table.Add(Bind(&group[i].Spec, group[i].Run))
		}
	}
}

// AddContainers registers commands that have subcommands. It may only be called during package initialization.
func AddContainers(all []Container) {
	for i := range all {
		c := &all[i]
		for j := range c.Subs {
			c.Subcommands = append(c.Subcommands, Bind(&c.Subs[j].Spec, c.Subs[j].Run))
		}
		Table.Add(&c.Spec)
	}
}

// Bind stores the executor in the spec, so that one table lookup finds both, and returns the spec.
func Bind(spec *command.Spec, run Executor) *command.Spec {
	spec.FSM, spec.Executor = run != nil, run
	return spec
}

// ExecutorOf returns the executor of a command, which must be one of the state machine's.
func ExecutorOf(spec *command.Spec) Executor { return spec.Executor.(Executor) }

// Executable reports whether this build can execute a call from the log.
func Executable(c *command.Call) bool {
	return c.Spec != nil && c.Spec.FSM && c.Spec.ArityOK(len(c.Args))
}

// Run executes a call and propagates its effects, like Redis's call(). After a panic it retracts the partial reply,
// which would otherwise shift all later replies on the connection. State changes made before the panic remain:
// executors are deterministic, so they are the same on every node.
func Run(tx *Tx, c *command.Call, r command.Reply) {
	r.BeginCall()
	defer func() {
		if p := recover(); p != nil {
			tx.State.LastPanic.Store(new(fmt.Sprintf("command %s: %v", c.Spec.Name, p)))
			tx.State.propagateTouched()
			r.Retract()
			r.Error(command.ErrInternal)
			tx.Waits = false
		}
		if !tx.Waits {
			r.EndCall()
		}
	}()
	tx.trackCall(c)
	tx.Execute(c, r)
}

// Execute runs the executor of a call and passes its effects on to journals and replicas.
func (tx *Tx) Execute(c *command.Call, r command.Reply) {
	if len(tx.State.Journals) > 0 && tx.Write && WritesKeys(c.Spec) {
		tx.executeRecorded(c, r)
	} else {
		ExecutorOf(c.Spec)(tx, c, r)
	}
	tx.PropagateCall(c)
}
