package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Clients that write faster than the cluster commits are slowed down: docs/adr/0001-group-commit.md.

const (
	// optionArgsMax is how many arguments may follow a large one in a command that is not expected to grow further.
	optionArgsMax = 8
	// idleBodyBytes is the largest proposal buffer that an idle client keeps while memory is tight.
	idleBodyBytes = 4 << 10
)

// inputThrottle is the wire.Throttle of a connection.
type inputThrottle struct{ c *conn }

// Admit holds back only what may become a write.
func (t inputThrottle) Admit(p wire.Partial) bool {
	c := t.c
	writes := func(spec *command.Spec) bool { return spec != nil && spec.Is(command.Write|command.MayReplicate) }
	args := [][]byte{p.Name}
	if c.srv.renames != nil {
		c.srv.renames.Apply(args)
	}
	if !writes(c.srv.table.Lookup(args)) && (len(c.Txn.Calls) == 0 || !writes(c.Txn.Calls[len(c.Txn.Calls)-1].Spec)) {
		return true
	}
	return c.inflow.Receive(p.Occupied, p.Announced, c.Txn.Open || p.ArgsLeft > optionArgsMax)
}

func (t inputThrottle) Tight() bool { return t.c.srv.memory.Tight() }

// restInput frees what a client that has been answered no longer needs.
func (c *conn) restInput() {
	if c.rd.Idle() && len(c.Txn.Calls) == 0 {
		c.inflow.EndInput()
	}
	if cap(c.prop.Body) > idleBodyBytes && len(c.prop.Body) == 0 && c.srv.memory.Tight() {
		c.prop.Body = nil
	}
}

// awaitWindow waits until the connection's proposal may be submitted. Otherwise it refuses the proposal.
func (c *conn) awaitWindow() bool {
	if c.inflow.AwaitPropose(len(c.prop.Body), c.Ctx.Done()) {
		return true
	}
	c.prop.Finish(command.Refused, 0, command.ErrNotStarted)
	return false
}

// awaitInputMemory waits until the Reader may continue after wire.ErrThrottled. It returns false if the client is
// killed first.
func (c *conn) awaitInputMemory() bool {
	c.publishBuffers()
	return c.inflow.AwaitInput(c.Ctx.Done())
}
