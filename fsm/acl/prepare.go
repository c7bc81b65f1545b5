package acl

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Prepare returns the user and the rules with which ACL SETUSER goes on in a cluster that has this state.
//
// If the default user goes by the cluster's requirepass, a rule for a password refers to that one too. And CONFIG SET
// requirepass has already done the last step of a rotation, so it is no error to remove a password that this user has
// retired. If commands may be repeated, the same holds for all users.
func Prepare(u *User, rules []string, state *keptsettings.State, repeats bool) (*User, []string) {
	if state == nil || !slices.ContainsFunc(rules, IsPasswordRule) {
		return u, rules
	}
	if password, _ := state.Kept(keptsettings.Password); password.Text != "" {
		u = u.Resolved(password.Text)
	}
	if u.Name != DefaultName && !repeats {
		return u, rules
	}
	return u, slices.DeleteFunc(slices.Clone(rules), func(rule string) bool {
		if !IsPasswordRule(rule) {
			return false
		}
		rule = Hashed(rule)
		addsIt := func(other string) bool { return Hashed(other) == "#"+rule[1:] }
		return rule[0] == '!' && state.Access.HasRetiredOf(u.Name, rule[1:]) && !slices.ContainsFunc(rules, addsIt)
	})
}

// WithoutEqualSelectors returns the user with each selector in parentheses once.
func (u *User) WithoutEqualSelectors() *User {
	next := *u
	next.Selectors = u.Selectors[:1:1]
	for _, s := range u.Selectors[1:] {
		isEqual := func(other Selector) bool { return slices.Equal(s.rules(), other.rules()) }
		if !slices.ContainsFunc(next.Selectors[1:], isEqual) {
			next.Selectors = append(next.Selectors, s)
		}
	}
	return &next
}
