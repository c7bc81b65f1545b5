package relay

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// state is the state of the connection as the application sees it: its login, settings, subscriptions, watches and open
// transaction. The Session derives it from the commands and the replies that the application has got.
type state struct {
	profile
	// caching is the CLIENT CACHING that applies to the next command or transaction, or nil.
	caching []byte
	// subscribed counts the subscriptions to channels, to patterns and to shard channels. It covers only the upstream
	// that the Session holds.
	subscribed [3]int
	// watching is set from WATCH until the application ends the watch. watchLost is set if the node has stopped
	// watching the keys meanwhile, for example because its connection was lost. EXEC must then fail.
	watching, watchLost bool
	// watchAway is set while the Session holds another upstream than the one on which the keys are watched.
	//
	// watchNumber is increased each time the Session moves away from an upstream with a watch. That upstream keeps the
	// number in node.leftWatch. The application may then end the watch at another shard, and begin a new watch there.
	// Comparing the two numbers tells whether the watch that was left behind is still the application's present watch
	// (see dropEndedWatch).
	watchAway   bool
	watchNumber int
	// watchRefused is set if a WATCH has failed that a single Redis would have accepted, for example in an outage. The
	// application may have sent MULTI and EXEC without waiting for the reply to WATCH. The transaction must not run
	// unwatched, so the proxy answers EXEC with nil, as if a watched key had changed. Applications usually try again
	// after that nil.
	//
	// watchCrossed is set in addition if the WATCH has failed because its keys are in several slots. Trying again would
	// not help then, so EXEC gets the error CROSSSLOT instead of nil.
	watchRefused, watchCrossed bool
	txn                        transaction
}

// profile is the part of the state that the Session restores on each connection to a node. A profile may be copied by
// assignment, because the contents of its slices are never changed in place.
type profile struct {
	user     string    // is empty until the first login
	login    []byte    // the command that logs in
	settings []setting // in the order in which they were made
	resp3    bool
	glide    bool // is set if the library has named itself GLIDE (pops.go)
	cache    cache
	// revision is increased by each login and each setting. loginRevision is the revision of the latest login.
	revision, loginRevision int
}

// outlastsLogins reports whether any setting was made before the latest login, and so perhaps by another user.
func (p *profile) outlastsLogins() bool {
	return len(p.settings) > 0 && p.settings[0].loginRevision != p.loginRevision
}

// These are the indexes of state.subscribed.
const channels, patterns, shardChannels = 0, 1, 2

// setting is the last command that has set one property of the connection.
type setting struct {
	name     string
	command  []byte
	revision int
	// login and loginRevision describe the login under which the setting was made.
	login         []byte
	loginRevision int
}

