package acl

import (
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// Reason says why a call was denied.
type Reason uint8

// The reasons, from least to most specific, except that ByDatabase is the least specific.
const (
	Allowed Reason = iota
	ByCommand
	ByKey
	ByChannel
	ByPassword // only used in ACL LOG
	ByDatabase
	ByCertificate // only used in ACL LOG
)

// String returns the name that ACL LOG uses.
func (r Reason) String() string {
	return [...]string{"", "command", "key", "channel", "auth", "database", "tls-cert"}[r]
}

// Denial describes a denied call. The zero value means that the call is allowed.
type Denial struct {
	Reason Reason
	// Object is the command's name, or the key, channel or database.
	Object string
	// Unscripted is set for a DenialRecorder if the client has sent the call itself.
	Unscripted bool
	pos        int
}

// DenialRecorder is implemented by a command.Reply that records its client's denials for ACL LOG.
type DenialRecorder interface{ Denied(d Denial) }

// Permissions are a user's compiled permissions. They are safe for concurrent use.
type Permissions struct {
	user      string
	commands  *Commands
	selectors []compiledSelector
	unlimited bool

	described sync.Once
	texts     []string // the command rules of each selector, computed on first use
}

type compiledSelector struct {
	*Selector
	*commandSet
}

// Compile compiles a user's permissions.
func (c *Commands) Compile(u *User) *Permissions {
	r := &Permissions{user: u.Name, commands: c}
	for i := range u.Selectors {
		s := compiledSelector{&u.Selectors[i], c.compile(u.Selectors[i].Commands)}
		r.selectors = append(r.selectors, s)
		r.unlimited = r.unlimited || s.all && s.AllKeys && s.AllChannels && !s.Confined
	}
	return r
}

// User returns the name of the user.
func (r *Permissions) User() string { return r.user }

// Unrestricted reports whether the user may do everything, so that checks can be skipped.
func (r *Permissions) Unrestricted() bool { return r.unlimited }

// CheckIn authorizes a call in a database. The call must have passed the arity check. A single selector must allow the
// whole call. If none does, CheckIn returns the denial of the selector that got furthest, as Redis does.
func (r *Permissions) CheckIn(db int, spec *command.Spec, args [][]byte) (worst Denial) {
	k := callKeys{spec: spec, args: args, db: db}
	for i := range r.selectors {
		d := r.selectors[i].check(r.commands, &k)
		if d.Reason == Allowed {
			return Denial{}
		}
		if d.outranks(worst) {
			worst = d
		}
	}
	return worst
}

func (d Denial) outranks(other Denial) bool {
	switch {
	case d.Reason == other.Reason:
		return d.pos > other.pos
	case d.Reason == ByDatabase:
		return other.Reason == Allowed
	}
	return d.Reason > other.Reason || other.Reason == ByDatabase
}

// noDatabase makes a check ignore the rules about databases.
const noDatabase = -1

// Check is CheckIn without the rules about databases. It is for calls that touch no data.
func (r *Permissions) Check(spec *command.Spec, args [][]byte) (worst Denial) {
	return r.CheckIn(noDatabase, spec, args)
}

// ReadsAllIn reports whether one selector allows both the call and reading every key, which SORT's patterns require.
func (r *Permissions) ReadsAllIn(db int, spec *command.Spec, args [][]byte) bool {
	k := callKeys{spec: spec, args: args, db: db}
	for i := range r.selectors {
		if s := &r.selectors[i]; s.readsAll() && s.check(r.commands, &k).Reason == Allowed {
			return true
		}
	}
	return false
}

func (s *compiledSelector) readsAll() bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(p KeyPattern) bool { return p.Read && p.Pattern == "*" })
}

// AllowsChannel reports whether the user may subscribe to a channel or pattern.
func (r *Permissions) AllowsChannel(channel string, isPattern bool) bool {
	return slices.ContainsFunc(r.selectors, func(s compiledSelector) bool { return s.allowsChannel(channel, isPattern) })
}

// callKeys extracts the keys of a call lazily, once for all selectors.
type callKeys struct {
	spec  *command.Spec
	args  [][]byte
	db    int
	found bool
	refs  []command.KeyRef
}

func (k *callKeys) keys() []command.KeyRef {
	if !k.found {
		k.refs, _ = k.spec.FindKeys(k.args) // a malformed call has no keys; its executor rejects it
		k.found = true
	}
	return k.refs
}

func (s *compiledSelector) check(c *Commands, k *callKeys) Denial {
	if s.Confined && k.db != noDatabase {
		if d := s.checkDatabases(k.db, k.spec, k.args); d.Reason != Allowed {
			return d
		}
	}
	if !s.all && !k.spec.Is(command.NoAuth) && !s.allowsCommand(c, k) {
		return Denial{Reason: ByCommand, Object: k.spec.Name}
	}
	if !s.AllKeys && k.spec.HasKeys() {
		for _, ref := range k.keys() {
			if key := k.args[ref.Pos]; !s.allowsKey(key, ref.Flags) {
				return Denial{Reason: ByKey, Object: string(key), pos: ref.Pos}
			}
		}
	}
	if s.AllChannels {
		return Denial{}
	}
	first, end, isPattern := channelsOf(k.spec.Name, len(k.args))
	for i := first; i < end; i++ {
		if !s.allowsChannel(string(k.args[i]), isPattern) {
			return Denial{Reason: ByChannel, Object: string(k.args[i]), pos: i}
		}
	}
	return Denial{}
}

func (s *compiledSelector) allowsCommand(c *Commands, k *callKeys) bool {
	if at, ok := c.index[k.spec.Name]; ok && s.has(at) {
		return true
	}
	return len(k.args) > 1 && command.HasWord(k.args[1:2], s.first[k.spec.Name]...)
}

// allowsKey reports whether the selector allows the access that f describes. For a command that only reveals whether
// the key exists, either read or write permission is enough.
func (s *compiledSelector) allowsKey(key []byte, f command.KeyFlags) bool {
	reads, writes := f&command.Access != 0, f&(command.Insert|command.Delete|command.Update) != 0
	for _, p := range s.Keys {
		if (p.Read || !reads) && (p.Write || !writes) && glob.Match(p.Pattern, key, false) {
			return true
		}
	}
	return false
}

func (s *compiledSelector) allowsChannel(channel string, isPattern bool) bool {
	for _, p := range s.Channels {
		if p == channel || !isPattern && glob.Match(p, channel, false) {
			return true
		}
	}
	return s.AllChannels
}

// channelsOf returns the range of arguments that are channels and need permission.
func channelsOf(name string, argc int) (first, end int, isPattern bool) {
	switch name {
	case "publish", "spublish":
		return 1, 2, false
	case "subscribe", "ssubscribe":
		return 1, argc, false
	case "psubscribe":
		return 1, argc, true
	}
	return 0, 0, false
}
