// Package audit writes one line to the node's log for each administrative or wholesale destructive command of a client
// (ADR 65). Only the node that the client is connected to writes it, after the outcome is known and before the reply is
// sent. It takes commands from sessions, never from the log, so a replay writes nothing.
//
// Any goroutine may use a Trail, for a session and a writer that it owns.
package audit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Backend is the node. resp.Backend describes the methods.
type Backend interface {
	RoutingTable() *slots.RoutingTable
	FormerSlots() *slots.State
}

// Trail is a node's audit trail.
type Trail struct {
	backend Backend
	table   *command.Table
	out     slog.Handler
	now     func() time.Time

	mu     sync.Mutex // guards window, and keeps the lines in order
	window window
}

// New returns a Trail that writes to log, whatever its level is.
func New(b Backend, table *command.Table, log *slog.Logger, now func() time.Time) *Trail {
	return &Trail{backend: b, table: table, out: log.Handler(), now: now}
}

// Call is a command that has ended.
type Call struct {
	Spec *command.Spec
	Args [][]byte
	DB   int
	// Code is that of the error reply, or empty.
	Code string
	// Position is set if the connection has proposed the call, and it was applied.
	Position callnotes.Position
	Note     callnotes.Note
}

// PositionOf returns the position of a proposal's unit, which counts from 1. It is zero unless that was applied.
func PositionOf(p *command.Proposal, unit int) callnotes.Position {
	if p.Outcome != command.Applied {
		return callnotes.Position{}
	}
	return callnotes.Position{Index: p.Index, Unit: p.UnitsBefore + unit}
}

// Concerns reports whether a command may need a line. It is all that ordinary commands pay for the trail.
func Concerns(spec *command.Spec) bool {
	keylessWrite := spec.Is(command.Write) && len(spec.Keys) == 0
	return keylessWrite || spec.Is(command.Admin) || spec.Group == "scripting"
}

// Record writes the lines for a call that has passed the checks.
func (t *Trail) Record(s *session.Session, c Call) { t.record(senderOf(s), c) }

// RecordScripted is Record for a command that the node has run for a script. w has only its reply.
func (t *Trail) RecordScripted(s *session.Session, c command.Call, w *wire.Writer) {
	if Concerns(c.Spec) {
		from := senderOf(s)
		from.within = "script"
		t.record(from, Call{Spec: c.Spec, Args: c.Args, DB: c.DB, Code: codeOf(w.ErrorAt(0)), Note: w.Notes().Of(0)})
	}
}

// RecordProven is Record for a command that a node has sent with a proof of masterauth, and so as no user. Its reply
// begins at mark, and is that of the only call in w.
func (t *Trail) RecordProven(s *session.Session, spec *command.Spec, args [][]byte, w *wire.Writer, mark int) {
	from := sender{session: s, via: "masterauth"}
	t.record(from, Call{Spec: spec, Args: args, Code: codeOf(w.ErrorAt(mark)), Note: w.Notes().Of(0)})
}

// Reject writes the line for a command that a check has refused with an error. spec is nil if the client cannot use the
// name, which may be because the command was renamed.
func (t *Trail) Reject(s *session.Session, spec *command.Spec, args [][]byte, errText string) {
	if spec == nil {
		spec = t.table.Lookup(args)
	}
	switch {
	case spec == nil:
	case spec.Name == "exec":
		t.BeginTxn(s, s.Txn.Calls).Failed(codeOf(errText))
	case Concerns(spec):
		t.describe(event{from: senderOf(s), outcome: refused, code: codeOf(errText)}, spec, args)
	}
}

// RecordResetAdmin writes the line for "redoubt reset-admin", which has no connection, given its proposal's result.
func (t *Trail) RecordResetAdmin(user, errText string, at callnotes.Position) {
	e := event{from: sender{via: "data-directory"}, command: "RESET-ADMIN", position: t.format(at)}
	e.args = plain(userName([]byte(user)))
	e.code = codeOf(errText)
	e.outcome = outcomeOf(e.code)
	t.write(e)
}

