package dataset

import (
	"fmt"
	"slices"
	"strings"
)

// Matches finds the patterns and databases of a Filter that choose no key, as after a slip of the pen.
type Matches struct {
	unmatched Filter
}

// NewMatches returns Matches that have seen no key.
func NewMatches(f Filter) *Matches {
	return &Matches{Filter{slices.Clone(f.Keys), slices.Clone(f.Databases)}}
}

// Note records a key that the Filter has chosen.
func (m *Matches) Note(db int, key string) {
	u := &m.unmatched
	u.Keys = slices.DeleteFunc(u.Keys, func(pattern string) bool { return matches(pattern, key) })
	u.Databases = slices.DeleteFunc(u.Databases, func(chosen int) bool { return chosen == db })
}

// noting returns a test of whether f chooses a key, which also notes the key.
func (m *Matches) noting(f Filter) func(db int, key string) bool {
	return func(db int, key string) bool {
		isChosen := f.has(db, key)
		if isChosen {
			m.Note(db, key)
		}
		return isChosen
	}
}

// Warnings has a sentence for each choice without a key. where says what was searched, as in "on either side".
func (m *Matches) Warnings(where string) (warnings []string) {
	for _, pattern := range m.unmatched.Keys {
		text := fmt.Sprintf("--keys %q matches no key %s", pattern, where)
		if strings.Contains(pattern, ",") {
			text += "; repeat the flag for each pattern"
		} else if !strings.ContainsAny(pattern, "*?[") {
			text += "; a prefix needs a * at its end"
		}
		warnings = append(warnings, text)
	}
	for _, db := range m.unmatched.Databases {
		warnings = append(warnings, fmt.Sprintf("--db %d matches no key %s", db, where))
	}
	return warnings
}
