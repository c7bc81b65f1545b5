package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// ruleError is an error in Redis's wording, without an error code.
type ruleError string

func (f ruleError) Error() string { return string(f) }

const (
	errUnknown   = ruleError("Unknown command or category name in ACL")
	errSyntax    = ruleError("Syntax error")
	errAfterKeys = ruleError("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
		"Try 'resetkeys' to start with an empty list of patterns")
	errAfterChannels = ruleError("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
		"Try 'resetchannels' to start with an empty list of channels")
	errNoSuchPassword = ruleError("The password you are trying to remove from the user does not exist")
	errHash           = ruleError("The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters")
	errFirstArg       = ruleError("Allowing first-arg of a subcommand is not supported")
	errName           = ruleError("Usernames can't contain spaces or null characters")
	// errNodePass has no counterpart in Redis.
	errNodePass = ruleError("'requirepass' is for the default user alone")
)

// Merge joins selectors that were written as several words. It fails if a parenthesis is not closed.
func Merge(words []string) (rules []string, err error) {
	open, start := "", ""
	for _, w := range words {
		closes := strings.HasSuffix(w, ")")
		switch {
		case open == "" && strings.HasPrefix(w, "(") && !closes:
			open, start = w, w
		case open == "":
			rules = append(rules, w)
		case closes:
			rules, open = append(rules, open+" "+w), ""
		default:
			open += " " + w
		}
	}
	if open != "" {
		return nil, ruleError("Unmatched parenthesis in acl selector starting at '" + start + "'.")
	}
	return rules, nil
}

// ValidName reports whether name is free of whitespace and null characters. The empty name is reserved for unrestricted
// access (command.ReadOptions).
func ValidName(name string) bool { return name != "" && !hasSpace(name) }

func hasSpace(s string) bool { return strings.ContainsAny(s, " \t\n\v\f\r\x00") }

// Hash returns the stored form of a password: its SHA-256 in hexadecimal.
func Hash[T string | []byte](password T) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

func isHash(s string) bool {
	return len(s) == 2*sha256.Size && strings.Trim(s, "0123456789abcdef") == ""
}

// Hashed replaces the password in a rule with its hash. Other rules are returned unchanged.
func Hashed(rule string) string {
	switch {
	case strings.HasPrefix(rule, ">"):
		return "#" + Hash(rule[1:])
	case strings.HasPrefix(rule, "<"):
		return "!" + Hash(rule[1:])
	}
	return rule
}

// IsPasswordRule reports whether a rule adds or removes a single password.
func IsPasswordRule(rule string) bool { return rule != "" && strings.Contains("><#!", rule[:1]) }

// apply applies one rule to the selector. known, if not nil, validates command names.
func (s *Selector) apply(rule string, known func(rule string) error) error {
	switch lower := unicode15.ToLower(rule); {
	case lower == "allkeys", rule == "~*":
		s.AllKeys, s.Keys = true, nil
	case lower == "resetkeys":
		s.AllKeys, s.Keys = false, nil
	case lower == "allchannels", rule == "&*":
		s.AllChannels, s.Channels = true, nil
	case lower == "resetchannels":
		s.AllChannels, s.Channels = false, nil
	case lower == "allcommands", lower == "+@all":
		s.Commands = []string{"+@all"}
	case lower == "nocommands", lower == "-@all":
		s.Commands = nil
	case isDatabaseRule(lower):
		return s.setDatabases(lower)
	case rule[0] == '~', rule[0] == '%':
		return s.addKeys(rule)
	case rule[0] == '&':
		return s.addChannels(rule[1:])
	case rule[0] == '+', rule[0] == '-':
		return s.addCommand(rule, known)
	default:
		return errSyntax
	}
	return nil
}

