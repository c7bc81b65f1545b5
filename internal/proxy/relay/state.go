package relay

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// state is what an application has made of its connection. It follows from the replies that the application has got.
type state struct {
	profile
	// caching is the CLIENT CACHING that applies to the next command or transaction, or nil.
	caching []byte
	// subscribed counts channels, patterns and shard channels.
	subscribed [3]int
	// watching is set after WATCH, and watchLost once no node watches those keys any more.
	watching, watchLost bool
	// watchAway is set while the keys are watched on another upstream than the Session's. watchNumber names that watch.
	watchAway   bool
	watchNumber int
	// watchRefused is set after a WATCH that one server would have taken. Its EXEC may be on its way already, and must
	// not run without it. watchCrossed says that the keys were in several slots, which another attempt would not
	// change.
	watchRefused, watchCrossed bool
	txn                        transaction
}

// profile is the part of the state that every node's connection gets. Copies share their slices, which never change.
type profile struct {
	user     string    // is empty until the first login
	login    []byte    // the command that logs in
	settings []setting // in the order in which they were made
	resp3    bool
	cache    cache
	// revision counts the changes, and loginRevision is that of the last login.
	revision, loginRevision int
}

// outlastsLogins reports whether a setting was made before the last login.
func (p *profile) outlastsLogins() bool {
	return len(p.settings) > 0 && p.settings[0].loginRevision != p.loginRevision
}

// These index state.subscribed.
const channels, patterns, shardChannels = 0, 1, 2

// setting is the last command that has set one property of the connection.
type setting struct {
	name     string
	command  []byte
	revision int
	// login and loginRevision are those of the profile at that time.
	login         []byte
	loginRevision int
}

// transaction is an open MULTI.
type transaction struct {
	open     bool
	atNode   bool   // The node's connection has the same queue.
	refused  bool   // The Router has refused a command of the queue.
	failed   bool   // A node has refused one.
	holds    traits // of the queue
	queue    Buffer
	count    int // of the commands in queue
	settings []queuedSetting
	// settingBytes is about their memory.
	settingBytes int
}

// queuedSettingBytes is about the size of a queuedSetting without its command.
const queuedSettingBytes = 64

// queuedSetting is a command that will change the connection when EXEC runs it.
type queuedSetting struct {
	index   int
	name    string
	command []byte
}

// failingCommand stands in the queue for a command that was rejected, so that EXEC fails at any node.
var failingCommand = respclient.AppendCommand(nil, "GET")

func (st *state) subscribes() bool { return st.subscribed != [3]int{} }

// pinned reports whether the connection gets messages or invalidations, so that a change of its node has a cost.
func (st *state) pinned() bool { return st.cache.tracking || st.subscribes() }

// endsWithNode reports whether the application would miss something at another node, and could not be told.
func (st *state) endsWithNode() bool {
	return st.subscribes() || st.cache.tracking && !st.carriesCache()
}

// onlySubscribes reports whether the node takes nothing but commands for subscriptions, as RESP2 demands.
func (st *state) onlySubscribes() bool { return !st.resp3 && st.subscribes() }

// movable reports whether nothing is lost if the connection moves to another node.
func (st *state) movable() bool { return !st.pinned() && !st.watching }

// watchesHere reports whether keys are watched on the upstream that the Session holds.
func (st *state) watchesHere() bool { return st.watching && !st.watchLost && !st.watchAway }

// leaveTransaction records that the node has forgotten the queue and the watched keys.
func (st *state) leaveTransaction() {
	st.txn.atNode = false
	st.watchLost = st.watching && !st.watchAway
}

func (st *state) endTransaction() {
	st.txn.queue.Reset()
	st.txn = transaction{}
	st.unwatch()
}

func (st *state) unwatch() {
	st.watching = false
	st.watchLost = false
	st.watchAway = false
	st.watchRefused = false
	st.watchCrossed = false
}

// doomed reports whether the next EXEC must fail, because some key is not watched, or some command is not queued.
func (st *state) doomed() bool { return st.watchLost || st.watchRefused || st.txn.refused }

func (st *state) noteRefusedWatch(reply []byte) {
	if !isErrorOf(reply, "ERR ", "NOAUTH ", "NOPERM ") || isErrorOf(reply, errDeadly) {
		st.watchRefused = true
		st.watchCrossed = st.watchCrossed || isErrorOf(reply, "CROSSSLOT ")
	}
}

// memory returns the size of the commands that the state keeps.
func (st *state) memory() int {
	size := st.txn.queue.Cap() + st.txn.settingBytes + len(st.login)
	for _, s := range st.settings {
		size += len(s.name) + len(s.command) + len(s.login)
	}
	return size
}

// note follows a command that has been answered.
func (st *state) note(c call, raw, reply []byte) {
	switch {
	case st.txn.open && c.kind.queues():
		st.txn.add(c, raw, reply)
	case c.kind == kindExec && st.txn.open:
		st.noteQueue(reply)
		st.endTransaction()
	case c.kind == kindExec && isErrorOf(reply, "EXECABORT "): // Even without MULTI, that ends the watches.
		st.unwatch()
	case isError(reply) && st.txn.open:
		// These are the only errors that leave a transaction intact.
		if !isErrorOf(reply, "ERR MULTI calls can not be nested", "ERR WATCH inside MULTI") {
			st.txn.add(c, raw, reply)
		}
	case isError(reply) && c.is("watch"):
		st.noteRefusedWatch(reply)
	case isError(reply) && c.is("hello"):
		st.noteFailedHello(argsOf(raw), reply)
	case isError(reply):
	case c.kind == kindMulti:
		st.txn = transaction{open: true, atNode: true}
	case c.kind == kindSetting, c.kind == kindControl:
		st.noteSetting(c.spec.Name, argsOf(raw))
	}
	if st.caching != nil && !st.txn.open && (c.spec == nil || !strings.HasPrefix(c.spec.Name, "client|")) {
		st.caching = nil
	}
}

