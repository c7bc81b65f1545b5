package ft

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// LevelOf returns the lowest cluster level that has everything in a catalog.
func LevelOf(all *catalog.Catalog) uint32 {
	if all.VocabularyBytes() > 0 {
		return release.LevelSearchFeatures
	}
	level := uint32(release.LevelDocuments)
	for _, d := range all.Definitions() {
		if s, err := live.ParseSchema(d.Args); err == nil {
			level = max(level, s.Level)
		}
	}
	return level
}

// CheckChange returns the error of a user who lacks the permissions for a command that changes an index, or "". All
// shards are asked that before any is changed. Other errors are left to the command.
func CheckChange(all *catalog.Catalog, user *acl.Permissions, args [][]byte) (refusal string) {
	if user == nil || len(args) < 2 {
		return ""
	}
	concerned, use := []*catalog.Definition{all.Find(string(args[1]))}, command.Access
	switch name := args[0]; {
	case command.IsWord(name, "ft.create"):
		concerned[0] = &catalog.Definition{}
		_ = try(func() { concerned[0].Args = copyArgs(args[2:]) })
	case command.IsWord(name, "ft.dictadd"), command.IsWord(name, "ft.dictdel"): // Dictionaries belong to no index.
		return ""
	case len(args) != 3:
	case command.IsWord(name, "ft.dropindex") && command.IsWord(args[2], "dd"):
		use |= command.Delete
	case command.IsWord(name, "ft.aliasadd"), command.IsWord(name, "ft.aliasupdate"):
		concerned = append(concerned, all.Named(string(args[2])))
	}
	for _, d := range concerned {
		if d == nil {
			continue
		}
		s, err := live.ParseSchema(d.Args)
		if err == nil && slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return !user.AllowsPrefix(prefix, use) }) {
			return errNoPermission.Error()
		}
	}
	return ""
}