// RecordEdit writes the line for an edit of some nodes' configuration that has taken effect for the whole cluster.
func (t *Trail) RecordEdit(name, value, nodes string, at callnotes.Position) {
	e := event{from: sender{via: "configuration"}, command: "CONFIG EDIT", outcome: applied, position: t.format(at)}
	e.args = name + " " + value + " nodes=" + strings.ReplaceAll(nodes, " ", "")
	t.write(e)
}

type outcome string

const (
	applied outcome = "applied"
	refused outcome = "refused"
	unknown outcome = "unknown"
)

const codeUnknown = "UNKNOWN"

func outcomeOf(code string) outcome {
	switch code {
	case "":
		return applied
	case codeUnknown:
		return unknown
	}
	return refused
}

// codeOf is the only part of an error that gets into a line, because the rest may quote an argument.
func codeOf(errText string) string {
	if errText == "" {
		return ""
	}
	return wire.ErrorCode(errText)
}

// errorField returns ERR for an error that begins with an ordinary word, which may even be a user's.
func errorField(code string) string {
	if strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_") != "" {
		return "ERR"
	}
	return code
}

// sender says who sent a command, and by which way.
type sender struct {
	session *session.Session // nil if there is no client
	user    string           // empty if the client has not logged in
	via     string
	within  string // "multi", "script" or empty
}

func senderOf(s *session.Session) sender {
	from := sender{session: s}
	if s.Authenticated && s.Account != nil {
		from.user = s.Account.User.Name
	}
	switch {
	case s.InProcess:
		from.via = "http"
	case s.Port == session.HTTPPort:
		from.via = "http-api-port"
	case s.Standalone():
		from.via = "standalone-port"
	}
	return from
}

func (s sender) addr() string {
	if s.session == nil || s.session.Addr == nil {
		return ""
	}
	return s.session.Addr.String()
}

// host is addr without the port, which a client changes with each connection.
func (s sender) host() string {
	if host, _, err := net.SplitHostPort(s.addr()); err == nil {
		return host
	}
	return s.addr()
}

// event is one line.
type event struct {
	from     sender
	command  string
	args     string
	db       string // empty unless the command works on one database
	script   string // the SHA-1 or the name of the function that made the call
	outcome  outcome
	code     string
	position string
	times    int // how many more calls of one script the line stands for
	// erases is set for a command that deletes data wholesale.
	erases bool
}

func (t *Trail) record(from sender, c Call) {
	if c.Spec.RunsScript() {
		t.recordScript(from, c)
		return
	}
	e := event{from: from, outcome: outcomeOf(c.Code), code: c.Code, db: strconv.Itoa(c.DB)}
	at := c.Position
	if at.Index == 0 {
		at = c.Note.Position
	}
	switch {
	case e.outcome == unknown && c.Position.Index != 0: // It was executed, and only its reply was too large.
		e.outcome = applied
		e.code = ""
	case e.outcome == refused && c.Note.InDoubt, c.Code == "TRYAGAIN" && rules[c.Spec.Name].changesShards:
		e.outcome = unknown
	}
	if e.outcome == applied {
		e.position = t.format(at)
	}
	t.describe(e, c.Spec, c.Args)
}

// recordScript writes the lines for the commands that a script has called. If the script's own outcome is unknown, this
// node has not seen it run and cannot tell what it calls, so the script itself gets the line.
func (t *Trail) recordScript(from sender, c Call) {
	unseen := c.Code == codeUnknown && c.Position.Index == 0
	if !unseen && len(c.Note.Scripted) == 0 {
		return
	}
	script := scriptName(c.Spec, c.Args)
	if unseen {
		t.write(event{from: from, command: title(c.Spec), script: script, outcome: unknown, code: c.Code})
		return
	}
	from.within = "script"
	for _, called := range c.Note.Scripted {
		spec := t.table.Get(called.Name)
		if spec == nil {
			spec = t.table.Lookup(called.Args)
		}
		if spec == nil || !Concerns(spec) {
			continue
		}
		e := event{from: from, script: script, outcome: refused, code: codeOf(called.Error), times: called.Times - 1}
		if called.Error == "" {
			e.outcome = applied
			e.position = t.format(c.Position)
		}
		if called.Times == 1 {
			e.db = strconv.Itoa(called.DB)
		}
		t.describe(e, spec, called.Args)
	}
}

