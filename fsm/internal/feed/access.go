package feed

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A feed shows a user no value that this user could not read with a command. For every prefix of the feed, and for
// every type of which it holds a value, the user needs one selector that allows both the keys and a command that reads
// such a value. Otherwise the whole read is refused, because a reader could not tell a filtered feed from a complete
// one.
//
// Only the types that the feed holds count. A user with GET alone may thus follow a feed of strings.

// typesMax is the number of values that a store.Kind can have.
const typesMax = 16

// typeMask has a bit for each store.Kind.
type typeMask uint16

// readCommands has, by the reply of TYPE, the commands that return all of a value. DUMP does so for every type.
var readCommands = map[string][]string{
	"string":    {"get", "mget", "getrange"},
	"hash":      {"hgetall", "hscan"},
	"list":      {"lrange", "lindex"},
	"set":       {"smembers", "sscan"},
	"zset":      {"zrange", "zrevrange", "zrangebyscore", "zscan"},
	"stream":    {"xrange", "xrevrange", "xread"},
	"ReJSON-RL": {"json.get", "json.mget"},
	"TSDB-TYPE": {"ts.range", "ts.revrange", "ts.mrange", "ts.mrevrange"},
	"MBbloom--": {"bf.scandump"},
	"MBbloomCF": {"cf.scandump"},
}

// showsRecords has the commands whose replies can have records. The others, such as XACK, only need the keys.
var showsRecords = map[string]bool{
	"xread": true, "xreadgroup": true, "xrange": true, "xrevrange": true, "xclaim": true, "xautoclaim": true,
	"xinfo|stream": true, "feed|read": true,
}

// heldTypes has, for each store.Kind, the ID of the last record with a value of it. Up to the horizon the IDs differ
// between nodes, because those that have loaded a snapshot know only the records that are kept.
type heldTypes [typesMax]stream.ID

// noteTypes follows the appending or loading of a record.
func (f *feed) noteTypes(id stream.ID, r *record) {
	hasValue := !f.NoValues && (r.op == changefeed.OpPut || r.op == changefeed.OpPatch)
	if hasValue {
		f.kept.held.note(id, r.kind)
	}
	if len(r.old) > 0 {
		f.kept.held.note(id, typeOfOld(r))
	}
}

func (h *heldTypes) note(id stream.ID, name string) {
	for kind := range store.Kind(typesMax) {
		if kind.String() == name {
			h[kind] = id
			return
		}
	}
}

// typeOfOld relies on "old_type" being the last member of a record's extra.
func typeOfOld(r *record) string {
	const member = `"old_type":"`
	rest, endsInString := bytes.CutSuffix(r.extra, []byte(`"}`))
	if at := bytes.LastIndex(rest, []byte(member)); endsInString && at >= 0 {
		return string(rest[at+len(member):])
	}
	return r.kind
}

// loadTypes notes the types of the records from an ID on.
func (f *feed) loadTypes(st *store.Stream, from stream.ID) {
	for entry := range st.Log.Range(from, stream.Max) {
		var r record
		for name, value := range entry.All() {
			switch name {
			case "op":
				r.op = value
			case "type":
				r.kind = value
			case "old":
				r.old = store.UnsafeBytes(value)
			case "extra":
				r.extra = store.UnsafeBytes(value)
			}
		}
		f.noteTypes(entry.ID, &r)
	}
}

// types returns the types of which the feed holds a value.
func (f *feed) types() (held typeMask) {
	for kind, last := range f.kept.held {
		if last.Compare(f.Horizon) > 0 {
			held |= 1 << kind
		}
	}
	return held
}

// typeShownOf returns the type that a record of an item would show.
func (d *definition) typeShownOf(it *store.Item) typeMask {
	if it == nil || d.NoValues {
		return 0
	}
	return 1 << it.Kind()
}

// errAccess returns the error for a user who may not read all keys of the feed, with values of those types, or "".
func (d *definition) errAccess(user *acl.Permissions, types typeMask) string {
	prefixes := d.Prefixes
	if len(prefixes) == 0 {
		prefixes = [][]byte{nil}
	}
	if slices.ContainsFunc(prefixes, func(prefix []byte) bool { return !user.MayReadPrefix(string(prefix), d.DB) }) {
		return "NOPERM this user may not read all keys of feed " + d.Name
	}
	return d.errTypes(types, func(commands []string) bool {
		isDenied := func(prefix []byte) bool { return !user.MayReadPrefixWith(commands, string(prefix), d.DB) }
		return !slices.ContainsFunc(prefixes, isDenied)
	})
}

