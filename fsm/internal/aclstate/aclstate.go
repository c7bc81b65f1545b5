// Package aclstate holds the replicated ACL users. Permissions are checked when a client's command arrives. The state
// machine only checks commands called by scripts, and SORT, which reads keys that its arguments do not name (ADR 26).
package aclstate

import (
	"encoding/binary"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Field is the AUX field of a snapshot that has the users.
const Field = "redoubt-users"

// Users is guarded by the machine's lock.
type Users struct {
	// All is immutable. A change replaces it.
	All *acl.Users
	// permissions caches the compiled permissions of restricted users. Unrestricted users have no entry.
	permissions map[string]*acl.Permissions
}

// New returns the users of a new cluster.
func New() Users { return Users{All: acl.NewUsers(), permissions: map[string]*acl.Permissions{}} }

// userCommands are the commands that the state machine checks: its own and those that only scripts can call.
var userCommands = sync.OnceValue(func() *acl.Commands {
	return acl.NewCommands(engine.Table, script.ConnectionTable)
})

var noPermissions = sync.OnceValue(func() *acl.Permissions {
	return userCommands().Compile(acl.New("", acl.Defaults{}))
})

// Update installs a new user list and recompiles the permissions of the user that changed.
func (u *Users) Update(all *acl.Users, changed string) {
	u.All = all
	delete(u.permissions, changed)
	if one := all.Get(changed); one != nil {
		if r := userCommands().Compile(one); !r.Unrestricted() {
			u.permissions[changed] = r
		}
	}
}

// PermissionsOf returns the rights of a call's user; nil stands for all rights. A deleted user has none.
func (u *Users) PermissionsOf(name string) *acl.Permissions {
	switch user, less := u.All.Resolve(name); {
	case user == nil:
		return noPermissions()
	case less:
		return userCommands().Compile(user)
	}
	return u.permissions[name]
}

// Write writes the users into a snapshot, unless they were never changed.
func Write(w *rdb.Writer, users *acl.Users) {
	if users.Untouched() {
		return
	}
	a := snapfile.NewField(w, Field)
	for _, u := range users.All() {
		a.Buf = appendUser(a.Buf, u, users.Changed)
		a.FlushIfFull()
	}
	a.Flush()
}

// appendUser encodes one user for the redoubt-users field.
func appendUser(dst []byte, u *acl.User, changed uint64) []byte {
	rules := u.Rules()
	dst = binary.AppendUvarint(store.AppendString(dst, u.Name), u.CreatedIndex)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, changed), uint64(len(rules)))
	for _, rule := range rules {
		dst = store.AppendString(dst, rule)
	}
	return dst
}

// Load reads a field of a snapshot.
func (u *Users) Load(payload []byte) error {
	d := store.Decoder{Rest: payload}
	for len(d.Rest) > 0 {
		user := acl.New(string(d.Bytes()), acl.Defaults{})
		user.CreatedIndex = d.Uvarint()
		changed := d.Uvarint()
		var rules []string
		for range d.Count() {
			rules = append(rules, string(d.Bytes()))
		}
		user, err := user.With(rules, acl.Defaults{})
		if err != nil || d.Bad {
			return snapfile.Corrupt("users malformed")
		}
		all, err := u.All.With(user)
		if err != nil {
			return snapfile.Corrupt("users: %v", err)
		}
		all.Changed = changed
		u.Update(all, user.Name)
	}
	return nil
}
