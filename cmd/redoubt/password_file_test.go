package main

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func usePasswordFile(t *testing.T, path string) {
	t.Setenv(clusterclient.PasswordEnv, "")
	t.Setenv(redisPasswordEnv, "")
	t.Setenv(passwordFileEnv, path)
}

func TestWrongPasswordFileCausesOneFailedLogin(t *testing.T) {
	n := newNode(t, "n1").start(t, "--bootstrap")
	n.awaitReply("OK", "SET", "k", "v")
	file := filepath.Join(t.TempDir(), "backup.rdb")
	if _, stderr, code := run(t, "backup", "-o", file, "--addr", n.resp); code != 0 {
		t.Fatal(stderr)
	}
	n.expect("OK", "CONFIG", "SET", "requirepass", "s3cret")
	admin := clusterclient.Admin{Options: clusterclient.Options{Password: "s3cret"}}
	failedLogins := func() int {
		info, err := admin.Do(t.Context(), n.resp, "INFO", "stats")
		testenv.Must(t, err)
		count, err := strconv.Atoi(respclient.ParseInfo(info.Str)["acl_access_denied_auth"])
		testenv.Must(t, err)
		return count
	}
	usePasswordFile(t, testenv.WriteFile(t, filepath.Join(t.TempDir(), "password"), "\ufeff wrong \r\n"))
	for _, line := range []string{
		"cluster status --addr NODE", "backup -o FILE --addr NODE", "export -o FILE --addr NODE", "usage --addr NODE",
		"restore --yes FILE --addr NODE", "import FILE --addr NODE", "diff FILE redis://NODE",
	} {
		before := failedLogins()
		_, stderr, _ := run(t, strings.Fields(strings.NewReplacer("FILE", file, "NODE", n.resp).Replace(line))...)
		if count := failedLogins() - before; count != 1 || !strings.Contains(stderr, "WRONGPASS") {
			t.Errorf("%s: %d failed logins: %s", line, count, stderr)
		}
	}
}

// The pods of the chart have these variables, and a Secret that was made from a file often ends with a line break.
func TestToolLogsInWithTheFileOfConfigDir(t *testing.T) {
	dir := t.TempDir()
	usePasswordFile(t, testenv.WriteFile(t, filepath.Join(dir, "requirepass"), "s3cret\n"))
	t.Setenv(clusterclient.PasswordEnv+clusterclient.KeepNewlineSuffix, "yes")
	n := newNode(t, "n1").start(t, "--bootstrap", "--config-dir", dir)
	n.awaitReply("OK", "AUTH", "s3cret\n")
	runCluster(t, "check", "--patience", "1m", "--addr", n.resp)
}
