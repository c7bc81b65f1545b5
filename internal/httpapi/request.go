package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
)

// form is the kind of a request, which its path decides.
type form uint8

const (
	formSingle form = iota
	formPipeline
	formTransaction
	formSubscription
)

// request is what a client asks for.
type request struct {
	table *command.Table
	form  form
	calls []call
	// commands has those calls in RESP that are not refused.
	commands []byte
	// leavesState is set if a command may change the session, which therefore ends with this request.
	leavesState bool
}

// call is one command of a request.
type call struct {
	refused  *command.Spec // the command, if it must not be sent
	readOnly bool
}

func (q *request) readOnly() bool {
	return !slices.ContainsFunc(q.calls, func(c call) bool { return !c.readOnly })
}

// parseRequest reads the whole request before any of it runs. It may change the body.
func parseRequest(table *command.Table, target *url.URL, body []byte) (*request, *refusal) {
	q := &request{table: table}
	path := strings.TrimPrefix(target.EscapedPath(), "/")
	first, rest, _ := strings.Cut(path, "/")
	first = strings.ToLower(first)
	inBody := rest == "" && (path == "" || first == "pipeline" || first == "multi-exec")
	var refused *refusal
	switch {
	case target.RawQuery != "" && target.Query().Has("_token"):
		refused = badRequest("the token belongs in the header Authorization only, because URLs are logged")
	case first == "subscribe", first == "psubscribe":
		if target.RawQuery != "" || target.ForceQuery { // Clients do not escape the question mark of a pattern.
			rest += "?" + target.RawQuery
		}
		refused = q.parseSubscription(first, rest)
	case !inBody:
		refused = q.parsePath(path, target.RawQuery, body)
	case target.RawQuery != "":
		refused = badRequest("a query is allowed only behind a command in the path")
	case first == "pipeline":
		q.form = formPipeline
		refused = q.parseBody(body)
	case first == "multi-exec":
		q.form = formTransaction
		refused = q.parseBody(body)
	default:
		refused = q.parseBody(body)
	}
	if refused != nil {
		return nil, refused
	}
	return q, nil
}

// parseSubscription takes the rest of the path as one name, because clients do not escape its slashes.
func (q *request) parseSubscription(verb, escaped string) *refusal {
	name, err := url.PathUnescape(escaped)
	switch {
	case err != nil:
		return badRequest("%v", err)
	case name == "":
		return badRequest("/%s/ must be followed by a name", verb)
	case !fitsInEvent([]byte(name)):
		return badRequest("the name must be UTF-8 without line breaks")
	}
	q.form = formSubscription
	q.commands = respclient.AppendCommand(nil, verb, name)
	return nil
}

// parsePath reads a command whose arguments are the parts of the path, the body, and the names and values of the query.
func (q *request) parsePath(path, query string, body []byte) *refusal {
	var args [][]byte
	for part := range strings.SplitSeq(path, "/") {
		arg, err := url.PathUnescape(part)
		if err != nil {
			return badRequest("%v", err)
		}
		args = append(args, []byte(arg))
	}
	if len(body) > 0 {
		args = append(args, body)
	}
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		for _, part := range strings.SplitN(pair, "=", 2) {
			arg, err := url.QueryUnescape(part)
			if err != nil {
				return badRequest("%v", err)
			}
			args = append(args, []byte(arg))
		}
	}
	return q.add(args)
}

// add appends a command, which has at least a name.
func (q *request) add(args [][]byte) *refusal {
	if len(q.calls) == commandsMax {
		return badRequest("a request may have at most %d commands", commandsMax)
	}
	spec := q.table.Lookup(args)
	if spec == nil && closesSession(args[0]) {
		return badRequest("unknown command '%s'", args[0])
	}
	if isRefused(spec, args) {
		if q.form == formTransaction {
			return &refusal{http.StatusBadRequest, "EXECABORT Transaction discarded because of: " + refusedText(spec)}
		}
		q.calls = append(q.calls, call{refused: spec})
		return nil
	}
	q.leavesState = q.leavesState || leavesState(spec)
	q.calls = append(q.calls, call{readOnly: spec != nil && spec.Is(command.ReadOnly) && !spec.Is(command.Write)})
	q.commands = respclient.AppendCommand(q.commands, args...)
	return nil
}
