package relay

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// PING, SELECT and a few other commands of the connection may pass between the writes of a batch, if the node offers
// that (docs/adr/0086). They take no position, so the log neither keeps their replies nor skips them.

var (
	pingCommand       = respclient.AppendCommand(nil, "PING")
	timeCommand       = respclient.AppendCommand(nil, "TIME")
	selectZeroCommand = respclient.AppendCommand(nil, "SELECT", "0")
	pongReply         = []byte("+PONG\r\n")
)

func (c call) passes() bool {
	return (c.kind == kindQuery || c.kind == kindSetting) && c.spec != nil && link.Passes(c.spec.Name)
}

// headPasses reports whether the first command, which belongs to a batch, is one of those.
func (s *Session) headPasses() bool { return !s.state.txn.open && s.in.calls()[0].passes() }

// settle asks what has become of the batch in doubt.
func (s *Session) settle() {
	if slices.ContainsFunc(s.in.calls()[:s.trip.batchCalls], func(c call) bool { return c.is("time") }) {
		s.ask(askTime, timeCommand)
	}
	s.ask(askSettle, s.link.settleCommand())
}

// takeTime keeps the reply to the TIME that precedes SETTLE. A node may refuse only the former, as when it has just
// become a shard. The application's own TIME has succeeded, so the proxy's clock then stands in.
func (s *Session) takeTime(now time.Time, reply []byte) {
	if !isError(reply) {
		s.trip.time = bytes.Clone(reply)
		return
	}
	seconds, micros := strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond()/1000)
	s.trip.time = appendBulk(appendBulk([]byte("*2\r\n"), seconds), micros)
}

// passedReply returns the reply to a first command that has passed in front of one which has run. It has succeeded, or
// the node would have skipped the rest.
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

// rewindNode takes back what the commands of a round trip whose replies are dropped have made of the connection.
func (s *Session) rewindNode() {
	if s.trip.selects {
		s.ask(askSelect, s.state.selectCommand())
	}
	s.node.caching = s.state.cache.tracking // The round trip may have ended with CLIENT CACHING.
}

func (p *profile) selectCommand() []byte {
	if i := slices.IndexFunc(p.settings, func(s setting) bool { return s.name == "select" }); i >= 0 {
		return p.settings[i].command
	}
	return selectZeroCommand
}
