package pitr

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

// proxyUser is the user of the proxies in a cluster of "redoubt init". Each folder of init has its own password for it.
const proxyUser = "proxy"

// lostPasswords returns the hashes of the passwords that the shard accepts for a user, and u does not.
func (d *definer) lostPasswords(u *acl.User) (hashes []string) {
	if u.NoPass || u.NodePass {
		return nil
	}
	present, _ := d.do("ACL", "GETUSER", u.Name) // A restore does not require this permission.
	for pair := range slices.Chunk(present.Elems, 2) {
		if len(pair) == 2 && pair[0].Str == "passwords" {
			hashes = pair[1].Strings()
		}
	}
	return slices.DeleteFunc(hashes, func(hash string) bool { return slices.Contains(u.Passwords, hash) })
}

// lockout tells that a user has lost passwords. It shows only the hashes of the proxies, whose passwords are random and
// give no rights. Another password might be guessed from its hash.
func lockout(user string, hashes []string) string {
	if user != proxyUser {
		return fmt.Sprintf("the user %q has the passwords of that moment again, and a client with a later one is refused", user)
	}
	text := "the user proxy has the password of that moment again, which locks out the proxies that have a later one. " +
		"To let them in too, run: redoubt cluster acl setuser " + proxyUser
	for _, hash := range hashes {
		text += " '#" + hash + "'"
	}
	return text
}