// format prints a position as "redoubt archive search" does.
func (t *Trail) format(at callnotes.Position) string {
	if at.Index == 0 {
		return ""
	}
	text := strconv.FormatUint(at.Index, 10)
	if at.Unit > 0 {
		text += "." + strconv.Itoa(at.Unit)
	}
	if own := t.ownShard(); own != "" {
		return fmt.Sprintf("%.8s:%s", cmp.Or(at.Shard, own), text)
	}
	return text
}

// ownShard returns "" unless the cluster has had shards. Their logs stay in the archive when they are removed.
func (t *Trail) ownShard() string {
	if table := t.backend.RoutingTable(); table != nil {
		return table.Self
	}
	if former := t.backend.FormerSlots(); former != nil && len(former.Peers) > 0 {
		return former.Shard
	}
	return ""
}

// describe completes an event from the command's rule and writes it, if the command is one that gets a line.
func (t *Trail) describe(e event, spec *command.Spec, args [][]byte) {
	r, name, args, audited := ruleFor(spec, args)
	if !audited {
		return
	}
	e.command = name
	e.erases = r.erases
	e.args = join(r.show(args, e.outcome == applied))
	if !r.oneDatabase || e.outcome == refused {
		e.db = ""
	}
	t.write(e)
}

func (t *Trail) write(e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	t.endWindow(now, false)
	if !t.window.admit(now, &e) {
		return
	}
	var l line
	l.add("command", e.command)
	l.add("args", e.args)
	l.add("db", e.db)
	l.add("outcome", string(e.outcome))
	l.add("error", errorField(e.code))
	l.add("position", e.position)
	l = append(l, slog.String("user", plain(e.from.user)))
	l.add("client", e.from.addr())
	if s := e.from.session; s != nil {
		s.Shared.Mu.Lock()
		l.add("proxy_says_client", plain(s.Shared.ProxyFor.Addr))
		l.add("client_name", plain(s.Shared.Name))
		s.Shared.Mu.Unlock()
	}
	l.add("via", e.from.via)
	l.add("within", e.from.within)
	l.add("script", e.script)
	if e.times > 0 {
		l = append(l, slog.Int("times", e.times+1))
	}
	t.emit(now, slog.LevelInfo, "audit", l)
}

// Tick must be called about once a second. It writes the counts of a flood that has ended.
func (t *Trail) Tick() { t.flush(false) }

// Flush writes the counts of the commands that have had no line yet. The server calls it after its last command.
func (t *Trail) Flush() { t.flush(true) }

func (t *Trail) flush(early bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endWindow(t.now(), early)
}

func (t *Trail) endWindow(now time.Time, early bool) {
	if !early && !t.window.over(now) {
		return
	}
	for _, c := range t.window.omitted {
		var l line
		l.add("command", c.command)
		l.add("db", c.db)
		l.add("outcome", string(c.outcome))
		l = append(l, slog.Int("count", c.count))
		l.add("first_position", c.firstPosition)
		l.add("last_position", c.lastPosition)
		l.add("user", plain(c.user))
		l.add("client", c.host)
		l = append(l, slog.Time("since", c.since))
		t.emit(now, slog.LevelWarn, "audit lines omitted", l)
	}
	t.window = window{}
}

type line []slog.Attr

// add leaves out a field that is empty.
func (l *line) add(key, value string) {
	if value != "" {
		*l = append(*l, slog.String(key, value))
	}
}

// emit goes past the logger, which would apply loglevel. Otherwise one CONFIG SET would hide all later commands.
func (t *Trail) emit(now time.Time, level slog.Level, message string, l line) {
	r := slog.NewRecord(now, level, message, 0)
	r.AddAttrs(l...)
	_ = t.out.Handle(context.Background(), r) // There is no other place where the failure could be reported.
}

// title returns a command's name as the manual writes it.
func title(spec *command.Spec) string {
	return strings.ToUpper(strings.ReplaceAll(spec.Name, "|", " "))
}
