package transaction

import "github.com/redoubtdb/redoubt/fsm/command"

// Plan says who executes each command of a transaction. It works out the effects of SELECT and HELLO in advance,
// because the state machine writes its replies before those commands run.
type Plan struct {
	// Queue has all commands. Calls has them as the state machine gets them, with an empty placeholder for each of Locals.
	Queue []Call
	Calls []command.Call
	// The state machine executes FSM, and then the connection executes Locals.
	FSM, Locals []Call
	// Protocols has the protocol that each of Locals switches to, or 0. It is nil if none switches.
	Protocols []int
	// LastDB is the database that is selected at the end.
	LastDB int
	// Writes is set if a call needs the log, and Scripts if one runs a script.
	Writes, Scripts bool
	// Tracks is set if it contains CLIENT TRACKING or CLIENT CACHING.
	Tracks bool
}

// SwitchTo records that the last of Locals switches to a protocol, unless that is 0.
func (p *Plan) SwitchTo(protocol int) {
	if protocol != 0 {
		p.Protocols = append(p.Protocols, make([]int, len(p.Locals)-len(p.Protocols))...)
		p.Protocols[len(p.Locals)-1] = protocol
	}
}

// DBAfter returns the database that is selected after a command of the queue.
func (p *Plan) DBAfter(i int) int {
	if i+1 < len(p.Queue) {
		return p.Queue[i+1].DB
	}
	return p.LastDB
}
