package relay

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// Call is a complete command, as a Router sees it.
type Call struct {
	Spec *command.Spec // is nil if the command is not known
	// Raw has the command's bytes. They are valid until the Session gets more input or the command is answered.
	Raw  []byte
	kind kind
}

// Args returns the command's words, which point into Raw.
func (c Call) Args() [][]byte { return argsOf(c.Raw) }

// AppendArgs appends the command's words to args. wanted is how many words the caller needs. To save time, the words
// after those may be left out.
func (c Call) AppendArgs(args [][]byte, wanted int) [][]byte { return appendArgs(args, c.Raw, wanted) }

// Simple reports whether the command has one reply, does not wait, and changes neither its connection nor a node.
func (c Call) Simple() bool { return c.kind < kindMulti }

// Writes reports whether the command may change data. It is true for every EXEC, whatever the transaction contains.
func (c Call) Writes() bool { return c.kind.writes() || c.kind == kindExec }

// Pops reports whether the command takes elements that go back if its reply reaches no client.
func (c Call) Pops() bool { return c.Spec != nil && pops(c.Spec) }

// Queues reports whether an open transaction queues the command.
func (c Call) Queues() bool { return c.kind.queues() }

// Blocks reports whether the command is a blocking one, such as BLPOP. The result is the same within a transaction,
// although no command blocks there.
func (c Call) Blocks() bool { return c.kind.blocks() }

// Unknown reports whether the command is well-formed, but not in the proxy's table.
func (c Call) Unknown() bool { return c.kind == kindUnknown && c.Spec == nil }

// Opaque reports whether the command is malformed, or breaks the rule of one reply for each command, as MONITOR does.
// After such a command, the Session can only copy bytes both ways without parsing them.
func (c Call) Opaque() bool { return c.kind == kindOpaque }

// Reply is a complete reply in RESP2 or RESP3.
type Reply []byte

// ErrorReply returns an error reply with the given text, which must not contain a line break.
func ErrorReply(text string) Reply { return errorReply(text) }

// IsError reports whether the reply is an error.
func (r Reply) IsError() bool { return isError(r) }

// HasCode reports whether the reply is an error with that first word.
func (r Reply) HasCode(code string) bool { return isErrorOf(r, code+" ") }

// Text returns the content of a reply that is a single value, such as a string, a number or an error.
func (r Reply) Text() string { return textOf(r) }

// Elements splits an array or push, and returns nil for any other reply.
func (r Reply) Elements() [][]byte { return respscan.Elements(r) }

// Calls is a series of consecutive commands. It is valid until the Session gets more input or the first of the commands
// is answered.
type Calls struct {
	calls []call
	raw   []byte // begins with the bytes of calls[0]
}

// Len returns the number of the commands.
func (cs Calls) Len() int { return len(cs.calls) }

// First returns the first command. There must be one.
func (cs Calls) First() Call {
	c := cs.calls[0]
	return Call{c.spec, cs.raw[:c.size], c.kind}
}

// Take returns the first n commands.
func (cs Calls) Take(n int) Calls { return Calls{cs.calls[:n], cs.raw} }

// Skip returns all but the first n commands.
func (cs Calls) Skip(n int) Calls {
	size := 0
	for _, c := range cs.calls[:n] {
		size += c.size
	}
	return Calls{cs.calls[n:], cs.raw[size:]}
}

// All yields the commands.
func (cs Calls) All(yield func(Call) bool) {
	for cs.Len() > 0 && yield(cs.First()) {
		cs = cs.Skip(1)
	}
}

// Calls returns the pending commands, which are the complete commands that have no reply yet. It returns at most as
// many as fit into one round trip.
func (s *Session) Calls() Calls { return Calls{s.in.calls(), s.in.bytes.Bytes()} }

// Pending yields the commands that Calls returns.
func (s *Session) Pending(yield func(Call) bool) { s.Calls().All(yield) }

// PendingCount returns the number of the commands that Calls returns.
func (s *Session) PendingCount() int { return len(s.in.calls()) }

// Client describes the application.
func (s *Session) Client() Client { return s.client }

// Login returns a number that changes each time the application logs in with a password. It returns 0 if the
// application has not done so, or has sent RESET since.
func (s *Session) Login() int {
	if bytes.Equal(s.state.login, resetCommand) {
		return 0
	}
	return s.state.loginRevision
}

// HeldLogin is the AUTH command with which a Session will log in at its next node.
type HeldLogin string

