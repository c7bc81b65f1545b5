package checklist

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// checkReview reports what a node thinks of its own configuration.
func checkReview(n *node, f *findings) {
	if n.reviewErr != nil && n.settingsErr == nil {
		f.add(Warning, "its configuration and the strength of its secrets were not checked: %v", n.reviewErr)
	}
	for _, text := range n.review.Errors {
		f.add(Failed, "it would not start again: %s", text)
	}
	for _, text := range slices.Concat(n.review.Doubts, n.review.Reverts, n.review.Edits) {
		f.add(Warning, "%s", text)
	}
}

func checkStrength(n *node, f *findings) {
	const advice = "is easy to guess; use 16 or more random characters, as ACL GENPASS gives"
	for _, name := range n.review.WeakSecrets {
		f.add(Warning, "%s %s", name, advice)
	}
	for _, name := range n.weakUsers {
		if name != "default" || !slices.Contains(n.review.WeakSecrets, "requirepass") {
			f.add(Warning, "a password of the user %s %s", name, advice)
		}
	}
}

// weakUsers reads the lines of ACL LIST. They have only hashes, so it finds just the examples, the user's own name, and
// passwords of at most one character.
func weakUsers(lines []string) (names []string) {
	rule := func(password string) string { return "#" + acl.Hash(password) }
	weak := map[string]bool{rule(""): true}
	for _, password := range config.ExamplePasswords {
		weak[rule(password)] = true
		weak[rule(strings.ToUpper(password))] = true
	}
	for c := ' '; c <= '~'; c++ {
		weak[rule(string(c))] = true
	}
	for _, line := range lines {
		name, rest, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
		rules := strings.Fields(rest)
		guessed := slices.Contains(rules, rule(name)) || slices.ContainsFunc(rules, func(r string) bool { return weak[r] })
		if guessed && slices.Contains(rules, "on") {
			names = append(names, name)
		}
	}
	return names
}
