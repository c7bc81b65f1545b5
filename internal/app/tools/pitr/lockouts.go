package pitr

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// reviewPasswords returns the user to write in place of u, and a warning about its passwords or "".
//
// A default user that went by requirepass has no password in the archive, and goes by the cluster's requirepass again.
// If the cluster has none, that would let everybody in. So the user then keeps the passwords that it has now.
func (d *definer) reviewPasswords(u *acl.User) (_ *acl.User, warning string) {
	present, after := d.presentPasswords(u.Name), u
	if u.NodePass {
		hash, known := d.requirePass()
		if !known {
			return u, ""
		}
		if hash == "" && len(present) > 0 {
			closed := *u
			closed.NodePass, closed.Passwords = false, present
			return &closed, `the user "default" keeps its present passwords, because it went by requirepass at that moment, ` +
				"and this cluster has none"
		}
		after = u.Resolved(hash)
	}
	lost := slices.DeleteFunc(present, func(hash string) bool { return slices.Contains(after.Passwords, hash) })
	if len(lost) > 0 && !after.NoPass {
		return u, lockout(u.Name, lost)
	}
	return u, ""
}

// presentPasswords returns the hashes of the passwords that the shard accepts for a user.
func (d *definer) presentPasswords(user string) []string {
	present, _ := d.do("ACL", "GETUSER", user) // A restore does not require this permission.
	for pair := range slices.Chunk(present.Elems, 2) {
		if len(pair) == 2 && pair[0].Str == "passwords" {
			return pair[1].Strings()
		}
	}
	return nil
}

// requirePass returns the hash of the password that the shard keeps in its log, or "" if it keeps that there is none.
func (d *definer) requirePass() (hash string, known bool) {
	reply, _ := d.do("CONFIG", "GET", keptsettings.ViewName) // A restore does not require this permission either.
	var view keptsettings.View
	_ = json.Unmarshal([]byte(reply.Fields()[keptsettings.ViewName]), &view)
	value, known := view.State.Kept(keptsettings.Password)
	return value.Text, known
}

// lockout tells that a user has lost passwords. It shows only the hashes of the proxies, whose passwords are random and
// give no rights. Another password might be guessed from its hash.
func lockout(user string, hashes []string) string {
	if user != backup.ProxyUser {
		return fmt.Sprintf("the user %q has the passwords of that moment again, and a client with a later one is refused", user)
	}
	text := "the user proxy has the password of that moment again, which locks out the proxies that have a later one. " +
		"To let them in too, run: redoubt cluster acl setuser " + backup.ProxyUser
	for _, hash := range hashes {
		text += " '#" + hash + "'"
	}
	return text
}
