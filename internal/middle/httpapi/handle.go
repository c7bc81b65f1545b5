package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// refusal is the answer to a request of which nothing has run. Its text is like that of an error reply.
type refusal struct {
	status int
	text   string
}

func badRequest(format string, args ...any) *refusal {
	return &refusal{http.StatusBadRequest, "ERR " + fmt.Sprintf(format, args...)}
}

// Unavailable returns a whole HTTP response with the status 503, for a client whose request is not even read.
func Unavailable(text string) []byte {
	body := appendError(nil, []byte(text))
	return fmt.Appendf(nil, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"+
		"Connection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// exchange is one request with its response.
type exchange struct {
	began  time.Time // is when the request arrived
	srv    *Server
	client *client
	w      http.ResponseWriter
	r      *http.Request
	base64 bool
	// loggedIn and bodyRead say how far the request has come.
	loggedIn, bodyRead bool
	// heldBytes is the memory of the request and its replies, and chargedBytes the part that counts in Server.memory.
	heldBytes, chargedBytes int64
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	x := &exchange{srv: s, client: r.Context().Value(clientKey{}).(*client), w: w, r: r}
	x.client.peer.TLS = r.TLS
	defer x.release()
	refused := x.serve()
	if refused == nil {
		return
	}
	switch refused.status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusMethodNotAllowed:
		w.Header().Set("Allow", "GET, POST")
	}
	if !x.bodyRead && r.ContentLength != 0 { // Otherwise the refusal would wait for the body.
		w.Header().Set("Connection", "close")
	}
	x.respond(refused.status, appendError(nil, []byte(refused.text)))
}

func (x *exchange) serve() *refusal {
	token, refused := x.checkHeader()
	if refused != nil {
		return refused
	}
	x.began = time.Now().Add(-sockio.DeliveryOf(x.client.nc).InputAge) // The process may have been frozen.
	if refused := x.logIn(token); refused != nil {
		return refused
	}
	x.loggedIn = true
	waited := time.Since(x.began)
	body, refused := x.readBody()
	if refused != nil {
		return refused
	}
	x.began = time.Now().Add(-waited) // The client has not waited while it sent the body.
	// A login waits out an outage, and the client may have timed out and sent the request again. The HTTP server notices
	// a hang-up only just after the body has been read.
	if waited >= x.srv.timeouts.hangUp && !tick.Sleep(x.r.Context(), x.srv.timeouts.notice) {
		return errHungUp
	}
	q, refused := parseRequest(x.srv.o.Table, x.srv.memoryMax.Load(), x.r.URL, body)
	if refused != nil {
		return refused
	}
	if q.form == formSubscription {
		return x.subscribe(q, token)
	}
	return x.run(q, token)
}

// checkHeader returns the token of a request whose header is acceptable.
func (x *exchange) checkHeader() (token string, refused *refusal) {
	h := x.r.Header
	scheme, token, _ := strings.Cut(h.Get("Authorization"), " ")
	token = strings.TrimLeft(token, " ")
	compression := strings.Join(h["Content-Encoding"], ",")
	encoding := h.Get("Upstash-Encoding")
	format := h.Get("Upstash-Response-Format")
	x.base64 = strings.EqualFold(encoding, "base64")
	switch {
	case h["Origin"] != nil, h["Sec-Fetch-Site"] != nil: // Browsers set these, and no page can remove them.
		refused = &refusal{http.StatusForbidden, "DENIED web pages may not use this API"}
	case !strings.EqualFold(scheme, "Bearer"), token == "":
		refused = &refusal{http.StatusUnauthorized, "NOAUTH send the header Authorization: Bearer TOKEN, where " +
			"the token is a password or user:password. If no password is set, any word will do"}
	case x.r.Method != http.MethodGet && x.r.Method != http.MethodPost:
		refused = &refusal{http.StatusMethodNotAllowed, "ERR the method must be GET or POST"}
	case compression != "" && !strings.EqualFold(compression, "identity"):
		refused = &refusal{http.StatusUnsupportedMediaType, "ERR the body must not be compressed"}
	case x.r.ContentLength > bodyBytesMax:
		refused = errBodyTooLarge
	case encoding != "" && !x.base64:
		refused = badRequest("Upstash-Encoding must be base64")
	case format != "" && !strings.EqualFold(format, "json"):
		refused = badRequest("Upstash-Response-Format must be json")
	}
	return token, refused
}

var (
	errHungUp       = &refusal{http.StatusServiceUnavailable, "TRYAGAIN the request was not executed: its client has hung up"}
	errBodyTooLarge = &refusal{http.StatusRequestEntityTooLarge,
		fmt.Sprintf("ERR the body is larger than %d MiB", bodyBytesMax>>20)}
	errNoMemory = &refusal{http.StatusServiceUnavailable,
		"TRYAGAIN the request was not executed: other large requests hold too much memory"}
)

const (
	// freeBytes is what a request may hold without being counted, so that large requests cannot starve small ones.
	freeBytes = 64 << 10
	// copiesHeld is about how often a body or a reply is in memory: as it came, translated, and as room to grow.
	copiesHeld = 4
	// firstReadBytes is the most that is allocated on the word of Content-Length.
	firstReadBytes = 4 << 10
)

// hold accounts for more bytes of a body or a reply. It returns false if there is no room. A request that is alone
// always has room, or a small server could never serve it.
func (x *exchange) hold(bytes int) bool {
	held := x.heldBytes + copiesHeld*int64(bytes)
	if more := held - freeBytes - x.chargedBytes; more > 0 {
		if all := x.srv.memory.Add(more); all > x.srv.memoryMax.Load() && all > x.chargedBytes+more {
			x.srv.memory.Add(-more)
			return false
		}
		x.chargedBytes += more
	}
	x.heldBytes = held
	return true
}

// release gives back all that hold has accounted for.
func (x *exchange) release() {
	x.srv.memory.Add(-x.chargedBytes)
	x.heldBytes, x.chargedBytes = 0, 0
}

// readBody takes memory only for what has arrived.
func (x *exchange) readBody() ([]byte, *refusal) {
	body := make([]byte, 0, min(x.r.ContentLength+1, firstReadBytes))
	for {
		if len(body) == cap(body) {
			body = slices.Grow(body, max(len(body)/2, bytes.MinRead))
		}
		// A read of a chunked body waits until its buffer is full, so it must not ask for more than decides the limit.
		n, err := x.r.Body.Read(body[len(body):min(cap(body), bodyBytesMax+1)])
		body = body[:len(body)+n]
		switch {
		case len(body) > bodyBytesMax:
			return nil, errBodyTooLarge
		case !x.hold(n):
			return nil, errNoMemory
		case err == io.EOF:
			x.bodyRead = true
			return body, nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			text := fmt.Sprintf("ERR the request did not arrive within %s", x.srv.timeouts.request)
			return nil, &refusal{http.StatusRequestTimeout, text}
		case err != nil:
			return nil, badRequest("the body is incomplete: %v", err)
		}
	}
}

// watchClient interrupts the session if the client hangs up. The returned function ends the watch. It also ends a
// session that has been interrupted, or that may hold anything of this request.
func (x *exchange) watchClient() (end func()) {
	s, began := x.client.session, x.began
	stop := context.AfterFunc(x.r.Context(), func() {
		// A client that has waited has timed out. A proxy must hear of that before the client sends its write again.
		time.AfterFunc(x.srv.timeouts.hangUp-time.Since(began), func() { _ = s.conn.Close() })
	})
	return func() {
		if !stop() || s.spent {
			x.client.endSession()
		}
	}
}

func (x *exchange) writeHeader(status int, contentType string) {
	h := x.w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store") // Even a GET may write.
	if index := x.srv.o.Index; index != nil && x.loggedIn {
		h.Set("Upstash-Sync-Token", strconv.FormatUint(index(), 10))
	}
	x.w.WriteHeader(status)
}

func (x *exchange) respond(status int, body []byte) {
	x.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	x.writeHeader(status, "application/json")
	x.write(body)
}

// writePieceBytes is how much a client must read within the write timeout.
const writePieceBytes = 1 << 20

// write returns false if the client is gone or too slow.
func (x *exchange) write(b []byte) bool {
	for piece := range slices.Chunk(b, writePieceBytes) {
		_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(x.srv.timeouts.write))
		if _, err := x.w.Write(piece); err != nil {
			return false
		}
	}
	return true
}
