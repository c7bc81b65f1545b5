package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Payer is the run of a script, which pays for the work of its calls.
type Payer interface {
	// ChargeDeferred reports whether the run is still within its limits once it has paid.
	ChargeDeferred(bytes, steps int) bool
}

// bill is the account of a script's current call. The zero value charges nobody.
type bill struct {
	payer Payer
	// left is the part of the command's CostMax that has not been paid.
	left     int
	declined bool
}

// ExecuteFor is Execute for a call of a script. It returns false if the script has run out of steps within the call.
// The reply and the effects are then incomplete, so the caller must stop the script and roll it back.
func (tx *Tx) ExecuteFor(payer Payer, c *command.Call, r command.Reply) (paid bool) {
	if costMax := CommandOf(c.Spec).CostMax; costMax != nil && tx.HasLevel(release.LevelCharges) {
		tx.budget.bill = bill{payer: payer, left: costMax(tx, c)}
		defer func() { tx.budget.bill = bill{} }()
	}
	tx.Execute(c, r)
	return !tx.budget.bill.declined
}

// Charge announces work of a command that has a CostMax. If it returns false, the calling script is being stopped, and
// the executor should return; it need not reply. Outside of scripts it always returns true.
//
// The steps decide where a script stops. They must therefore follow from the arguments and the contents of values,
// never from how this node has laid them out, and changing them requires a new cluster level. In a read, Charge may
// move the Tx to a copy of the state, as Afford does.
func (tx *Tx) Charge(steps int) bool {
	tx.budget.spent += steps
	return tx.budget.bill.payer == nil || tx.pay(steps)
}

func (tx *Tx) pay(steps int) bool {
	b := &tx.budget.bill
	if b.declined {
		return false
	}
	steps = min(steps, b.left)
	b.left -= steps
	tx.Meter.Steps -= steps // The meter hears of this work from both the executor and the script.
	b.declined = !b.payer.ChargeDeferred(0, steps)
	return !b.declined
}
