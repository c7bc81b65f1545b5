package acl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Cluster-wide limits on users.
const (
	UsersMax     = 10_000
	UserBytesMax = 1 << 20 // total size of one user's rules
)

// The errors for exceeding those limits.
var (
	ErrTooManyUsers = errors.New("there are 10000 users; ACL DELUSER makes room")
	ErrUserTooLarge = errors.New("the rules of one user may take 1 MiB")
)

// Users is an immutable list of users, sorted by name. It always contains the default user.
type Users struct {
	list []*User
	// Changed is the log index of the last change. While it is 0, each node uses the users from its own configuration.
	Changed uint64
}

// NewUsers returns a list with only the default user.
func NewUsers() *Users { return &Users{list: []*User{Default()}} }

// All returns the users sorted by name. The caller must not modify the slice.
func (u *Users) All() []*User { return u.list }

// Get returns the named user, or nil.
func (u *Users) Get(name string) *User {
	if at, ok := u.find(name); ok {
		return u.list[at]
	}
	return nil
}

func (u *Users) find(name string) (at int, ok bool) {
	return slices.BinarySearchFunc(u.list, name, func(x *User, name string) int { return strings.Compare(x.Name, name) })
}

// With returns a copy of u in which user is added or replaced.
func (u *Users) With(user *User) (*Users, error) {
	size := 0
	for _, r := range user.Rules() {
		size += len(r) + 1
	}
	at, exists := u.find(user.Name)
	switch {
	case size > UserBytesMax:
		return nil, ErrUserTooLarge
	case !exists && len(u.list) >= UsersMax:
		return nil, ErrTooManyUsers
	}
	list := slices.Clone(u.list)
	if exists {
		list[at] = user
	} else {
		list = slices.Insert(list, at, user)
	}
	return &Users{list: list, Changed: u.Changed}, nil
}

// Without returns a copy of u without the named user, and whether one was removed. The default user is never removed.
func (u *Users) Without(name string) (rest *Users, was bool) {
	at, exists := u.find(name)
	if !exists || name == DefaultName {
		return u, false
	}
	return &Users{list: slices.Delete(slices.Clone(u.list), at, at+1), Changed: u.Changed}, true
}

// WithoutAll is Without for many users, in one pass. It returns the names of those that were removed.
func (u *Users) WithoutAll(names map[string]bool) (rest *Users, removed []string) {
	rest = &Users{Changed: u.Changed}
	for _, user := range u.list {
		if names[user.Name] && user.Name != DefaultName {
			removed = append(removed, user.Name)
		} else {
			rest.list = append(rest.list, user)
		}
	}
	return rest, removed
}

// Untouched reports whether the log has never changed the users.
func (u *Users) Untouched() bool { return u.Changed == 0 }

// Rules returns the rules of each user by name. Passwords are hashes, as in the log. u may be nil.
func (u *Users) Rules() map[string][]string {
	all := map[string][]string{}
	if u != nil {
		for _, user := range u.list {
			all[user.Name] = user.Rules()
		}
	}
	return all
}

// FromRules is the inverse of Users.Rules.
func FromRules(all map[string][]string) (*Users, error) {
	users := &Users{}
	if _, declared := all[DefaultName]; !declared {
		users.list = append(users.list, Default())
	}
	for name, rules := range all {
		user, err := New(name, Defaults{}).With(rules, Defaults{})
		if err != nil {
			return nil, fmt.Errorf("user %+q: %w", name, err)
		}
		users.list = append(users.list, user)
	}
	slices.SortStableFunc(users.list, func(a, b *User) int { return strings.Compare(a.Name, b.Name) })
	return users, nil
}

// Digest returns a hash of the users' rules, or "" if u is nil.
func (u *Users) Digest() string {
	if u == nil {
		return ""
	}
	var lines []string
	for _, user := range u.list {
		lines = append(lines, user.Name+" "+strings.Join(user.Rules(), " "))
	}
	return Hash(strings.Join(lines, "\n"))
}

// WithDefault returns a copy of u with another default user. Unlike With it checks no limit.
func (u *Users) WithDefault(user *User) *Users {
	at, _ := u.find(DefaultName)
	list := slices.Clone(u.list)
	list[at] = user
	return &Users{list: list, Changed: u.Changed}
}