func (s *Selector) addKeys(rule string) error {
	if s.AllKeys {
		return errAfterKeys
	}
	p, ok := parseKeyPattern(rule)
	if !ok {
		return errSyntax
	}
	for i := range s.Keys {
		if s.Keys[i].Pattern == p.Pattern {
			keys := slices.Clone(s.Keys)
			keys[i].Read, keys[i].Write = keys[i].Read || p.Read, keys[i].Write || p.Write
			s.Keys = keys
			return nil
		}
	}
	s.Keys = append(slices.Clip(s.Keys), p)
	return nil
}

// parseKeyPattern reads ~pattern, %R~pattern, %W~pattern and %RW~pattern.
func parseKeyPattern(rule string) (p KeyPattern, ok bool) {
	access, pattern, found := strings.Cut(rule, "~")
	p.Pattern = pattern
	if !found || hasSpace(pattern) {
		return p, false
	}
	switch unicode15.ToUpper(access) {
	case "", "%RW", "%WR":
		p.Read, p.Write = true, true
	case "%R":
		p.Read = true
	case "%W":
		p.Write = true
	default:
		return p, false
	}
	return p, true
}

func (s *Selector) addChannels(pattern string) error {
	switch {
	case s.AllChannels:
		return errAfterChannels
	case hasSpace(pattern):
		return errSyntax
	case !slices.Contains(s.Channels, pattern):
		s.Channels = append(slices.Clip(s.Channels), pattern)
	}
	return nil
}

// addCommand appends a command or category rule in lower case, and drops the earlier rules that it overrides.
func (s *Selector) addCommand(rule string, known func(rule string) error) error {
	name := rule[1:]
	if hasSpace(name) || name == "" {
		return errUnknown
	}
	if name[0] == '@' {
		if _, ok := command.CategoryByName(name[1:]); !ok {
			return errUnknown
		}
	} else if known != nil {
		if err := known(rule); err != nil {
			return err
		}
	}
	name = unicode15.ToLower(name)
	kept := make([]string, 0, len(s.Commands)+1)
	for i, old := range s.Commands {
		if was := old[1:]; i == 0 && old == "+@all" || was != name && !strings.HasPrefix(was, name+"|") {
			kept = append(kept, old)
		}
	}
	s.Commands = append(kept, rule[:1]+name)
	return nil
}

// parseSelector parses "(rule rule...)". If channels is set, the selector starts with access to all channels.
func parseSelector(rule string, channels bool, known func(string) error) (s Selector, err error) {
	words, err := splitargs.Split([]byte(rule[1 : len(rule)-1]))
	if err != nil {
		return s, errSyntax
	}
	s.AllChannels = channels
	for _, w := range words {
		if len(w) == 0 {
			return s, errSyntax
		}
		if err := s.apply(string(w), known); err != nil {
			return s, err
		}
	}
	return s, nil
}

// NamesModuleCategory reports whether a rule, which may be a selector, names a category that Redis 7.0 lacks.
func NamesModuleCategory(rule string) bool { return namesCategoryAfter(rule, command.CatScripting) }

func namesSketchCategory(rule string) bool { return namesCategoryAfter(rule, command.CatBloom) }

func namesSeriesCategory(rule string) bool { return namesCategoryAfter(rule, command.CatTDigest) }

func namesCategoryAfter(rule string, last command.Categories) bool {
	return anyWord(rule, func(word string) bool { return isCategoryAfter(word, last) })
}

// anyWord reports whether match holds for a rule, or for one inside it if it is a selector.
func anyWord(rule string, match func(string) bool) bool {
	if inner, ok := strings.CutPrefix(rule, "("); ok {
		words, _ := splitargs.Split([]byte(strings.TrimSuffix(inner, ")"))) // Every build refuses a malformed one.
		return slices.ContainsFunc(words, func(w []byte) bool { return match(string(w)) })
	}
	return match(rule)
}

func isCategoryAfter(rule string, last command.Categories) bool {
	if !strings.HasPrefix(rule, "+@") && !strings.HasPrefix(rule, "-@") {
		return false
	}
	cat, _ := command.CategoryByName(rule[len("+@"):])
	return cat > last
}
