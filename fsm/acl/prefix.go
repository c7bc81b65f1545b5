package acl

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/glob"
)

// AllowsPrefix reports whether the user may use, as f describes, every key that begins with a prefix. A pattern that
// matches the prefix and ends in a star matches all of them.
func (r *Permissions) AllowsPrefix(prefix string, f command.KeyFlags) bool {
	reads, writes := f&command.Access != 0, f&(command.Insert|command.Delete|command.Update) != 0
	covers := func(p KeyPattern) bool {
		stem, open := strings.CutSuffix(p.Pattern, "*")
		inClass := strings.LastIndexByte(stem, '[') > strings.LastIndexByte(stem, ']') || strings.Contains(stem, `\]`)
		if !open || inClass || strings.HasSuffix(stem, `\`) {
			return false // The star may be escaped, or inside a class.
		}
		return (p.Read || !reads) && (p.Write || !writes) && (stem == "" || glob.Match(p.Pattern, prefix, false))
	}
	return slices.ContainsFunc(r.selectors, func(s compiledSelector) bool {
		return s.AllKeys || slices.ContainsFunc(s.Keys, covers)
	})
}
