package engine

// NoOp describes the calls of a write command that change nothing, such as the pop of an empty list. The leader serves
// such a call without the log (docs/adr/0094).
//
// The executor then runs under the read lock. So it must not write to the state if the keys are as described here,
// whatever the other arguments are.
type NoOp struct {
	// Keys returns the keys that decide, or nil if the call may write in any state. args has passed the arity check.
	Keys func(args [][]byte) [][]byte
	// IfPresent is set if the call changes nothing while those keys exist. Otherwise they must be absent.
	IfPresent bool
}
