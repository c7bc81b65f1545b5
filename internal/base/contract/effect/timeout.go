package effect

import (
	"bytes"
	"time"
)

// TimeoutPlace returns the index and the unit of the timeout among the arguments of a call that blocks.
type TimeoutPlace func(args [][]byte) (index int, unit time.Duration)

// SecondsAt is the place of a timeout at a fixed index. A negative one counts from the end.
func SecondsAt(index int) TimeoutPlace {
	return func(args [][]byte) (int, time.Duration) { return (index + len(args)) % len(args), time.Second }
}

// BlockOption is the place of the last BLOCK among the options from index first on. STREAMS ends the options, and the
// two names after GROUP may be any words.
func BlockOption(first int) TimeoutPlace {
	return func(args [][]byte) (index int, unit time.Duration) {
		is := func(i int, word string) bool { return bytes.EqualFold(args[i], []byte(word)) }
		for i := first; i+1 < len(args) && !is(i, "streams"); i++ {
			switch {
			case is(i, "group"):
				i += 2
			case is(i, "block"):
				index = i + 1
			}
		}
		return index, time.Millisecond
	}
}