func (t *transaction) add(c call, raw, reply []byte) {
	if isError(reply) {
		t.failed = true
		raw = failingCommand
		c = call{kind: kindQuery}
	}
	if c.kind == kindSetting {
		t.settings = append(t.settings, queuedSetting{t.count, c.spec.Name, bytes.Clone(raw)})
		t.settingBytes += queuedSettingBytes + len(raw)
	}
	t.holds.add(c)
	t.queue.Append(raw)
	t.count++
}

// noteQueue follows the settings that EXEC has made.
func (st *state) noteQueue(reply []byte) {
	if len(st.txn.settings) == 0 {
		return
	}
	before := st.profile
	replies := respscan.Elements(reply)
	for _, queued := range st.txn.settings {
		switch {
		case queued.index >= len(replies):
		case !isError(replies[queued.index]):
			st.noteSetting(queued.name, argsOf(queued.command))
		case queued.name == "hello":
			st.noteFailedHello(argsOf(queued.command), replies[queued.index])
		}
	}
	// The whole queue has run with the permissions of the user who sent it, even if it has logged in as another.
	for i := range st.settings {
		if made := &st.settings[i]; made.revision > before.revision {
			made.login, made.loginRevision = before.login, before.loginRevision
		}
	}
}

// noteSetting follows a command that has succeeded, so its arguments are valid.
func (st *state) noteSetting(name string, args [][]byte) {
	switch name {
	case "auth":
		st.logIn(args[1:])
	case "hello":
		st.noteHello(args)
	case "reset":
		st.endTransaction()
		*st = state{profile: profile{user: "default", login: resetCommand, revision: 1, loginRevision: 1}}
	case "discard":
		st.endTransaction()
	case "watch":
		st.watching = true
	case "unwatch":
		st.unwatch()
	case "client|tracking":
		st.noteTracking(args)
	case "client|caching":
		st.caching = respclient.AppendCommand(nil, args...)
	case "client|setinfo":
		st.set(name+strings.ToLower(string(args[2])), args...)
	case "readwrite":
		st.set("readonly", args...)
	case "redoubt|consistency":
		if len(args) > 2 { // Without an argument it only asks.
			st.set(name, args...)
		}
	default:
		st.set(name, args...)
	}
}

var resetCommand = respclient.AppendCommand(nil, "RESET")

// logIn takes a password, or a user and a password.
func (st *state) logIn(credentials [][]byte) {
	st.revision++
	st.loginRevision = st.revision
	st.user = "default"
	if len(credentials) == 2 {
		st.user = string(credentials[0])
	}
	st.login = respclient.AppendCommand(nil, append([][]byte{[]byte("AUTH")}, credentials...)...)
}

func (st *state) noteHello(args [][]byte) {
	if len(args) == 1 {
		return
	}
	for options := args[2:]; len(options) >= 2; {
		if bytes.EqualFold(options[0], []byte("auth")) {
			st.logIn(options[1:3])
			options = options[3:]
			continue
		}
		// CLIENT SETNAME would need a permission that HELLO does not.
		st.set("client|setname", args[0], args[1], options[0], options[1])
		options = options[2:]
	}
	st.resp3 = string(args[1]) == "3"
	st.set("hello", args[:2]...)
}

// noteFailedHello follows the login of a HELLO whose name is refused. As in Redis 7.0, that has been made by then.
func (st *state) noteFailedHello(args [][]byte, reply []byte) {
	if isErrorOf(reply, "ERR Client names ") {
		settings, resp3 := st.settings, st.resp3
		st.noteHello(args)
		st.settings, st.resp3 = settings, resp3
	}
}

func (st *state) set(name string, args ...[]byte) {
	st.revision++
	st.settings = slices.DeleteFunc(slices.Clone(st.settings), func(s setting) bool { return s.name == name })
	st.settings = append(st.settings, setting{name, respclient.AppendCommand(nil, args...), st.revision, st.login, st.loginRevision})
}

// isMessage reports whether a reply comes unasked, or confirms a change of subscriptions in RESP3.
func (st *state) isMessage(reply []byte) bool {
	if !st.onlySubscribes() {
		return reply[0] == '>'
	}
	for _, start := range []string{"*3\r\n$7\r\nmessage\r", "*4\r\n$8\r\npmessage\r", "*3\r\n$8\r\nsmessage\r"} {
		if bytes.HasPrefix(reply, []byte(start)) {
			return true
		}
	}
	return false
}

// noteConfirmation follows a reply if it confirms the subscription command of that name. left is the number of
// subscriptions of the command's sort.
func (st *state) noteConfirmation(name string, reply []byte) (left int, confirms bool) {
	parts := respscan.Elements(reply)
	if len(parts) != 3 || textOf(parts[0]) != name {
		return 0, false
	}
	left, _ = strconv.Atoi(textOf(parts[2]))
	sort := shardChannels
	switch name { // A node counts channels and patterns together.
	case "subscribe", "unsubscribe":
		sort = channels
		left -= st.subscribed[patterns]
	case "psubscribe", "punsubscribe":
		sort = patterns
		left -= st.subscribed[channels]
	}
	st.subscribed[sort] = left
	return left, true
}

// nullArray is the reply of a timeout, and of an EXEC whose watched keys have changed.
func (st *state) nullArray() []byte {
	if st.resp3 {
		return []byte("_\r\n")
	}
	return []byte("*-1\r\n")
}
