package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// A round trip ends when it reaches one of these limits. The input is therefore not classified further ahead than one
// round trip can reach.
const (
	tripCallsMax = 8192
	tripBytesMax = 256 << 10
)

// input holds the bytes that the application has sent, from the head command onwards.
type input struct {
	bytes   Buffer
	scanner commandScanner
	// all[first:] has a call for each complete command that has been classified and not answered. These commands are at
	// the start of the buffer, and scanned is their total size in bytes.
	all     []call
	first   int
	scanned int
	// writes counts the commands in all[first:] that may write.
	writes int
	// popArrivals has the time of arrival of each pop and each other blocking write in all[first:], in order.
	popArrivals []time.Time
	// place says which node the Session prefers. At first that is the leader. But the proxy's listeners, which are its
	// subscribers and its applications with a cache, stay at their node when the leader changes. Some commands, such as
	// PUBLISH, should run at that node (see meetsListeners). After the first such command, the Session prefers the
	// listeners' node for good.
	place Place
	// listens is set by any of those commands but a script, and keeps the Session off the short way for good.
	listens bool
	// leaderUntil is the time until which the Session does not take the short way.
	leaderUntil time.Time
	// judged counts the commands in all[first:] that hasCallForLeader has seen.
	judged int
	// subrequests is set in a helper, whose commands come from the Router and not from the application.
	subrequests bool
}

// calls returns the unanswered commands that have been classified, beginning with the head command.
func (in *input) calls() []call { return in.all[in.first:] }

// callBytes is the size of the struct call in memory. The input keeps such a struct for each classified command. The
// method memory counts these structs, because they can take more room than the commands: a PING has only 14 bytes.
const callBytes = 24

// memory returns the size of the buffers. It does not count the first idleCallsMax elements of in.all, for which even
// an idle connection keeps room.
func (in *input) memory() int { return in.bytes.Cap() + max(cap(in.all)-idleCallsMax, 0)*callBytes }

// head returns the bytes of the head command.
func (in *input) head() []byte { return in.bytes.Bytes()[:in.all[in.first].size] }

// writesBehindHead reports whether any classified command after the head command may write.
func (in *input) writesBehindHead() bool {
	if in.all[in.first].kind.writes() {
		return in.writes > 1
	}
	return in.writes > 0
}

// scan classifies the complete commands that have arrived, as far as one round trip can reach. Malformed input counts
// as an opaque command, so it is passed to a node as it is, and the node replies with its own protocol error.
func (in *input) scan(now time.Time, table *command.Table) {
	// The answered commands are removed from in.all only once they make up at least half of that slice. A round trip
	// may answer just one command, so moving the remaining commands each time would take quadratic time.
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
		if !in.listens && meetsListeners(c) {
			in.place, in.listens = WithListeners, !c.spec.RunsScript()
		}
		if c.isTimed() {
			in.popArrivals = append(in.popArrivals, now)
		}
		if c.kind.writes() {
			in.writes++
		}
		in.all = append(in.all, c)
		in.scanned += c.size
	}
}

// meetsListeners reports whether a command should run at the node to which the proxy's listeners are connected, that
// is, its subscribers and its applications with a cache. That node may be a follower. These commands should run there:
//
//   - SUBSCRIBE and CLIENT TRACKING, because they make the application a listener itself.
//   - PUBLISH, because its reply counts only the subscribers of the node that runs it. The other commands of Pub/Sub
//     are treated alike.
//   - A script, because it may publish.
//   - CLIENT ID, because the id may be meant for another connection's CLIENT TRACKING REDIRECT. An id is valid only at
//     the node that gave it, so both connections must be at the same node.
func meetsListeners(c call) bool {
	return c.spec != nil &&
		(c.spec.Is(command.PubSub) || c.spec.RunsScript() || c.spec.Name == "client|id" || c.spec.Name == "client|tracking")
}

// idleCallsMax is how many commands an idle connection keeps room for.
const idleCallsMax = 128

// pop removes the head command from the input.
func (in *input) pop() {
	size := in.all[in.first].size
	if in.all[in.first].isTimed() {
		in.dropArrival()
	}
	if in.all[in.first].kind.writes() {
		in.writes--
	}
	in.first++
	in.judged = max(in.judged-1, 0)
	in.scanned -= size
	in.bytes.Discard(size)
	if in.bytes.Len() == 0 && cap(in.all) > idleCallsMax {
		*in = input{place: in.place, listens: in.listens, leaderUntil: in.leaderUntil, subrequests: in.subrequests}
	}
}

// isTimed reports whether a command has an element in input.popArrivals.
func (c call) isTimed() bool { return c.pops || c.kind == kindBlockingWrite }

// dropArrival keeps the memory of a lone arrival, so that a worker's next pop allocates nothing.
func (in *input) dropArrival() {
	if len(in.popArrivals) == 1 {
		in.popArrivals = in.popArrivals[:0]
	} else {
		in.popArrivals = in.popArrivals[1:]
	}
}

// plainPopArrival returns when the oldest pop that does not block has arrived, or the zero time if there is none.
func (in *input) plainPopArrival() time.Time {
	timed := 0
	for _, c := range in.calls() {
		switch {
		case !c.isTimed():
		case c.kind.blocks():
			timed++
		default:
			return in.popArrivals[timed]
		}
	}
	return time.Time{}
}