// Credentials returns the user and the password of a HeldLogin that is not empty.
func (l HeldLogin) Credentials() (user string, password []byte) {
	args := argsOf([]byte(l))
	if len(args) == 2 {
		return "default", args[1]
	}
	return string(args[1]), args[2]
}

// HeldLogin returns the application's login while the Session has no node that knows of it, and "" otherwise.
func (s *Session) HeldLogin() HeldLogin {
	if s.phase >= ready || s.Login() == 0 {
		return ""
	}
	return HeldLogin(s.state.login)
}

// Head returns the first command without a reply. There must be one.
func (s *Session) Head() Call { return s.Calls().First() }

// Idle reports whether every command has its reply, so that the Session could leave its upstream.
func (s *Session) Idle() bool { return s.phase < inFlight && len(s.in.calls()) == 0 }

// Detours returns how often a shard has answered the head command with ELSEWHERE.
func (s *Session) Detours() int { return s.wait.detours }

// User returns the name with which the application has logged in. That is "" ahead of any login, and "default" after
// RESET.
func (s *Session) User() string { return s.state.user }

// RESP3 reports whether the application has switched to RESP3.
func (s *Session) RESP3() bool { return s.state.resp3 }

// Queuing reports whether the application has sent MULTI, and has not yet ended that transaction.
func (s *Session) Queuing() bool { return s.state.txn.open }

// Watching reports whether the application has sent WATCH, and has not yet ended that watch.
func (s *Session) Watching() bool { return s.state.watching }

// ExecIsConditional reports whether the next EXEC may fail because of earlier commands: keys are watched, a WATCH was
// refused, or the Router has refused a command of the open transaction.
func (s *Session) ExecIsConditional() bool { return s.state.watching || s.state.doomed() }

// HasSelected reports whether an argument of SELECT names the application's present database.
func (s *Session) HasSelected(db []byte) bool {
	return bytes.Equal(argsOf(s.state.selectCommand())[1], db)
}

// Unroutable reports whether the application's connection cannot work with shards, because one node must see all its
// commands. There are two such cases:
//
//   - The application has CLIENT TRACKING on in RESP2 or with the option REDIRECT. Its invalidations then do not travel
//     on this connection, so the proxy cannot pass on those of several nodes.
//   - The application has sent an opaque command such as MONITOR. The Session then only copies bytes to one node.
func (s *Session) Unroutable() bool { return s.Tracks() && !s.CarriesCache() || s.phase == passing }

// Subscribing reports whether a command such as SUBSCRIBE or UNSUBSCRIBE is under way on the Session's present
// upstream. That is so if the head command is of that kind, and has been sent to the node or given to a helper. A
// command that still waits in the application's Session does not count, because the Router may yet choose another
// upstream for it.
func (s *Session) Subscribing() bool {
	bound := s.phase == inFlight || (s.owner != nil && len(s.in.calls()) > 0)
	return bound && s.in.calls()[0].kind == kindSubscription
}

// Subscriptions counts the subscriptions on the Session's upstream. global is the number of channels and patterns, and
// ofShard the number of shard channels.
func (s *Session) Subscriptions() (global, ofShard int) {
	return s.state.subscribed[channels] + s.state.subscribed[patterns], s.state.subscribed[shardChannels]
}

// scopeOf returns the shard and the slots to which a group of commands may write. A barrier uses such a scope to tell
// which other writes have to wait. The group consists of the commands queued in the open transaction, and the first few
// unanswered commands, as many as the argument calls says. The result has the Session's shard, and the slots of all
// keys in the group.
func (s *Session) scopeOf(calls int) scope {
	var all []int
	add := func(raw []byte) {
		args := argsOf(raw)
		if spec := s.shared.Table.Lookup(args); spec != nil && spec.ArityOK(len(args)) {
			all = append(all, slotsOf(spec, args)...)
		}
	}
	for queue := s.state.txn.queue.Bytes(); len(queue) > 0; {
		size, _ := new(commandScanner).scan(queue)
		add(queue[:size])
		queue = queue[size:]
	}
	for c := range s.Pending {
		if calls == 0 || c.Opaque() {
			break
		}
		calls--
		add(c.Raw)
	}
	slices.Sort(all)
	return scope{s.shard, slices.Clone(slices.Compact(all))}
}

func slotsOf(spec *command.Spec, args [][]byte) (found []int) {
	keys, _ := spec.FindKeys(args) // If the keys cannot be found, the command is invalid and writes nothing.
	for _, key := range keys {
		found = append(found, slots.Of(args[key.Pos]))
	}
	return found
}
