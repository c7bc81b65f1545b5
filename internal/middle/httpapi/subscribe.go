package httpapi

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"time"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// eventBytesMax limits a message in RESP. It is the most that the client of Upstash buffers; beyond that it stops
// reading, and tells nobody.
const eventBytesMax = 1 << 20

// droppedComment takes the place of a message that no event can carry.
const droppedComment = ": dropped a message that has a line break, is not UTF-8, or is larger than 1 MiB\n\n"

// subscribe streams messages as server-sent events, until the client or the session ends. It holds one message at a
// time. The others wait in the session, which ends if they are too many, or if the node would leave a gap.
func (x *exchange) subscribe(q *request, token string) *refusal {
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
	event, _ := appendEvent(nil, confirmation)
	for x.write(event) {
		if s.in.Buffered() == 0 && http.NewResponseController(x.w).Flush() != nil {
			return
		}
		var open bool
		if event, open = x.nextEvent(s); !open {
			return
		}
	}
}

// nextEvent waits for a message, and returns a comment if none comes for long.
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
		return size <= eventBytesMax
	})
	if err == nil {
		if event, fits := appendEvent(nil, message); fits {
			return event, true
		}
	} else if err != errSkipped {
		return nil, false
	}
	if x.srv.dropped.Add(1) == 1 {
		x.srv.o.Log.Warn("withholding a message from an HTTP subscriber, because it has a line break, is not UTF-8 "+
			"or is too large; further ones are only counted", "client", x.client.peer.Remote)
	}
	return []byte(droppedComment), true
}

// appendEvent appends the event for an array in RESP2, such as "data: message,CHANNEL,TEXT".
func appendEvent(dst, message []byte) (out []byte, fits bool) {
	dst = append(dst, "data: "...)
	at, parts, _ := respscan.ValueAt(message, 0)
	for i := range parts {
		next, _, _ := respscan.ValueAt(message, at)
		part := respscan.Text(message[at:next])
		at = next
		if !fitsInEvent(part) {
			return nil, false
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, part...)
	}
	return append(dst, "\n\n"...), true
}

// fitsInEvent reports whether text arrives as it is. A line break would let a publisher forge events, and clients
// replace what is not UTF-8.
func fitsInEvent(text []byte) bool { return !bytes.ContainsAny(text, "\r\n") && utf8.Valid(text) }
