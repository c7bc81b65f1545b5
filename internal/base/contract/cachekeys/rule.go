// Package cachekeys says which keys are a cache, and so may be evicted under the policy noeviction (ADR 20).
//
// A rule is a set of words. "db3" names all keys of a database, and "cache:*" the keys of all databases that have
// a prefix. Either can be wrapped: "volatile(db3)" names those keys too, but protects the ones without a TTL, and
// "except(cache:lock:*)" only protects. A key is part of the cache if a word names it and no word protects it. So the
// order of the words does not matter.
//
// A mistake would delete data, so a word that could mean anything else is refused. Release 1.1.0 accepted some such
// words, which therefore keep their meaning; see Rule.Doubts. It refuses the wrapped words, because they end with no
// asterisk.
package cachekeys

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Setting is the name of the setting that holds the rule.
const Setting = "maxmemory-evict-keys"

// wordsMax bounds the comparisons that each write costs.
const wordsMax = 64

var (
	databaseWord = regexp.MustCompile(`^db(0|[1-9][0-9]{0,4})$`)
	// U+FFFD matches the bytes that are not UTF-8.
	prefixWord  = regexp.MustCompile(`^([^*?\[\]\\"',\pZ\p{Cc}\x{FFFD}]|\\x[[:xdigit:]]{2})+\*$`)
	wrappedWord = regexp.MustCompile(`^(volatile|except)\((.*)\)$`)
)

// Rule is immutable. The nil rule names no key.
type Rule struct {
	text  string
	words []word
}

// effect is what a word does to its keys. Its text is the name of the wrapper.
type effect string

const (
	names    effect = ""
	volatile effect = "volatile"
	except   effect = "except"
)

// word is a parsed word.
type word struct {
	effect effect
	inner  string // as it was written, without the wrapper
	prefix string // empty if the word stands for the database db
	db     int
}

func (w word) String() string {
	if w.effect == names {
		return w.inner
	}
	return string(w.effect) + "(" + w.inner + ")"
}

func (w word) reaches(db int) bool { return w.prefix != "" || w.db == db }

// Parse returns the rule that has the given words, or nil if there are none.
func Parse(words ...string) (*Rule, error) {
	if len(words) == 0 {
		return nil, nil
	}
	words = slices.Compact(slices.Sorted(slices.Values(words)))
	if len(words) > wordsMax {
		return nil, fmt.Errorf("there can be %d databases and prefixes at most", wordsMax)
	}
	r := &Rule{text: strings.Join(words, " ")}
	for _, text := range words {
		w, err := parseWord(text)
		if err != nil {
			return nil, err
		}
		r.words = append(r.words, w)
	}
	return r, nil
}

func parseWord(text string) (w word, err error) {
	w.inner = text
	if parts := wrappedWord.FindStringSubmatch(text); parts != nil {
		w.effect, w.inner = effect(parts[1]), parts[2]
	}
	switch {
	case databaseWord.MatchString(w.inner):
		w.db, err = strconv.Atoi(strings.TrimPrefix(w.inner, "db"))
	case prefixWord.MatchString(w.inner):
		w.prefix, err = strconv.Unquote(`"` + strings.TrimSuffix(w.inner, "*") + `"`)
	case w.inner == "*" || w.inner == "":
		err = fmt.Errorf("%q is an empty prefix; to evict any key, use maxmemory-policy allkeys-lru or volatile-lru", text)
	default:
		err = fmt.Errorf(`%.64q is neither a database such as db1, nor a prefix such as cache:*, nor one of those within `+
			`volatile() or except(); within a prefix, write a space, comma, quote, backslash or wildcard as \xHH`, text)
	}
	return w, err
}

// Conflict returns why a rule, given as text, cannot be used with a maxmemory-policy, or "".
func Conflict(rule, policy string) string {
	if rule == "" || policy == "noeviction" {
		return ""
	}
	return Setting + " needs maxmemory-policy noeviction, because " + policy + " evicts other keys too"
}

// IsBeingImported reports whether an import or a restore builds a large value under the key, one command after another.
// Such a key is no part of a cache. After its eviction the remaining commands would create the key anew, and the value
// would lack its beginning.
func IsBeingImported(key string) bool {
	return strings.HasPrefix(key, "redoubt:import:part")
}

// Has reports whether a key is part of the cache even if it has no TTL. Programs reach it through fsm.Eviction.
func (r *Rule) Has(db int, key string) bool { return r.Covers(db, key, false) }

// Covers reports whether a key is part of the cache.
func (r *Rule) Covers(db int, key string, hasTTL bool) (named bool) {
	if r == nil || IsBeingImported(key) {
		return false
	}
	for i := range r.words {
		switch w := &r.words[i]; {
		case !w.reaches(db) || !strings.HasPrefix(key, w.prefix):
		case w.effect == except, w.effect == volatile && !hasTTL:
			return false
		default:
			named = true
		}
	}
	return named
}

// Reaches reports whether a database can have keys of the cache.
func (r *Rule) Reaches(db int) bool {
	return r != nil && slices.ContainsFunc(r.words, func(w word) bool { return w.effect != except && w.reaches(db) })
}

// MayLack reports whether the rule may leave out keys that another rule has.
func (r *Rule) MayLack(other *Rule) bool {
	if r == nil || other == nil {
		return other != nil
	}
	dropped := func(w word) bool { return w.effect != except && !slices.Contains(r.words, w) }
	protects := func(w word) bool { return w.effect != names && !slices.Contains(other.words, w) }
	return slices.ContainsFunc(other.words, dropped) || slices.ContainsFunc(r.words, protects)
}

// String returns the words in sorted order.
func (r *Rule) String() string {
	if r == nil {
		return ""
	}
	return r.text
}