// errKeyAccess is errAccess for FEED GET, which shows one key.
func (d *definition) errKeyAccess(user *acl.Permissions, types typeMask, db int, key []byte) string {
	return d.errTypes(types, func(commands []string) bool { return user.MayReadKeyWith(commands, key, db) })
}

func (d *definition) errTypes(types typeMask, mayUseOneOf func(commands []string) bool) string {
	for kind := range store.Kind(typesMax) {
		if types&(1<<kind) == 0 {
			continue
		}
		if commands := slices.Concat(readCommands[kind.String()], []string{"dump"}); !mayUseOneOf(commands) {
			return fmt.Sprintf("NOPERM feed %s has values of type %s, which this user may not read; allow one of +%s for its keys",
				d.Name, kind, strings.Join(commands, " +"))
		}
	}
	return ""
}

// typesShownBy returns the types that the caller of a command must be able to read.
func typesShownBy(spec *command.Spec, held typeMask, level uint32) typeMask {
	if level < release.LevelFeedAccess || !showsRecords[spec.Name] {
		return 0
	}
	return held
}

// mayRead reports whether the user of a call may read a feed, and answers the call if not. more has the types of the
// keys that the call shows besides the feed's records.
func (s *Set) mayRead(tx *engine.Tx, c *command.Call, f *feed, more typeMask, r command.Reply) bool {
	// A blocked XREADGROUP does not know its user. It was checked when it began, and a change of the users ends it.
	wasBlocked := tx.Attempt == engine.AttemptRetry || tx.Attempt == engine.AttemptTimeout
	if tx.Caller == nil || (wasBlocked && tx.Write) || !needsAccess(c.Spec) {
		return true
	}
	types := typesShownBy(c.Spec, f.types()|more, tx.State.Level)
	text := f.errAccess(tx.Caller, types)
	if text == "" && wasBlocked && tx.Caller.CheckIn(c.DB, c.Spec, c.Args).Reason != acl.Allowed {
		text = "NOPERM this user may no longer read feed " + f.Name
	}
	if text == "" {
		return true
	}
	s.denied.add(deniedReader{user: tx.Caller.User(), feed: f.Name}, tx.Clock, more)
	deny(tx, f.kept.place.key, text, r)
	return false
}

// mayGet is mayRead for FEED GET. it is nil if the key is absent.
func (f *feed) mayGet(tx *engine.Tx, key []byte, it *store.Item, r command.Reply) bool {
	if tx.Caller == nil || !tx.HasLevel(release.LevelFeedAccess) {
		return true
	}
	text := f.errKeyAccess(tx.Caller, f.types()|f.typeShownOf(it), tx.DB, key)
	if text != "" {
		deny(tx, string(key), text, r)
	}
	return text == ""
}

// needsAccess is false for TYPE and EXISTS, which only say that the stream is there.
func needsAccess(spec *command.Spec) bool { return spec.ReadsFeeds && spec.Group != "generic" }

// deny answers a call with an error, which the client's node enters into its ACL LOG.
func deny(tx *engine.Tx, key, text string, r command.Reply) {
	if log, ok := r.(acl.DenialRecorder); ok {
		log.Denied(acl.Denial{Reason: acl.ByKey, Object: key, Unscripted: !tx.Scripted})
	}
	r.Error(text)
}

// Denies implements engine.Feeds.
func (s *Set) Denies(tx *engine.Tx, spec *command.Spec, args [][]byte) bool {
	if !tx.HasLevel(release.LevelFeedAccess) || !spec.ReadsFeeds {
		return false
	}
	c := command.Call{Spec: spec, Args: args, DB: tx.DB}
	return s.describe().Denial(tx.Caller, tx.State.Level, &c).Reason != acl.Allowed
}

// Denial says whether the feeds would now refuse a call to a user. It does not know the types of keys that have no
// record.
func (d *Directory) Denial(user *acl.Permissions, level uint32, c *command.Call) acl.Denial {
	refs, _ := c.Spec.FindKeys(c.Args) // The executor rejects malformed arguments.
	for _, ref := range refs {
		key := c.Args[ref.Pos]
		name, _, isStream := changefeed.ParseStreamName(string(key))
		for i, f := range d.all() {
			text := ""
			switch {
			case c.Spec.Name == "feed|get" && f.Name == string(c.Args[2]) && level >= release.LevelFeedAccess:
				text = f.errKeyAccess(user, d.types[i], c.DB, key)
			case isStream && f.Name == name && needsAccess(c.Spec):
				text = f.errAccess(user, typesShownBy(c.Spec, d.types[i], level))
			}
			if text != "" {
				return acl.Denial{Reason: acl.ByKey, Object: string(key)}
			}
		}
	}
	return acl.Denial{}
}
