package keptsettings

import (
	"maps"
	"slices"
	"strings"
)

// Access is what the log knows of passwords, apart from the present ones (ADR 26).
type Access struct {
	// Index is the log index of the last change of Password or of the retired passwords.
	Index uint64 `json:"index,omitempty"`
	// Retired has the hashes of the passwords that the default user has lost, oldest first. No file brings those back.
	Retired []string `json:"retired,omitempty"`
	// RetiredOthers is the same for the other users, as "NAME HASH". The lists are apart so that users who come and go
	// cannot push out a password of the default user.
	RetiredOthers []string `json:"retired_others,omitempty"`
	// Sets counts CONFIG SET of the password. A shard that follows thus sees one that repeats the value, which cancels
	// the edits there too.
	Sets uint64 `json:"sets,omitempty"`
	// Follows is the cluster id of the shard whose users and password this one copies, or "".
	Follows string `json:"follows,omitempty"`
}

// RetiredMax limits each list of retired passwords.
const RetiredMax = 1024

// defaultUser is acl.DefaultName.
const defaultUser = "default"

// Follows returns Access.Follows. s may be nil.
func (s *State) Follows() string {
	if s == nil {
		return ""
	}
	return s.Access.Follows
}

// HasRetired reports whether the default user has lost a password.
func (a Access) HasRetired(hash string) bool { return slices.Contains(a.Retired, hash) }

// HasRetiredOf is HasRetired for any user.
func (a Access) HasRetiredOf(user, hash string) bool {
	if user == defaultUser {
		return a.HasRetired(hash)
	}
	return slices.Contains(a.RetiredOthers, user+" "+hash)
}

// NotePasswords returns the state after the hashes of a user's passwords have changed. s stays as it is.
func (s *State) NotePasswords(user string, before, after []string, index uint64) *State {
	next := *s
	list, prefix := &next.Access.RetiredOthers, user+" "
	if user == defaultUser {
		list, prefix = &next.Access.Retired, ""
	}
	retired := slices.Clone(*list)
	for _, hash := range before {
		retired = withRetired(retired, prefix+hash)
	}
	retired = slices.DeleteFunc(retired, func(item string) bool {
		hash, isUsers := strings.CutPrefix(item, prefix)
		return isUsers && slices.Contains(after, hash)
	})
	if retired = newest(retired); slices.Equal(retired, *list) {
		return s
	}
	*list, next.Access.Index = retired, index
	return &next
}

func withRetired(list []string, item string) []string {
	if item == "" || slices.Contains(list, item) {
		return list
	}
	return append(slices.Clip(list), item)
}

func newest(list []string) []string { return list[max(0, len(list)-RetiredMax):] }

// retireOwnPasswords retires the passwords that some nodes have used while the cluster had none of its own.
func (s *State) retireOwnPasswords(concerns func(Report) bool) {
	for _, instance := range slices.Sorted(maps.Keys(s.Reports)) {
		if r := s.Reports[instance]; concerns(r) {
			s.Access.Retired = newest(withRetired(s.Access.Retired, r.Own[Password].Text))
		}
	}
}

// passwordBesideACL returns the Password of a cluster whose default user ignores it. The value matters only if that
// user returns to requirepass, which must not open the cluster.
func passwordBesideACL(reports []Report, at Context) Value {
	var candidates []string
	for _, r := range reports {
		candidates = append(candidates, r.Own[Password].Text)
	}
	if i := slices.IndexFunc(candidates, func(hash string) bool { return slices.Contains(at.Passwords, hash) }); i >= 0 {
		return Value{Text: candidates[i]}
	}
	if len(at.Passwords) > 0 {
		return Value{Text: at.Passwords[0]}
	}
	return Value{Text: slices.Max(candidates)}
}

func (s *State) copyAccess(c Change, at Context) {
	if hash, copies := c.Values[Password]; copies && (!s.Values.has(Password, hash) || s.Access.Sets != c.Access.Sets) {
		s.Access.Sets = c.Access.Sets
		s.retireOwnPasswords(func(r Report) bool { return !r.Replica && r.Own[Password].Text != hash.Text })
		s.keep(Password, hash, Origin{Op: OpCopy, By: c.By}, at)
		s.overruleFiles(Password, func(instance string) bool { return !s.Reports[instance].Replica })
	}
	for _, hash := range c.Access.Retired {
		s.Access.Retired = newest(withRetired(s.Access.Retired, hash))
	}
	for _, item := range c.Access.RetiredOthers {
		s.Access.RetiredOthers = newest(withRetired(s.Access.RetiredOthers, item))
	}
	s.Access.Index, s.Access.Follows = at.Index, c.Access.Follows
}
