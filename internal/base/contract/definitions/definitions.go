// Package definitions compares the users, function libraries and search indexes of shards. Each shard keeps its own,
// although applications expect the same on all. The commands that plan moves and the shard that takes slots share this
// one rule.
package definitions

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// User has the ACL rules of a user, separated by spaces.
type User struct{ Passwords, Permissions string }

// ParseUsers returns the users in the lines of ACL LIST by their names.
func ParseUsers(lines []string) map[string]User {
	users := make(map[string]User, len(lines))
	for _, line := range lines {
		name, rules, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
		users[name] = ParseUser(rules)
	}
	return users
}

// ParseUser returns equal results for rules that differ only in the order of passwords or in flags without effect.
func ParseUser(rules string) User {
	var passwords, permissions []string
	for rule := range strings.SplitSeq(rules, " ") {
		switch {
		case rule == "nopass" || strings.HasPrefix(rule, "#"):
			passwords = append(passwords, rule)
		case rule != "sanitize-payload" && rule != "skip-sanitize-payload":
			permissions = append(permissions, rule)
		}
	}
	slices.Sort(passwords)
	return User{strings.Join(passwords, " "), strings.Join(permissions, " ")}
}

// Set has a digest of each user, library, index, alias and dictionary of a shard, by quoted name. Shards exchange it
// as JSON.
type Set struct {
	Users        map[string]string `json:"users"`
	Libraries    map[string]string `json:"libraries"`
	Indexes      map[string]string `json:"indexes,omitempty"`
	Aliases      map[string]string `json:"aliases,omitempty"`
	Dictionaries map[string]string `json:"dictionaries,omitempty"`
}

// New returns the set of some users, and of libraries with their code.
func New(users map[string]User, libraries map[string]string) Set {
	return Set{Users: digests(users), Libraries: digests(libraries)}
}

// WithSearch returns the set with the indexes, aliases and dictionaries that the commands of FT._DUMP define.
func (s Set) WithSearch(commands [][]string) Set {
	indexes, aliases := ParseSearch(commands)
	s.Indexes, s.Aliases = digests(indexes), digests(aliases)
	s.Dictionaries = digests(ParseVocabulary(commands).Dictionaries())
	return s
}

// CreateIndex is the name of the command that defines an index in the reply of FT._DUMP.
const CreateIndex = "FT._CREATEIFNX"

// ParseSearch returns comparable forms of the indexes and aliases that the commands of FT._DUMP define, by name.
// That of an index includes its synonyms.
func ParseSearch(commands [][]string) (indexes, aliases map[string]string) {
	indexes, aliases = map[string]string{}, map[string]string{}
	for _, words := range commands {
		if len(words) > 2 && words[0] == CreateIndex {
			indexes[words[1]] = fmt.Sprintf("%q", words[2:])
		} else if len(words) > 2 && !IsVocabulary(words[0]) {
			aliases[words[1]] = words[2]
		}
	}
	for name, words := range ParseVocabulary(commands).synonyms {
		indexes[name] += words.String()
	}
	return indexes, aliases
}

// digests quotes the names, because JSON would change those that are not UTF-8.
func digests[V any](all map[string]V) map[string]string {
	out := make(map[string]string, len(all))
	for name, v := range all {
		out[fmt.Sprintf("%q", name)] = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, v)))
	}
	return out
}

// Lacks names what want has and s does not have in the same form.
func (s Set) Lacks(want Set) (all []string) {
	for _, name := range Differing(s.Users, want.Users) {
		all = append(all, "user "+name)
	}
	for _, name := range Differing(s.Libraries, want.Libraries) {
		all = append(all, "function library "+name)
	}
	for _, name := range Differing(s.Indexes, want.Indexes) {
		all = append(all, "search index "+name)
	}
	for _, name := range Differing(s.Aliases, want.Aliases) {
		all = append(all, "search alias "+name)
	}
	for _, name := range Differing(s.Dictionaries, want.Dictionaries) {
		all = append(all, "search dictionary "+name)
	}
	return all
}

// Differing returns the keys of want for which have has no value or a different one, in order.
func Differing[V comparable](have, want map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(name string) bool { return have[name] == want[name] })
}

// CheckMove refuses to send clients to a shard that lacks users, functions or indexes that they have now. Nothing is
// copied unasked, because the target may be the one that is up to date, as after a DELUSER that missed the source.
func CheckMove(sourceID, targetID string, source, target Set) error {
	missing := target.Lacks(source)
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf(`shard %.8s has what is missing or different on shard %.8s: %s; `+
		`"redoubt cluster copy-users-and-functions %.8[1]s" copies it to all shards`,
		sourceID, targetID, strings.Join(missing, ", "))
}
