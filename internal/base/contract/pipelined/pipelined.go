// Package pipelined is what the RESP server and the state machine agree on about the commands that a connection sends
// together with its writes (docs/adr/0086). It has no state.
package pipelined

// Cost is what a read takes on the present state of one node. It never decides what an entry does.
type Cost struct {
	// Steps is its work, in steps of about 10 ns, and Bytes is about the size of its reply.
	Steps, Bytes int
	// Long is set if it was given up, so that the numbers are too low.
	Long bool
}

// A tentative script is expected only to read, and is logged to keep its place among writes. Every node stops it if it
// passes one of these limits before its first write, so changing one takes a new cluster level.
const (
	TentativeStepsMax      = 25_000
	TentativeReplyBytesMax = 16 << 10
)

// Observer is optionally implemented by the receiver of a proposal's replies.
type Observer interface {
	// NextItem is called under the state machine's lock, before each unit and each pipelined read of the proposal.
	NextItem(Entry)
}

// Entry is the entry that is being applied.
type Entry interface {
	// DeliverEvents delivers the events that it has caused so far.
	DeliverEvents()
	// Micros returns the latest time that its commands have seen, or 0 for messages that bypass the log.
	Micros() int64
}
