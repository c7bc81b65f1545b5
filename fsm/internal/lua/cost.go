package lua

import "math/bits"

// Costs in steps. One instruction is one step, and slower operations are charged in proportion to their time, so a step
// takes about equally long in any program. TestHostilePrograms logs the time per step. The costs decide where a script
// is stopped, so all nodes must agree on them.
const (
	// stepBytes is how many bytes are copied, hashed or compared in the time of a step.
	stepBytes = 64
	// allocStepBytes is how many bytes are allocated, zeroed and collected in the time of a step.
	allocStepBytes = 8
	// allocSteps is the fixed cost of an allocation.
	allocSteps = 20
	// keySteps is the cost of adding a key to an indexed table.
	keySteps = 100
	// enterSteps is the cost of a Lua call, and goSteps the extra cost when a builtin makes it.
	enterSteps = 3
	goSteps    = 15
	// matchSteps is the cost of examining one pattern item.
	matchSteps = 3
	// caughtSteps is the cost of catching an error.
	caughtSteps = 150
	// mathSteps is the cost of a function of package portable.
	mathSteps = 10
)

// chargeGrowth charges for the growth of a table.
func (st *State) chargeGrowth(t *Table, bytes int) {
	if bytes == 0 {
		return
	}
	st.Charge(bytes)
	st.Spend(bytes / allocStepBytes * 3) // The old contents are copied, and scanned by the garbage collector.
	if len(t.ents) > cheapKeysMax {
		st.Spend(keySteps)
	}
}

// cheapKeysMax is the largest hash part whose growth costs no keySteps.
const cheapKeysMax = 8

// lengthSteps is the cost of the binary search that # needs when the array part ends in nil.
func lengthSteps(t *Table) int {
	if n := len(t.arr); n > 0 && t.arr[n-1].IsNil() {
		return bits.Len(uint(n)) / 2
	}
	return 0
}
