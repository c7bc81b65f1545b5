package httpapi

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// A stream that stays open has had every message. So a stream ends at a message that it cannot carry, and its last
// event says why it ends. Upstash's client passes that event to the listeners of "error".

// eventBytesMax limits a message in RESP, unless events are in base64. It is the most that the client of Upstash
// buffers; beyond that it stops reading, and tells nobody.
const eventBytesMax = 1 << 20

// eventsHeader asks for events in base64, which carry any message. Upstash-Encoding cannot do that, because Upstash's
// client sends it with every request, but does not decode events.
const eventsHeader = "Redoubt-Event-Encoding"

// The last events of a stream. Their second part is a code, and stands where a message has its channel.
const (
	endedEvent = "data: error,CLOSED,the subscription has ended and later messages are not delivered; subscribe again\n\n"
	unfitEvent = "data: error,UNFIT,the subscription has ended at a message that has a line break or is not UTF-8 or " +
		"whose channel has a comma; subscribe with the header " + eventsHeader + ": base64\n\n"
	tooLargeEvent = "data: error,TOOLARGE,the subscription has ended at a message that is too large; " +
		"above 1 MiB it needs the header " + eventsHeader + ": base64\n\n"
)

// subscribe streams messages as server-sent events, until the client or the session ends. It holds one message at a
// time. The others wait in the session, which ends if they are too many, or if the node would leave a gap.
func (x *exchange) subscribe(q *request, token string) *refusal {
	encoding := x.r.Header.Get(eventsHeader)
	x.base64 = strings.EqualFold(encoding, "base64")
	if encoding != "" && !x.base64 {
		return badRequest("%s must be base64", eventsHeader)
	}
	var refused *refusal
	if noSession := x.withSession(token, func(s *session) bool {
		s.spent = true
		if !s.send(q.commands) {
			return false
		}
		defer s.finish()
		reply, err := s.read(nil, func(int) bool { return true }) // It is as long as the path.
		switch {
		case err != nil:
			return false
		case isError(reply):
			refused = &refusal{http.StatusBadRequest, string(errorText(reply))}
		default:
			x.stream(s, reply)
		}
		return true
	}); noSession != nil {
		return noSession
	}
	return refused
}

func (x *exchange) stream(s *session, confirmation []byte) {
	x.w.Header().Set("Connection", "close")
	x.w.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx holds events back.
	x.writeHeader(http.StatusOK, "text/event-stream")
	event, _ := appendEvent(nil, confirmation, x.base64)
	for open := true; x.write(event) && open; {
		x.release()
		if s.in.Buffered() == 0 && http.NewResponseController(x.w).Flush() != nil {
			return
		}
		event, open = x.nextEvent(s)
	}
}

// nextEvent waits for a message, and returns a comment if none comes for long. open is false for the last event.
func (x *exchange) nextEvent(s *session) (event []byte, open bool) {
	if s.in.Buffered() == 0 {
		_ = s.conn.SetReadDeadline(time.Now().Add(x.srv.timeouts.heartbeat))
		_, err := s.in.Peek(1)
		_ = s.conn.SetReadDeadline(time.Time{})
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return []byte(":\n\n"), true
		}
	}
	size := 0
	message, err := s.read(nil, func(bytes int) bool {
		size += bytes
		return size <= eventBytesMax || x.base64 && size <= replyBytesMax && x.hold(bytes)
	})
	switch {
	case err == errSkipped:
		return x.endAtMessage(tooLargeEvent), false
	case err != nil, message[0] != '*':
		return []byte(endedEvent), false
	}
	if event, fits := appendEvent(nil, message, x.base64); fits {
		return event, true
	}
	return x.endAtMessage(unfitEvent), false
}

// endAtMessage counts a message that the stream cannot carry, and returns the stream's last event.
func (x *exchange) endAtMessage(event string) []byte {
	if x.srv.dropped.Add(1) == 1 {
		x.srv.o.Log.Warn("closing an HTTP subscriber at a message that no event can carry; further ones are only counted",
			"client", x.client.peer.Remote, "advice", "subscribe with the header "+eventsHeader+": base64")
	}
	return []byte(event)
}

// appendEvent appends the event for an array in RESP2, such as "data: message,CHANNEL,TEXT". inBase64 applies to the
// strings behind the first one.
func appendEvent(dst, message []byte, inBase64 bool) (out []byte, fits bool) {
	const pmessageParts, channelPart = 4, 2
	dst = append(dst, "data: "...)
	at, parts, _ := respscan.ValueAt(message, 0)
	for i := range parts {
		next, _, _ := respscan.ValueAt(message, at)
		part, isString := respscan.Text(message[at:next]), message[at] == '$'
		at = next
		if i > 0 {
			dst = append(dst, ',')
		}
		switch {
		case inBase64 && isString && i > 0:
			dst = base64.StdEncoding.AppendEncode(dst, part)
		case !fitsInEvent(part):
			return nil, false
		case parts == pmessageParts && i == channelPart && bytes.ContainsRune(part, ','):
			return nil, false // The subscriber knows its pattern, but could not tell where this channel ends.
		default:
			dst = append(dst, part...)
		}
	}
	return append(dst, "\n\n"...), true
}

// fitsInEvent reports whether text arrives as it is. A line break would let a publisher forge events, and clients
// replace what is not UTF-8.
func fitsInEvent(text []byte) bool { return !bytes.ContainsAny(text, "\r\n") && utf8.Valid(text) }
