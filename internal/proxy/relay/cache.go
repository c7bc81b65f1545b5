package relay

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// An application with CLIENT TRACKING keeps replies in a cache, until the node that gave a reply invalidates its key.
// The Session carries such a cache from node to node by one rule: the application must hold no reply that no connected
// node tracks. So the Session invalidates the whole cache
//
//   - when it leaves a node that tracks, because that node's list of keys ends with the connection;
//   - behind each settled reply, because the node that settles a read does not track it;
//   - when a new node has taken over BCAST, because the application expects to hear of every change.
//
// Only RESP3 can carry an invalidation between the replies. With RESP2 or REDIRECT, the Session ends with its node.

// cache is the state of CLIENT TRACKING. The commands that restore it are among the profile's settings.
type cache struct {
	tracking bool
	// redirects is set if the invalidations go to another connection, and broadcasts by the option BCAST.
	redirects, broadcasts bool
	// revision is that of the profile at the last CLIENT TRACKING.
	revision int
}

// trackingSetting begins the names of the settings that CLIENT TRACKING makes.
const trackingSetting = "client|tracking"

// InvalidateAll is the push that empties a cache.
const InvalidateAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n"

// IsInvalidation reports whether the reply is a push that invalidates keys.
func (r Reply) IsInvalidation() bool {
	return bytes.HasPrefix(r, []byte(">2\r\n$10\r\ninvalidate\r\n"))
}

// carriesCache reports whether the application has a cache that can go on at another node.
func (p *profile) carriesCache() bool { return p.cache.tracking && p.resp3 && !p.cache.redirects }

// Tracking has the arguments of a CLIENT TRACKING.
type Tracking struct {
	On, Redirects, Broadcasts bool
	prefixes                  [][]byte
	// portable has the command's words without REDIRECT, which names a client of one node.
	portable [][]byte
}

// ParseTracking reads the words of a CLIENT TRACKING. It leaves the judgement of mistakes to a node.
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

// noteTracking follows a CLIENT TRACKING that has succeeded. Each ON adds its prefixes to the earlier ones, so each
// list of prefixes makes a setting of its own, until OFF ends them all. A node limits the prefixes of a connection.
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

// Invalidate empties the application's cache, if the application has one that can be told.
func (s *Session) Invalidate() {
	if s.state.carriesCache() {
		s.toClient([]byte(InvalidateAll))
	}
}

// takeTracking is called when a node has accepted a CLIENT TRACKING that the Session has restored.
func (s *Session) takeTracking() {
	s.node.tracks = s.state.cache.tracking
	s.idleFailures = 0
	if s.Broadcasts() {
		s.Invalidate()
	}
}

// resumeBroadcasts connects an idle Session with BCAST. Any other cache needs a node only for its next read.
func (s *Session) resumeBroadcasts() {
	if s.phase == detached && s.Broadcasts() {
		s.connect()
	}
}

// alignCaching precedes a round trip. CLIENT CACHING applies to the command behind it, but the two may reach different
// nodes. The node of that command must then be told again, and the other node must not apply it to a later command.
func (s *Session) alignCaching() {
	switch {
	case s.state.txn.atNode: // The node has taken its choice for the whole transaction.
		return
	case s.state.caching != nil:
		s.ask(askCaching, s.state.caching)
	case s.node.caching:
		s.ask(askIgnored, pingCommand) // Any command uses the choice up.
	}
	s.node.caching = s.state.caching != nil
}

// Tracks reports whether the application has turned CLIENT TRACKING on.
func (s *Session) Tracks() bool { return s.state.cache.tracking }

// CarriesCache reports whether the application has a cache that outlasts its node.
func (s *Session) CarriesCache() bool { return s.state.carriesCache() }

// Broadcasts reports whether the application has such a cache, and wants to hear of changes to keys that it never read.
func (s *Session) Broadcasts() bool { return s.state.carriesCache() && s.state.cache.broadcasts }

// CacheRevision returns a number that changes with each CLIENT TRACKING.
func (s *Session) CacheRevision() int { return s.state.cache.revision }

// Caching returns the CLIENT CACHING that has been answered and applies to the first command, or nil.
func (s *Session) Caching() []byte { return s.state.caching }
