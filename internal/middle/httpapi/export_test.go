package httpapi

import (
	"net/url"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// NewImpatient returns a Server that waits only for so long for a header, a body, a reader and the next message.
func NewImpatient(o Options, d time.Duration) *Server {
	t := timeoutsDefault
	t.header, t.request, t.write, t.heartbeat = d, d, d, d
	return newServer(o, t)
}

// NewUnhurried returns a Server that takes every login for a slow one, and then waits long to hear of a hang-up.
func NewUnhurried(o Options) *Server {
	t := timeoutsDefault
	t.hangUp, t.notice = 0, time.Minute
	return newServer(o, t)
}

// Translate returns the RESP for a request and the number of its refused commands, or else the reason to refuse it.
func Translate(table *command.Table, target *url.URL, body []byte) (commands []byte, refusedCalls int, reason string) {
	q, refused := parseRequest(table, 0, target, body)
	if refused != nil {
		return nil, 0, refused.text
	}
	for _, c := range q.calls {
		if c.errText != "" {
			refusedCalls++
		}
	}
	return q.commands, refusedCalls, ""
}

// TreatmentOf says what becomes of a call that does not block.
func TreatmentOf(spec *command.Spec) string {
	switch {
	case isRefused(spec, nil):
		return "refused"
	case leavesState(spec):
		return "ends-session"
	}
	return "served"
}
