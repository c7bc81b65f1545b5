package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// A round trip ends at the first of these limits, so the input is classified no further ahead.
const (
	tripCallsMax = 8192
	tripBytesMax = 256 << 10
	// unmixedCallsMax is for a node without the option MIXED, which commits each transaction by itself.
	unmixedCallsMax = 1024
)

// input holds what the application has sent and has no reply to.
type input struct {
	bytes   Buffer
	scanner commandScanner
	// all[first:] are the commands with which bytes begins, and scanned is their size.
	all     []call
	first   int
	scanned int
	// writes counts those of them that write.
	writes int
	// popArrivals has the time at which each blocking pop among them has come.
	popArrivals []time.Time
	// place is WithListeners for good after the first command that may have to do with them.
	place Place
	// subrequests is set if the commands are a Router's.
	subrequests bool
}

// calls returns the complete commands that are next.
func (in *input) calls() []call { return in.all[in.first:] }

// callBytes is the size of a call, which can exceed the size of its command.
const callBytes = 24

// memory returns the size of the buffers, without the room that even an idle connection keeps.
func (in *input) memory() int { return in.bytes.Cap() + max(cap(in.all)-idleCallsMax, 0)*callBytes }

// head returns the bytes of the first command.
func (in *input) head() []byte { return in.bytes.Bytes()[:in.all[in.first].size] }

// writesBehindHead reports whether one of the commands behind the first writes.
func (in *input) writesBehindHead() bool {
	if in.all[in.first].kind.writes() {
		return in.writes > 1
	}
	return in.writes > 0
}

// scan classifies the commands that have arrived. Malformed input counts as an opaque command, so that a node words
// the error.
func (in *input) scan(now time.Time, table *command.Table) {
	// A round trip may answer a single command, so moving the others up each time would take quadratic time.
	if in.first > 0 && in.first >= len(in.calls()) {
		in.all = in.all[:copy(in.all, in.calls())]
		in.first = 0
	}
	for len(in.calls()) < tripCallsMax && in.scanned < min(in.bytes.Len(), tripBytesMax) {
		rest := in.bytes.Bytes()[in.scanned:]
		size, err := in.scanner.scan(rest)
		if err == respscan.ErrIncomplete {
			return
		}
		c := call{size: len(rest), kind: kindOpaque}
		if err == nil {
			c = classify(table, rest[:size])
		} else {
			in.scanner = commandScanner{}
		}
		if in.subrequests && c.kind == kindLink {
			c = classifySubrequest(table, rest[:size])
		}
		if in.place == AtLeader && meetsListeners(c) {
			in.place = WithListeners
		}
		if c.kind == kindBlockingWrite {
			in.popArrivals = append(in.popArrivals, now)
		}
		if c.kind.writes() {
			in.writes++
		}
		in.all = append(in.all, c)
		in.scanned += c.size
	}
}

// meetsListeners reports whether a command may count, name or become a subscriber or a cache of its own node.
func meetsListeners(c call) bool {
	return c.spec != nil &&
		(c.spec.Is(command.PubSub) || c.spec.RunsScript() || c.spec.Name == "client|id" || c.spec.Name == "client|tracking")
}

// idleCallsMax is how many commands an idle connection keeps room for.
const idleCallsMax = 128

// pop removes the first command.
func (in *input) pop() {
	size := in.all[in.first].size
	if in.all[in.first].kind == kindBlockingWrite {
		in.popArrivals = in.popArrivals[1:]
	}
	if in.all[in.first].kind.writes() {
		in.writes--
	}
	in.first++
	in.scanned -= size
	in.bytes.Discard(size)
	if in.bytes.Len() == 0 && cap(in.all) > idleCallsMax {
		*in = input{place: in.place, subrequests: in.subrequests}
	}
}
