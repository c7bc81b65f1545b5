package relay

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// An application with CLIENT TRACKING keeps replies in a cache. The node remembers which keys the application has read,
// which is called tracking them, and sends an invalidation when such a key changes. With the option BCAST, the node
// instead reports every change to keys with certain prefixes.
//
// The Session keeps such a cache correct from node to node by one rule: the application may hold a reply only while a
// connected node tracks its key. So the Session tells the application to empty the whole cache
//
//   - when it leaves a node that was tracking, because that node forgets the keys when the connection ends;
//   - after each reply that it has got by settling, because the node that settles a read does not track its keys;
//   - when a new node has accepted BCAST, because the changes since the loss of the old node were not reported.
//
// Only RESP3 can carry an invalidation between the replies. With RESP2 or the option REDIRECT, the Session cannot tell
// the application, and so closes when its node is lost.

// cache is the state of CLIENT TRACKING. The commands that restore it are among the profile's settings.
type cache struct {
	tracking bool
	// redirects is set by the option REDIRECT, which sends the invalidations to another connection. broadcasts is set
	// by the option BCAST.
	redirects, broadcasts bool
	// revision is the value that the counter profile.revision had just after the latest CLIENT TRACKING. The Session
	// also notes up to which revision it has sent the profile to its node (node.revision). If that number is lower than
	// this field, the node has not been sent that CLIENT TRACKING yet.
	revision int
}

// trackingSetting is the prefix of the names under which CLIENT TRACKING commands are kept in profile.settings.
const trackingSetting = "client|tracking"

// InvalidateAll is the push that empties a cache.
const InvalidateAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n"

// IsInvalidation reports whether the reply is a push that invalidates keys.
func (r Reply) IsInvalidation() bool {
	return bytes.HasPrefix(r, []byte(">2\r\n$10\r\ninvalidate\r\n"))
}

// carriesCache reports whether the application has a cache that the Session can empty by a push, so that the
// application can go on at another node.
func (p *profile) carriesCache() bool { return p.cache.tracking && p.resp3 && !p.cache.redirects }

// Tracking has the arguments of a CLIENT TRACKING.
type Tracking struct {
	On, Redirects, Broadcasts bool
	prefixes                  [][]byte
	// portable has the command's words without the option REDIRECT. That option names a client id, which means nothing
	// at another node.
	portable [][]byte
}

// ParseTracking parses the words of a CLIENT TRACKING. It reports no errors, because the node that gets the command
// rejects invalid options.
func ParseTracking(args [][]byte) (t Tracking) {
	if len(args) < 3 {
		return t
	}
	t.On = command.IsWord(args[2], "on")
	t.portable = slices.Clone(args[:3])
	for options := args[3:]; t.On && len(options) > 0; {
		words := 1
		if len(options) > 1 && (command.IsWord(options[0], "redirect") || command.IsWord(options[0], "prefix")) {
			words = 2
		}
		t.addOption(options[:words])
		options = options[words:]
	}
	return t
}

func (t *Tracking) addOption(option [][]byte) {
	switch {
	case command.IsWord(option[0], "redirect"):
		t.Redirects = true
		return
	case command.IsWord(option[0], "prefix"):
		t.prefixes = append(t.prefixes, option[1:]...)
	case command.IsWord(option[0], "bcast"):
		t.Broadcasts = true
	}
	t.portable = append(t.portable, option...)
}

// noteTracking records a CLIENT TRACKING that has succeeded, so that the Session can repeat it at a new node.
//
// The profile keeps only the last command under each name of a setting. A single name would not do here, because each
// ON adds its prefixes to those of earlier ONs. For example, after "ON BCAST PREFIX a" and "ON BCAST PREFIX b", a new
// node must get both commands. So the name of the setting includes the command's prefixes. OFF removes all these
// settings. They cannot pile up without bound, because a node limits the prefixes of a connection.
func (st *state) noteTracking(args [][]byte) {
	t := ParseTracking(args)
	name := trackingSetting + " off"
	if t.On {
		name = trackingSetting + string(respclient.AppendCommand(nil, t.prefixes...))
	} else {
		st.settings = slices.DeleteFunc(slices.Clone(st.settings), setting.tracks)
		st.caching = nil
	}
	st.set(name, t.portable...)
	st.cache = cache{tracking: t.On, redirects: t.Redirects, broadcasts: t.Broadcasts, revision: st.revision}
}

func (s setting) tracks() bool { return strings.HasPrefix(s.name, trackingSetting) }

// Invalidate tells the application to empty its cache. It does nothing unless the application has CLIENT TRACKING on in
// RESP3 without REDIRECT, because only then can the Session send an invalidation.
func (s *Session) Invalidate() {
	if s.state.carriesCache() {
		s.toClient([]byte(InvalidateAll))
	}
}

// takeTracking is called when a node has accepted a CLIENT TRACKING that the Session has restored. A cache with BCAST
// is then emptied, because no node has reported changes to it in the meantime.
func (s *Session) takeTracking() {
	s.node.tracks = s.state.cache.tracking
	s.idleFailures = 0
	if s.Broadcasts() {
		s.Invalidate()
	}
}

// resumeBroadcasts reconnects an idle Session if its cache uses BCAST, because such a cache expects to hear of changes
// at all times. Any other cache is empty after the loss of its node, and needs a node only for its next read.
func (s *Session) resumeBroadcasts() {
	if s.phase == detached && s.Broadcasts() {
		s.connect()
	}
}

// alignCaching is called before a round trip. It makes sure that a CLIENT CACHING applies to the right command.
//
// CLIENT CACHING tells a node whether to track the keys of the next command on that connection. Suppose that node A has
// answered CLIENT CACHING, but the Session sends the following GET to node B, for example at another shard. Two things
// are then needed:
//
//   - Node B has not seen the CLIENT CACHING. So alignCaching repeats it there before the GET.
//   - Node A would apply the CLIENT CACHING to whatever command comes next. So alignCaching clears it before the
//     Session's next round trip to A.
func (s *Session) alignCaching() {
	switch {
	case s.state.txn.atNode:
		// A CLIENT CACHING before MULTI covers the whole transaction, and the node has begun that transaction already.
		return
	case s.state.caching != nil:
		s.ask(askCaching, s.state.caching)
	case s.node.caching:
		s.ask(askIgnored, pingCommand) // PING uses up the node's pending CLIENT CACHING.
	}
	s.node.caching = s.state.caching != nil
}

// Tracks reports whether the application has turned CLIENT TRACKING on.
func (s *Session) Tracks() bool { return s.state.cache.tracking }

// CarriesCache reports whether the application has a cache and can still go on at another node. For that, the Session
// must be able to tell the application to empty its cache, which takes CLIENT TRACKING in RESP3 without REDIRECT.
func (s *Session) CarriesCache() bool { return s.state.carriesCache() }

// Broadcasts reports whether the application has CLIENT TRACKING on with the option BCAST, in RESP3 and without
// REDIRECT. The application then expects to hear of changes even to keys that it has never read.
func (s *Session) Broadcasts() bool { return s.state.carriesCache() && s.state.cache.broadcasts }

// CacheRevision returns a number that changes with each CLIENT TRACKING.
func (s *Session) CacheRevision() int { return s.state.cache.revision }

// Caching returns the CLIENT CACHING command that has been answered already and applies to the head command, or nil.
func (s *Session) Caching() []byte { return s.state.caching }
