package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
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
	table   *command.Table
	argsMax int
	form    form
	calls   []call
	// commands has those calls in RESP that are not refused.
	commands []byte
	// leavesState is set if a command may change the session, which therefore ends with this request.
	leavesState bool
}

// call is one command of a request.
type call struct {
	errText  string // the reply, if the command must not be sent
	readOnly bool
}

func (q *request) readOnly() bool {
	return !slices.ContainsFunc(q.calls, func(c call) bool { return !c.readOnly })
}

// parseRequest reads the whole request before any of it runs. It may change the body.
func parseRequest(table *command.Table, memoryMax int64, target *url.URL, body []byte) (*request, *refusal) {
	q := &request{table: table, argsMax: argsMax(memoryMax)}
	path := strings.TrimPrefix(pathAsSent(target), "/")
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

// pathAsSent returns the path with the client's own escapes. EscapedPath alone would turn each %2F into a slash if the
// client has left any character unescaped that Go escapes, such as a bar.
func pathAsSent(target *url.URL) string {
	if target.RawPath != "" {
		return target.RawPath
	}
	return target.EscapedPath()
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
// Neither a slash at the end nor an empty body adds an argument.
func (q *request) parsePath(path, query string, body []byte) *refusal {
	var args [][]byte
	for part := range strings.SplitSeq(strings.TrimRight(path, "/"), "/") {
		arg, err := url.PathUnescape(part)
		if err != nil {
			return badRequest("%v", err)
		}
		args = append(args, []byte(arg))
	}
	if len(body) > 0 {
		args = append(args, body)
	}
	queryAt := len(args)
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		for _, part := range strings.SplitN(pair, "=", 2) {
			arg, err := url.QueryUnescape(part)
			if err != nil {
				return badRequest("%v", err)
			}
			args = append(args, []byte(arg))
		}
	}
	if len(body) == 0 && optionReplacesValue(q.table.Lookup(args), args, queryAt) {
		return badRequest("the value before the option %s is missing; send an empty one in a JSON array", args[queryAt])
	}
	return q.add(args)
}

// optionReplacesValue reports whether args[at] is an option of the command in the place of its last required argument.
// Without a body, /set/k?NX would store the text NX.
func optionReplacesValue(spec *command.Spec, args [][]byte, at int) bool {
	if spec == nil || at == len(args) || spec.ArityOK(at) || !spec.ArityOK(at+1) {
		return false
	}
	_, optional, _ := strings.Cut(spec.Syntax, "[")
	words := strings.FieldsFunc(optional, func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.Contains(words, strings.ToUpper(string(args[at])))
}

// fail appends a command that gets an error instead of being sent. That leaves the rest of a pipeline alone, in which
// clients join the calls of unrelated callers, but it discards a transaction.
func (q *request) fail(errText string) *refusal {
	if q.form == formTransaction {
		return &refusal{http.StatusBadRequest, "EXECABORT Transaction discarded because of: " + errText}
	}
	q.calls = append(q.calls, call{errText: errText})
	return nil
}

// add appends a command, which has at least a name.
func (q *request) add(args [][]byte) *refusal {
	spec := q.table.Lookup(args)
	if spec == nil && closesSession(args[0]) {
		return q.fail("ERR unknown command '" + string(args[0]) + "'")
	}
	if isRefused(spec, args) {
		return q.fail(refusedText(spec))
	}
	q.leavesState = q.leavesState || leavesState(spec)
	q.calls = append(q.calls, call{readOnly: spec != nil && spec.Is(command.ReadOnly) && !spec.Is(command.Write)})
	q.commands = respclient.AppendCommand(q.commands, args...)
	return nil
}
