package auth

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func usersIn(t *testing.T, content string) (*acl.Users, error) {
	return ReadUsers(testenv.WriteFile(t, filepath.Join(t.TempDir(), "users.acl"), content), acl.Defaults{})
}

// The expected passwords are those of release 1.2.0. Any other would shut a user out after an upgrade.
func TestPasswordOfAFileNeverChanges(t *testing.T) {
	wide := "\xff\xfe" + strings.Join(strings.Split("user default on >p", ""), "\x00") + "\x00\xe9\x00"
	for file, want := range map[string]string{
		"user default on >pw\r":               "pw",
		"user default on >\xe9\xff\n":         "\xe9\xff",
		"\ufeffuser default on >\xe9\xff\r\n": "\xe9\xff",
		wide + "\r\x00\n\x00":                 "pé",
		wide + "\n":                           "pé",
	} {
		users, err := usersIn(t, file)
		testenv.Must(t, err)
		if !slices.Equal(users.Get(acl.DefaultName).Passwords, []string{acl.Hash(want)}) {
			t.Errorf("%q does not give the password %q", file, want)
		}
	}
}

func TestCarriageReturnsAloneAreRefused(t *testing.T) {
	_, err := usersIn(t, "# ours\ruser default on >pw\r")
	testenv.Contains(t, fmt.Sprint(err), "carriage return")
}
