package acl

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// AllowsPrefix reports whether the user may use, as f describes, every indexed key that begins with a prefix. A pattern
// that matches the prefix and ends in a star matches all of them.
func (r *Permissions) AllowsPrefix(prefix string, f command.KeyFlags) bool {
	return r.allowsPrefixIn(indexedDatabase, prefix, f)
}

// MayReadPrefix reports whether the user may read every key that begins with a prefix, in a database or, if db is
// negative, in all.
func (r *Permissions) MayReadPrefix(prefix string, db int) bool {
	return r.allowsPrefixIn(db, prefix, command.Access)
}

// MayReadPrefixWith is MayReadPrefix for a selector that also allows one of some commands.
func (r *Permissions) MayReadPrefixWith(commands []string, prefix string, db int) bool {
	return slices.ContainsFunc(r.selectors, func(s compiledSelector) bool {
		return s.allowsOneOf(r.commands, commands) && s.allowsPrefix(db, prefix, command.Access)
	})
}

// MayReadKeyWith is MayReadPrefixWith for one key.
func (r *Permissions) MayReadKeyWith(commands []string, key []byte, db int) bool {
	return slices.ContainsFunc(r.selectors, func(s compiledSelector) bool {
		hasKey := s.AllKeys || s.allowsKey(key, command.Access)
		return hasKey && s.allowsDatabase(db) && s.allowsOneOf(r.commands, commands)
	})
}

func (s *compiledSelector) allowsOneOf(c *Commands, names []string) bool {
	return s.all || slices.ContainsFunc(names, func(name string) bool {
		at, known := c.index[name]
		return known && s.has(at)
	})
}

func (r *Permissions) allowsPrefixIn(db int, prefix string, f command.KeyFlags) bool {
	return slices.ContainsFunc(r.selectors, func(s compiledSelector) bool { return s.allowsPrefix(db, prefix, f) })
}

func (s *compiledSelector) allowsPrefix(db int, prefix string, f command.KeyFlags) bool {
	reads, writes := f&command.Access != 0, f&(command.Insert|command.Delete|command.Update) != 0
	covers := func(p KeyPattern) bool {
		return (p.Read || !reads) && (p.Write || !writes) && coversPrefix(p.Pattern, prefix)
	}
	return s.allowsDatabase(db) && (s.AllKeys || slices.ContainsFunc(s.Keys, covers))
}

// ReadPatterns returns the patterns of the indexed keys that the user may read, for a node that does not know it.
func (r *Permissions) ReadPatterns() (patterns []string) {
	for _, s := range r.selectors {
		if !s.allowsDatabase(indexedDatabase) {
			continue
		}
		if s.AllKeys {
			return []string{"*"}
		}
		for _, p := range s.Keys {
			if p.Read {
				patterns = append(patterns, p.Pattern)
			}
		}
	}
	return patterns
}

// PatternsCover is AllowsPrefix for reading, given the result of ReadPatterns.
func PatternsCover(patterns []string, prefix string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return coversPrefix(pattern, prefix) })
}

func coversPrefix(pattern, prefix string) bool {
	stem, open := strings.CutSuffix(pattern, "*")
	inClass := strings.LastIndexByte(stem, '[') > strings.LastIndexByte(stem, ']') || strings.Contains(stem, `\]`)
	if !open || inClass || strings.HasSuffix(stem, `\`) {
		return false // The star may be escaped, or inside a class.
	}
	return stem == "" || glob.Match(pattern, prefix, false)
}
