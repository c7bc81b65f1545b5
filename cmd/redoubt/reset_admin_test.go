package main

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Access to the data directory is enough to get into a cluster that has no usable administrator.
func TestResetAdmin(t *testing.T) {
	t.Parallel()
	conf := testenv.WriteFile(t, filepath.Join(t.TempDir(), "redoubt.conf"), "user default off\nuser app on >x ~* +@all -@dangerous\n")
	n := newNode(t, "n1").start(t, "--bootstrap", "--config", conf)
	n.awaitOutput("serving as the leader")
	out, errs, code := run(t, "reset-admin", n.dir)
	made := regexp.MustCompile(`^user (\S+)\npassword (\S+)\n$`).FindStringSubmatch(out)
	if code != 0 || made == nil {
		t.Fatalf("exit status %d, %s%s", code, out, errs)
	}
	a := n.admin()
	a.Options.User, a.Options.Password = made[1], made[2]
	if v, err := a.Do(t.Context(), n.resp, "ACL", "WHOAMI"); err != nil || v.Str != "admin" {
		t.Errorf("%+v, %v", v, err)
	}
	if v, err := a.Do(t.Context(), n.resp, "ACL", "SETUSER", "default", "on"); err != nil || v.Str != "OK" {
		t.Errorf("%+v, %v", v, err)
	}
	if left, _ := filepath.Glob(filepath.Join(n.dir, "*reset-admin*")); len(left) > 0 {
		t.Errorf("%s is left", left)
	}
	runFails(t, []string{"reset-admin", t.TempDir()}, "not a node's data directory")
	runFails(t, []string{"reset-admin", n.dir, "--name", "a b"}, "must not contain spaces")
}
