// Package writes says what a client is told about a write that is not applied: because it is too large for the log, or
// because its proposal failed. It has no state, and any goroutine may use it.
package writes

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// UnitOverheadBytes covers the entry header, the unit's head and the varints of a call with few arguments.
const UnitOverheadBytes = 64

// CallBytes returns an upper bound of a call's size in a log entry.
func CallBytes(args [][]byte) int {
	n := UnitOverheadBytes
	for _, a := range args {
		n += len(a) + 10
	}
	return n
}

// Limits are the sizes that the log accepts.
type Limits struct {
	// EntryBytesMax is the most that one entry may take. WriteBytesMax, which is not lower, is the limit of a command
	// or transaction that is spread over several entries.
	EntryBytesMax, WriteBytesMax int
}

// Check returns the error for a write that is too large, or "".
func (l Limits) Check(size int) string {
	switch {
	case l.WriteBytesMax == l.EntryBytesMax:
		return l.CheckEntry(size)
	case size > l.WriteBytesMax:
		return fmt.Sprintf("ERR the command or transaction takes %d bytes, more than the limit of %d",
			size, l.WriteBytesMax)
	}
	return ""
}

// CheckEntry is Check for a write that cannot be spread.
func (l Limits) CheckEntry(size int) string {
	if size <= l.EntryBytesMax {
		return ""
	}
	return fmt.Sprintf("ERR the command or transaction takes %d bytes, more than the %d that one log entry may hold "+
		"(raft-max-entry-bytes)", size, l.EntryBytesMax)
}

// OutcomeText returns the error reply for a proposal that was not applied. Codes that clients retry automatically are
// used only if the write has certainly not been applied.
func OutcomeText(o command.Outcome, err error) string {
	if o == command.Unknown {
		return fmt.Sprintf("UNKNOWN the write may or may not have been applied: %v", err)
	}
	if rejection, ok := errors.AsType[command.Rejection](err); ok {
		return string(rejection)
	}
	switch {
	case errors.Is(err, command.ErrNotLeader):
		return command.ErrReadOnly
	case errors.Is(err, command.ErrLeaderUnknown):
		// READONLY makes most client libraries find the leader and retry.
		return fmt.Sprintf("READONLY %v; nothing was done", err)
	case errors.Is(err, command.ErrNotStarted), errors.Is(err, command.ErrTransferInProgress),
		errors.Is(err, command.ErrPaused):
		// These come from a leader, and READONLY would send its clients to look for another.
		return fmt.Sprintf("TRYAGAIN %v; nothing was done", err)
	case errors.Is(err, command.ErrRelayTooLarge):
		return "ERR the message is " + err.Error()
	case errors.Is(err, command.ErrTooLarge):
		return "ERR the command or transaction is too large for one log entry (raft-max-entry-bytes)"
	case errors.Is(err, command.ErrDiskFull):
		return err.Error()
	case errors.Is(err, command.ErrQueueFull):
		return "TRYAGAIN the write queue is full; nothing was done"
	}
	return fmt.Sprintf("CLUSTERDOWN %v; nothing was done", err)
}
