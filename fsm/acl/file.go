package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// ParseFile parses an ACL file, whose lines are "user NAME RULE...". The default user keeps its initial rules unless
// the file names it. The error lists every problem in Redis's wording, with name as the file name.
func ParseFile(name, data string, d Defaults) (*Users, error) {
	users, problems := NewUsers(), ""
	seen := map[string]bool{}
	for i, line := range strings.Split(data, "\n") {
		words := unicode15.Fields(line)
		if len(words) == 0 || words[0][0] == '#' { // Only a whole line is a comment: a later "#" begins a password's hash.
			continue
		}
		switch {
		case words[0] != "user" || len(words) < 2:
			problems += fmt.Sprintf("%s:%d should start with user keyword followed by the username. ", name, i+1)
			continue
		case seen[words[1]]:
			problems += fmt.Sprintf("WARNING: Duplicate user '%s' found on line %d. ", words[1], i+1)
			continue
		}
		seen[words[1]] = true
		next, err := users.WithDefinition(words[1], words[2:], d)
		if err != nil {
			problems += fmt.Sprintf("%s:%d: %v. ", name, i+1, err)
			continue
		}
		users = next
	}
	if problems != "" {
		return nil, fmt.Errorf("%sWARNING: ACL errors detected, no change to the previously active ACL rules was performed", problems)
	}
	return users, nil
}

// describeRule names a faulty rule of a file by its position. The error ends up in logs, and the rule may be a
// password, such as one that lacks its ">". So only what reads as the name of a command or category is repeated.
func describeRule(rules []string, i int, err error) string {
	const nameCharacters = "abcdefghijklmnopqrstuvwxyz@|"
	if errors.Is(err, errUnknown) && strings.Trim(rules[i][1:], nameCharacters) == "" {
		return "ACL SETUSER modifier '" + rules[i] + "'"
	}
	return fmt.Sprintf("rule %d after the name (not shown, since it may be a password, which needs a > in front)", i+1)
}

// WithDefinition returns a copy of u with the user that one line of an ACL file defines.
func (u *Users) WithDefinition(name string, words []string, d Defaults) (*Users, error) {
	if !ValidName(name) {
		return nil, errName
	}
	rules, err := Merge(words)
	if err != nil {
		return nil, ruleError("Unmatched parenthesis in acl selector")
	}
	one := New(name, d)
	for i, rule := range rules {
		if err := one.apply(rule, d); err != nil {
			return nil, ruleError("Error in " + describeRule(rules, i, err) + ": " + err.Error())
		}
	}
	return u.With(one)
}

// Calls returns the calls that replace others with u. The first call deletes the old users.
func (u *Users) Calls(others *Users) (calls [][][]byte) {
	var names []string
	for _, x := range others.All() {
		if x.Name != DefaultName {
			names = append(names, x.Name)
		}
	}
	if len(names) > 0 {
		calls = append(calls, DeleteCall(names...))
	}
	blank := []string{"resetpass", "resetkeys", "-@all", "clearselectors"} // the default user cannot be deleted
	if others.Get(DefaultName).Selectors[0].Confined {
		blank = append(blank, allDatabases) // Only then is the cluster sure to know this rule.
	}
	for _, x := range u.All() {
		calls = append(calls, SetCall(x.Name, Defaults{}, append(slices.Clip(blank), x.Rules()...)))
	}
	return calls
}

// CallsFor returns the calls that make the named users of others equal to those of u. The names must be sorted. A user
// who stays keeps its connections.
func (u *Users) CallsFor(names []string, others *Users) (calls [][][]byte) {
	for _, call := range u.Calls(others) {
		if string(call[0]) != CallSet {
			continue
		}
		if _, named := slices.BinarySearch(names, string(call[1])); named {
			calls = append(calls, call)
		}
	}
	gone := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return u.Get(name) != nil })
	if len(gone) > 0 {
		calls = slices.Insert(calls, 0, DeleteCall(gone...))
	}
	return calls
}
