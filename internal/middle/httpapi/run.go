package httpapi

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

// These stand in for replies that cannot be given. Each says what has become of its command.
const (
	errWriteLost = "UNKNOWN the write may or may not have been applied: the session ended before its reply"
	errReadLost  = "CLUSTERDOWN the command has changed nothing: the session ended before its reply"
)

var (
	errReplyTooLarge = fmt.Sprintf("TOOLARGE the command has run, but its reply is dropped: the replies of a "+
		"request may take %d MiB, and less while others are large too", replyBytesMax>>20)
	errNoSession = &refusal{http.StatusServiceUnavailable,
		"CLUSTERDOWN the request was not executed: the server is stopping, or cannot reach the cluster"}
)

var (
	multiCommand = respclient.AppendCommand(nil, "MULTI")
	execCommand  = respclient.AppendCommand(nil, "EXEC")
)

// withSession calls attempt, which returns false if the session had ended and nothing has run. An idle session ends as
// any other does, by a timeout or CLIENT KILL for example, so a new one gets a second attempt.
func (x *exchange) withSession(token string, attempt func(*session) bool) *refusal {
	try := func() bool {
		defer x.watchClient()()
		return attempt(x.client.session)
	}
	if try() {
		return nil
	}
	x.client.endSession()
	if refused := x.logIn(token); refused != nil {
		return refused
	}
	if try() {
		return nil
	}
	return errNoSession
}

// run runs the commands of a request, and responds.
func (x *exchange) run(q *request, token string) *refusal {
	r := spareResults.Get().(*results)
	defer r.release()
	r.x, r.q, r.status = x, q, http.StatusOK
	attempt := r.runEach
	if q.form == formTransaction {
		attempt = r.runTransaction
	}
	if refused := x.withSession(token, attempt); refused != nil {
		return refused
	}
	x.respond(r.status, r.body)
	return nil
}

// results collects the response to a request.
type results struct {
	x      *exchange
	q      *request
	status int
	body   []byte
	// reply is the last reply that was read, and replyBytes the size of all so far.
	reply      []byte
	replyBytes int
}

// spareResults keeps the buffers of results, so that a request need not allocate them and an idle client holds none.
var spareResults = sync.Pool{New: func() any { return new(results) }}

func (r *results) release() {
	*r = results{body: bufpool.Reset(r.body), reply: bufpool.Reset(r.reply)}
	spareResults.Put(r)
}

// makeRoom prepares the body for the translation of a reply. Escapes and short elements may need more.
func (r *results) makeRoom(reply []byte) {
	size := len(reply)
	if r.x.base64 {
		size = base64.StdEncoding.EncodedLen(size)
	}
	r.body = bufpool.Regrow(r.body, size+len(`[{"result":}]`))
}

func (r *results) hold(bytes int) bool {
	if r.replyBytes+bytes > replyBytesMax || !r.x.hold(bytes) {
		return false
	}
	r.replyBytes += bytes
	return true
}

// next reads a reply. If there is none, it makes an error that tells the outcome of the command.
func (r *results) next(s *session, readOnly bool) []byte {
	var err error
	r.reply, err = s.read(r.reply[:0], r.hold)
	switch {
	case err == nil:
		return r.reply
	case err == errSkipped:
		return errorReply(errReplyTooLarge)
	}
	_ = s.conn.Close() // No later reply could be matched to its command.
	s.in.Reset(s.conn)
	if readOnly {
		return errorReply(errReadLost)
	}
	return errorReply(errWriteLost)
}

func errorReply(text string) []byte { return []byte("-" + text + "\r\n") }

// add appends the object for a reply. Without a pipeline around it, an error decides the status.
func (r *results) add(reply []byte, alone bool) {
	var failed bool
	r.makeRoom(reply)
	r.body, failed = appendOutcome(r.body, reply, r.x.base64)
	if failed && alone {
		r.status = http.StatusBadRequest
	}
}

// runEach runs a single command or a pipeline.
func (r *results) runEach(s *session) bool {
	q := r.q
	if len(q.commands) > 0 {
		if !s.send(q.commands) {
			return false
		}
		defer s.finish()
	}
	single := q.form == formSingle
	if !single {
		r.body = append(r.body, '[')
	}
	for i, c := range q.calls {
		if i > 0 {
			r.body = append(r.body, ',')
		}
		if c.errText != "" {
			r.add(errorReply(c.errText), single)
		} else {
			r.add(r.next(s, c.readOnly), single)
		}
	}
	if !single {
		r.body = append(r.body, ']')
	}
	s.spent = s.spent || q.leavesState
	return true
}

func (r *results) runTransaction(s *session) bool {
	q := r.q
	// If MULTI were refused, commands that were sent behind it would run one by one.
	reply, ok := s.call(multiCommand)
	if !ok {
		return false
	}
	if isError(reply) {
		r.add(reply, true)
		return true
	}
	if !s.send(append(q.commands, execCommand...)) {
		return false
	}
	defer s.finish()
	var reason string
	for range q.calls {
		if queued := r.next(s, true); isError(queued) && reason == "" {
			reason = string(errorText(queued))
		}
	}
	reply = r.next(s, q.readOnly())
	s.spent = s.spent || q.leavesState || reply[0] != '*' // A transaction whose EXEC is not known stays open.
	switch {
	case reply[0] == '*':
		r.makeRoom(reply)
		r.body = appendOutcomes(r.body, reply, r.x.base64)
	case reason != "" && hasCode(reply, "EXECABORT"):
		r.add(errorReply("EXECABORT Transaction discarded because of: "+reason), true)
	default:
		r.add(reply, true)
	}
	return true
}