// transaction describes a MULTI that has not been ended yet. Its queue has the commands that followed MULTI, so that
// the Session can queue them again at another node.
type transaction struct {
	open     bool
	atNode   bool   // The connected node has the transaction open too, with the same queue.
	refused  bool   // The Router has refused a command of the transaction.
	failed   bool   // A command of the transaction has got an error instead of QUEUED.
	holds    traits // sums up the commands in queue
	queue    Buffer
	count    int // is the number of commands in queue
	settings []queuedSetting
	// settingBytes is roughly the memory that settings takes.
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

// failingCommand is a GET without a key, which every node rejects. It replaces a rejected command in the queue. If the
// transaction is queued again at another node, EXEC then fails there too.
var failingCommand = respclient.AppendCommand(nil, "GET")

func (st *state) subscribes() bool { return st.subscribed != [3]int{} }

// pinned reports whether the application is a subscriber or has CLIENT TRACKING on. Moving it to another node would end
// its subscriptions or empty its cache.
func (st *state) pinned() bool { return st.cache.tracking || st.subscribes() }

// endsWithNode reports whether the application relies on pushes that the loss of its node may end. That is so for a
// subscriber, unless the Session can resume it (see Session.endsWithNode), and for some caches.
func (st *state) endsWithNode() bool { return st.subscribes() || st.cacheEndsWithNode() }

// cacheEndsWithNode reports whether the application has CLIENT TRACKING on in RESP2 or with the option REDIRECT. Its
// connection must be closed when its node is lost. It would miss invalidations, and the Session has no way to tell it
// to empty its cache (cache.go).
func (st *state) cacheEndsWithNode() bool { return st.cache.tracking && !st.carriesCache() }

// onlySubscribes reports whether the application is a subscriber in RESP2. A node then accepts only the commands that
// change subscriptions, and PING, QUIT and RESET.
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

// doomed reports whether the proxy must make the next EXEC fail. That is so if a key that the application wanted
// watched is not watched, or if the Router has refused a command of the transaction.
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

// note updates the state after a command has got its reply. raw has the bytes of the command.
func (st *state) note(c call, raw, reply []byte) {
	switch {
	case st.txn.open && c.kind.queues():
		st.txn.add(c, raw, reply)
	case c.kind == kindExec && st.txn.open:
		st.noteQueue(reply)
		st.endTransaction()
	case c.kind == kindExec && isErrorOf(reply, "EXECABORT "):
		// An EXEC that gets EXECABORT ends the watches, even if no MULTI was open.
		st.unwatch()
	case isError(reply) && st.txn.open:
		// Any error within a transaction makes its EXEC fail, except for these two.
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

// noteQueue records the settings, such as SELECT, that were queued in a transaction and have now been run by EXEC.
// reply is the reply to EXEC.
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
	// A transaction runs with the permissions of the user who queued it, even if it contains an AUTH. So its settings
	// must be restored under the login from before the transaction.
	for i := range st.settings {
		if made := &st.settings[i]; made.revision > before.revision {
			made.login, made.loginRevision = before.login, before.loginRevision
		}
	}
}

// noteSetting records the effect of a command that changes the connection. The command has succeeded, so its arguments
// need no checks.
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
		st.glide = st.glide || namesGlide(args)
		st.set(name+strings.ToLower(string(args[2])), args...)
	case "readwrite":
		st.set("readonly", args...)
	case "redoubt|consistency":
		if len(args) > 2 { // Without an argument, the command only reports the present level.
			st.set(name, args...)
		}
	default:
		st.set(name, args...)
	}
}

var resetCommand = respclient.AppendCommand(nil, "RESET")

// logIn records a successful login. credentials are the arguments of AUTH: a password, or a user and a password.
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
		// This option is SETNAME, which names the connection. The Session will restore that name with HELLO as well,
		// because the user may lack the permission for CLIENT SETNAME.
		st.set("client|setname", args[0], args[1], options[0], options[1])
		options = options[2:]
	}
	st.resp3 = string(args[1]) == "3"
	st.set("hello", args[:2]...)
}

// noteFailedHello handles a HELLO with the options AUTH and SETNAME that has failed because the name is invalid. As in
// Redis 7.0, the login has taken effect by then. So noteFailedHello records the login, but neither the name nor the
// protocol.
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

// isMessage reports whether a reply is a message that answers no command, such as a published message or an
// invalidation. In RESP3 that is true of every push, which includes the confirmations of subscriptions.
func (st *state) isMessage(reply []byte) bool {
	if !st.onlySubscribes() {
		return reply[0] == '>'
	}
	return reply[0] == '*' && isPublished(reply)
}

// noteConfirmation checks whether reply is a confirmation for the command with the given name, such as "subscribe". If
// so, it updates the count of subscriptions. left is how many subscriptions of that command's sort the application now
// has: channels, patterns or shard channels.
func (st *state) noteConfirmation(name string, reply []byte) (left int, confirms bool) {
	parts := respscan.Elements(reply)
	if len(parts) != 3 || textOf(parts[0]) != name {
		return 0, false
	}
	left, _ = strconv.Atoi(textOf(parts[2]))
	sort := shardChannels
	switch name { // The number in a confirmation is the sum of channels and patterns.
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

// nullArray returns the nil reply in the application's protocol. A blocking command gets that reply at its timeout, and
// EXEC gets it if a watched key has changed.
func (st *state) nullArray() []byte {
	if st.resp3 {
		return []byte("_\r\n")
	}
	return []byte("*-1\r\n")
}
