package cmdutil

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const (
	// KeySteps is the cost of each key or element that KEYS or a scan visits.
	KeySteps = 10
	// StringUnitBytes is how much of a string counts as one element.
	StringUnitBytes = 64

	repeatSteps = 40
)

// PerElement charges the given steps for each element of each of a call's keys.
func PerElement(steps int) engine.Cost {
	return func(tx *engine.Tx, c *command.Call) (total int) {
		refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments do no work.
		for _, ref := range refs {
			total += steps * Elements(tx, c.Args[ref.Pos])
		}
		return total
	}
}

// Elements returns the length of a collection, or that of a string in units of StringUnitBytes. It has no side effects.
func Elements(tx *engine.Tx, key []byte) int {
	it := tx.Keyspace.Get(tx.HashOf(key), key)
	if it == nil || it.Expired(tx.Now) {
		return 0
	}
	v := it.Value()
	if c, ok := v.Obj.(store.Collection); ok {
		return c.Size()
	}
	return v.Len()/StringUnitBytes + 1
}

// ScanCost is the cost of HSCAN, SSCAN and ZSCAN.
func ScanCost(tx *engine.Tx, c *command.Call) int {
	return KeySteps * min(ScanCount(c.Args), Elements(tx, c.Args[1]))
}

// ScanCount returns the COUNT argument of a scan command, or 0.
func ScanCount(args [][]byte) int {
	for i, a := range args[:len(args)-1] {
		if command.IsWord(a, "count") {
			n, _ := command.ParseInt(args[i+1])
			return int(min(max(n, 0), math.MaxInt32))
		}
	}
	return 0
}

// RandomCost charges for the random elements that a negative count requests.
func RandomCost(_ *engine.Tx, c *command.Call) int {
	if len(c.Args) <= 2 {
		return 0
	}
	n, _ := command.ParseInt(c.Args[2])
	return repeatSteps * int(min(max(-n, 0), engine.RandomRepeatsMax))
}

// DumpFactor is how many times its size a value takes while it is serialized and compressed.
const DumpFactor = 2

// shortNameBytesMax is the longest key that ReserveName lets pass.
const shortNameBytesMax = 256

// ReserveName asks the budget for the name of a key that a command moves data to. Redis allows such commands when
// memory is full, and applications rely on that, so a short name always fits.
func ReserveName(tx *engine.Tx, key []byte, r command.Reply) bool {
	return len(key) <= shortNameBytesMax || tx.Reserve(len(key), r)
}
