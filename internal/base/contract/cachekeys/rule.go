// Package cachekeys says which keys are a cache, and so may be evicted under the policy noeviction (ADR 20).
//
// A rule is a list of words. "db3" names all keys of a database, and "cache:*" the keys of all databases that have
// a prefix. A mistake would delete data, so a word that could mean anything else is refused.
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
	prefixWord = regexp.MustCompile(`^([^*?\[\]\\"',\pZ\p{Cc}\x{FFFD}]|\\x[[:xdigit:]]{2})+\*$`)
)

// Rule is immutable. The nil rule names no key.
type Rule struct {
	text      string
	databases []int
	prefixes  []string // None is empty.
}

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
	for _, word := range words {
		if err := r.add(word); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r *Rule) add(word string) error {
	switch {
	case databaseWord.MatchString(word):
		db, err := strconv.Atoi(strings.TrimPrefix(word, "db"))
		r.databases = append(r.databases, db)
		return err
	case prefixWord.MatchString(word):
		prefix, err := strconv.Unquote(`"` + strings.TrimSuffix(word, "*") + `"`)
		r.prefixes = append(r.prefixes, prefix)
		return err
	case word == "*" || word == "":
		return fmt.Errorf("%q is an empty prefix; to evict any key, use maxmemory-policy allkeys-lru", word)
	}
	return fmt.Errorf(`%.64q is neither a database such as db1 nor a prefix such as cache:*; `+
		`within a prefix, write a space, comma, quote, backslash or wildcard as \xHH`, word)
}

// Conflict returns why a rule, given as text, cannot be used with a maxmemory-policy, or "".
func Conflict(rule, policy string) string {
	if rule == "" || policy == "noeviction" {
		return ""
	}
	return Setting + " needs maxmemory-policy noeviction, because " + policy + " evicts other keys too"
}

// Has reports whether a key is part of the cache.
func (r *Rule) Has(db int, key string) bool {
	if r == nil {
		return false
	}
	return slices.Contains(r.databases, db) ||
		slices.ContainsFunc(r.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Reaches reports whether a database can have keys of the cache.
func (r *Rule) Reaches(db int) bool {
	return r != nil && (len(r.prefixes) > 0 || slices.Contains(r.databases, db))
}

// String returns the words in sorted order.
func (r *Rule) String() string {
	if r == nil {
		return ""
	}
	return r.text
}
