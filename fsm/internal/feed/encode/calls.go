package encode

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
)

// callsPatch writes the commands that have changed a value. A seed is a string, because JavaScript would round it.
func (w *writer) callsPatch(calls []patch.Call) {
	w.raw(`{"calls":[`)
	for _, c := range calls {
		w.next()
		w.raw(`{"command":"` + c.Name + `","args":[`)
		for _, arg := range c.Args {
			w.element(arg)
		}
		w.raw("]")
		if c.Random {
			w.raw(`,"seed":"` + strconv.FormatUint(c.Seed, 10) + `"`)
		}
		w.raw("}")
		if w.stopped() {
			return
		}
	}
	w.raw("]}")
}
