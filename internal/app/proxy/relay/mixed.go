package relay

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A write goes through the Raft log, and the cluster keeps its reply for SETTLE. PING, ECHO, TIME, SELECT and CLIENT
// CACHING do not go through the log: the connected node answers them itself. They may nevertheless stand between the
// writes of a batch, if the node offers the option MIXED of REDOUBT LINK NEXT (docs/adr/0086). Such a command is said
// to pass, which has nothing to do with the phase passing.
//
// A command that passes takes no position in the batch. In the batch INCR a, PING, INCR b, only the two INCRs have
// positions. That has two consequences:
//
//   - SETTLE returns no reply for the PING, so the Session must make one (passedReply).
//   - If INCR a has not run, the node skips INCR b, but may still run the command between them. That is harmless for
//     PING, but a SELECT must then be undone (rewindNode).

var (
	pingCommand       = respclient.AppendCommand(nil, "PING")
	timeCommand       = respclient.AppendCommand(nil, "TIME")
	selectZeroCommand = respclient.AppendCommand(nil, "SELECT", "0")
	pongReply         = []byte("+PONG\r\n")
)

func (c call) passes() bool {
	return (c.kind == kindQuery || c.kind == kindSetting) && c.spec != nil && link.Passes(c.spec.Name)
}

// headPasses reports whether the head command takes no position in its batch, as with PING. Within a transaction, such
// a command is queued like any other, and does not pass. Call headPasses only if the head command belongs to a batch.
func (s *Session) headPasses() bool { return !s.state.txn.open && s.in.calls()[0].passes() }

// settle asks the node what has become of the batch in doubt. If the batch has a TIME command, settle first asks for
// the time, because SETTLE returns no reply for TIME.
func (s *Session) settle() {
	if slices.ContainsFunc(s.in.calls()[:s.trip.batchCalls], func(c call) bool { return c.is("time") }) {
		s.ask(askTime, timeCommand)
	}
	s.ask(askSettle, s.link.settleCommand())
}

// takeTime keeps the reply to the TIME that settle has sent. That reply stands in for the lost reply to a TIME in the
// application's batch. It is used only if settling shows that the application's TIME has succeeded, so it must not be
// an error.
//
// But a node may refuse the Session's TIME and still answer SETTLE, for example when it has just become a shard.
// takeTime then makes a reply from the proxy's own clock.
func (s *Session) takeTime(now time.Time, reply []byte) {
	if !isError(reply) {
		s.trip.time = bytes.Clone(reply)
		return
	}
	seconds, micros := strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond()/1000)
	s.trip.time = appendBulk(appendBulk([]byte("*2\r\n"), seconds), micros)
}

// passedReply makes the reply to a head command that took no position in a settled batch, such as PING. Call it only if
// a later unit of the batch has run. That proves that the command has succeeded, because the node would have skipped
// the later units otherwise.
func (s *Session) passedReply() []byte {
	switch head, args := s.in.calls()[0], argsOf(s.in.head()); {
	case head.kind == kindSetting:
		return okReply
	case head.is("time"):
		return s.trip.time
	case len(args) > 1:
		return appendBulk(nil, args[1])
	}
	return pongReply
}

// rewindNode is called when the node has not run a command of the round trip, so that the Session drops the remaining
// replies and will send those commands again (see cutShort).
//
// The node may still have run a SELECT or CLIENT CACHING among them. Suppose that it has skipped the SET of SET k 1,
// SELECT 2, but has run the SELECT. The second SET k 1 would then go to database 2. So rewindNode selects the
// application's present database again. It also notes that a CLIENT CACHING may be pending at the node.
func (s *Session) rewindNode() {
	if s.trip.selects {
		s.ask(askSelect, s.state.selectCommand())
	}
	// With tracking on, the node may now hold a CLIENT CACHING. alignCaching clears that before the next round trip.
	s.node.caching = s.state.cache.tracking
}

func (p *profile) selectCommand() []byte {
	if i := slices.IndexFunc(p.settings, func(s setting) bool { return s.name == "select" }); i >= 0 {
		return p.settings[i].command
	}
	return selectZeroCommand
}
