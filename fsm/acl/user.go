package acl

import (
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// DefaultName is the user of a connection that has not authenticated as another.
const DefaultName = "default"

// User is an ACL user. It is immutable.
type User struct {
	Name string
	// CreatedIndex is the log index at which the user was created, which distinguishes it from a deleted user of the
	// same name. It is 0 for a user defined in a node's configuration.
	CreatedIndex uint64
	On           bool
	// NoPass accepts any password. NodePass, valid only for the default user, stands for requirepass; see Resolved.
	NoPass, NodePass bool
	Passwords        []string // hashes
	Sanitize         Sanitizing
	// Selectors are alternative sets of permissions. The first is the root selector, made of the rules outside
	// parentheses.
	Selectors []Selector
}

// Sanitizing records the sanitize-payload flags for display only. RESTORE payloads are always validated.
type Sanitizing uint8

// The zero value means that neither flag was given.
const (
	SanitizeUnset Sanitizing = iota
	SanitizeSkip
	SanitizeAlways
)

// Selector is a set of permissions for commands, keys, channels and databases.
type Selector struct {
	AllKeys, AllChannels bool
	Keys                 []KeyPattern
	Channels             []string // patterns
	// Commands are the command and category rules in order, starting from -@all.
	Commands []string
	// Confined limits the selector to Databases, which are sorted.
	Confined  bool
	Databases []int
}

// KeyPattern grants read access, write access or both to the keys that match a glob.
type KeyPattern struct {
	Pattern     string
	Read, Write bool
}

func (p KeyPattern) String() string {
	switch {
	case !p.Write:
		return "%R~" + p.Pattern
	case !p.Read:
		return "%W~" + p.Pattern
	}
	return "~" + p.Pattern
}

// Defaults is the context in which rules are interpreted.
type Defaults struct {
	// Channels gives new users and selectors access to all channels (acl-pubsub-default).
	Channels bool
	// Known validates the command name in a rule. If it is nil, every name is accepted.
	Known func(rule string) error
}

// New returns a disabled user without permissions.
func New(name string, d Defaults) *User {
	return &User{Name: name, Selectors: []Selector{{AllChannels: d.Channels}}}
}

// Default returns the initial default user, which may do everything.
func Default() *User {
	return &User{
		Name: DefaultName, On: true, NodePass: true,
		Selectors: []Selector{{AllKeys: true, AllChannels: true, Commands: []string{"+@all"}}},
	}
}

// With returns a copy of u with the rules applied. They must have passed through Merge. The error names the first
// invalid rule.
func (u *User) With(rules []string, d Defaults) (*User, error) {
	next := *u
	next.Selectors = slices.Clone(u.Selectors)
	for _, rule := range rules {
		if err := next.apply(rule, d); err != nil {
			return nil, ruleError("Error in ACL SETUSER modifier '" + rule + "': " + err.Error())
		}
	}
	return &next, nil
}

func (u *User) apply(rule string, d Defaults) error {
	switch lower := unicode15.ToLower(rule); {
	case rule == "":
	case lower == "on", lower == "off":
		u.On = lower == "on"
	case lower == "skip-sanitize-payload":
		u.Sanitize = SanitizeSkip
	case lower == "sanitize-payload":
		u.Sanitize = SanitizeAlways
	case lower == "nopass", lower == "resetpass":
		u.Passwords, u.NodePass, u.NoPass = nil, false, lower == "nopass"
	case lower == "requirepass":
		if u.Name != DefaultName {
			return errNodePass
		}
		u.Passwords, u.NodePass, u.NoPass = nil, true, false
	case lower == "clearselectors":
		u.Selectors = u.Selectors[:1:1]
	case lower == "reset":
		fresh := New(u.Name, d)
		fresh.CreatedIndex, fresh.Sanitize = u.CreatedIndex, SanitizeAlways
		*u = *fresh
	case IsPasswordRule(rule):
		return u.changePassword(Hashed(rule))
	case rule[0] == '(' && strings.HasSuffix(rule, ")"):
		s, err := parseSelector(rule, d.Channels, d.Known)
		if err != nil {
			return err
		}
		u.Selectors = append(u.Selectors, s)
	default:
		return u.Selectors[0].apply(rule, d.Known)
	}
	return nil
}

// changePassword applies a #hash or !hash rule.
func (u *User) changePassword(rule string) error {
	hash := rule[1:]
	if !isHash(hash) {
		return errHash
	}
	at := slices.Index(u.Passwords, hash)
	if rule[0] == '!' {
		if at < 0 {
			return errNoSuchPassword
		}
		u.Passwords = slices.Delete(slices.Clone(u.Passwords), at, at+1)
		return nil
	}
	if at < 0 {
		u.Passwords = append(slices.Clip(u.Passwords), hash)
	}
	u.NoPass, u.NodePass = false, false
	return nil
}

// Accepts reports whether the password with this hash logs a resolved user in. The comparison takes constant time.
func (u *User) Accepts(hash string) bool {
	same := 0
	for _, own := range u.Passwords {
		same |= subtle.ConstantTimeCompare([]byte(hash), []byte(own))
	}
	return u.On && (same == 1 || u.NoPass)
}

// Resolved returns the user with requirepass as an ordinary password, given its HashOrNone.
func (u *User) Resolved(hash string) *User {
	if !u.NodePass {
		return u
	}
	own := *u
	own.NodePass, own.NoPass, own.Passwords = false, hash == "", nil
	if hash != "" {
		own.Passwords = []string{hash}
	}
	return &own
}

// HashOrNone returns the hash of requirepass, or "" if that setting is empty.
func HashOrNone(requirePass string) string {
	if requirePass == "" {
		return ""
	}
	return Hash(requirePass)
}

// Rules returns rules that recreate u exactly from a new user. They are meant for the log and snapshots, not for
// display.
func (u *User) Rules() []string {
	rules := u.Flags()
	if u.NodePass {
		rules = append(rules, "requirepass")
	}
	for _, hash := range u.Passwords {
		rules = append(rules, "#"+hash)
	}
	rules = append(rules, u.Selectors[0].rules()...)
	for i := range u.Selectors[1:] {
		var words []string
		for _, r := range u.Selectors[i+1].rules() {
			words = append(words, splitargs.Quote(r)) // a pattern may contain quotes
		}
		rules = append(rules, "("+strings.Join(words, " ")+")")
	}
	return rules
}

// Flags returns the user's flags in the order of ACL GETUSER.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.On {
		flags[0] = "on"
	}
	if u.NoPass {
		flags = append(flags, "nopass")
	}
	switch u.Sanitize {
	case SanitizeSkip:
		flags = append(flags, "skip-sanitize-payload")
	case SanitizeAlways:
		flags = append(flags, "sanitize-payload")
	}
	return flags
}

func (s *Selector) rules() []string {
	rules := []string{"resetchannels"}
	if s.AllChannels {
		rules[0] = "allchannels"
	}
	if s.AllKeys {
		rules = append(rules, "allkeys")
	}
	for _, k := range s.Keys {
		if k == (KeyPattern{"*", true, true}) { // "~*" would be allkeys, which takes no further patterns
			rules = append(rules, "%RW~*")
			continue
		}
		rules = append(rules, k.String())
	}
	for _, c := range s.Channels {
		rules = append(rules, "&"+c)
	}
	return slices.Concat(rules, s.databaseRules(), s.Commands)
}
