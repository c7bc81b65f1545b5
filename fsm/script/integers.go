package script

import (
	"math"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/intargs"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const (
	// exponentFrom is the least number that format17g prints with an exponent although it is whole.
	exponentFrom = 1e17
	// wholeMax is the greatest number that Redis 8 passes as an integer.
	wholeMax = 1 << 62
	// spellingSteps is the charge for parsing a command's syntax.
	spellingSteps = 250
)

// spellIntegers rewrites the whole numbers among args that do not look like integers, such as "-0" and "1e+18".
// Redis 8 does so for all arguments. Here it is done only where the command expects an integer, because keys and
// members may have been stored with the other text, and the script must go on finding them.
func (run *scriptRun) spellIntegers(c *lua.Call, spec *command.Spec, args [][]byte) {
	values := c.Args()
	if spec == nil || !slices.ContainsFunc(values, isDisguisedInteger) || !run.tx.HasLevel(release.LevelWholeNumbers) {
		return
	}
	c.State().Spend(spellingSteps)
	for _, i := range intargs.Find(spec, args) {
		if v := values[i]; isDisguisedInteger(v) {
			n, _ := v.Num()
			args[i] = strconv.AppendInt(nil, int64(n), 10)
		}
	}
}

func isDisguisedInteger(v lua.Value) bool {
	n, isNumber := v.Num()
	if !isNumber {
		return false
	}
	if n == 0 {
		return math.Signbit(n)
	}
	return exponentFrom <= math.Abs(n) && math.Abs(n) <= wholeMax
}
