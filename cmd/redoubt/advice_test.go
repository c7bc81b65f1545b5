package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWaitsGiveTheirReason(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n1, n2 := bed.add("n1", false), bed.add("n2", false)
		n1.start("--bootstrap-expect", "2", "--join", n1.resp+" "+n2.resp)
		var out testenv.Output
		ctx := terminal.WithWaits(t.Context(), &terminal.Waits{Out: &out})
		_, err := clusteradmin.Check{Patience: 20 * time.Second}.Run(ctx, n1.admin())
		reason := "no answer from " + n2.resp
		if err == nil || !strings.Contains(err.Error(), reason) || strings.Count(out.String(), reason) != 1 {
			t.Errorf("the check has said %q, and ended with %v", &out, err)
		}

		n2.start("--bootstrap-expect", "2", "--join", n1.resp+" "+n2.resp)
		n1.mustRun("cluster", "check", "--voters", "2", "--patience", "20s")
		roll := clusteradmin.Restart{UI: terminal.Discard(), Patience: 15 * time.Second, AllowPause: true}
		if roll.Run(ctx, n1.admin()) == nil {
			t.Error("the roll has ended without a restart")
		}
		testenv.Contains(t, out.String(), "Waiting: n2 was not restarted")
	})
}

func TestAdviceOfClusterCommands(t *testing.T) {
	outer := t
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n1 := formCluster(bed, 3)[0]
		for _, mode := range []string{"--dry-run", "--rewrite"} {
			_, stderr, _ := n1.run("cluster", "config", "set", mode, "timeout", "9", "raft-profile", "wan")
			testenv.Contains(t, stderr, "raft-profile needs a restart", "redoubt cluster roll")
		}
		if out := n1.mustRun("cluster", "demote", "n3"); strings.Contains(out, "one voter") {
			t.Errorf("two voters are left: %s", out)
		}
		testenv.Contains(t, n1.mustRun("cluster", "demote", "n2"), "warning: only one voter is left, n1")

		outer.Setenv(urlEnv, "redis://"+n1.resp)
		_, stderr, _ := bed.run(t, "cluster", "join")
		testenv.Contains(t, stderr, `"to" not set`)
		testenv.Contains(t, bed.add("n4", false).start().mustRun("cluster", "join"), "n4 has joined")
	})
}

// nodeWithFile starts a single node with an empty file, and returns a function that replaces the file's text.
func nodeWithFile(t *testing.T) (n *node, edit func(text string)) {
	file := filepath.Join(t.TempDir(), "redoubt.conf")
	edit = func(text string) { testenv.Must(t, os.WriteFile(file, []byte(text), 0o600)) }
	edit("")
	n = newNode(t, "n1").start(t, "--config", file, "--bootstrap")
	n.awaitReply("OK", "SET", "k", "v")
	return n, edit
}

func TestRollAsksForTheFile(t *testing.T) {
	t.Parallel()
	n, edit := nodeWithFile(t)
	users := filepath.Join(t.TempDir(), "users.acl")
	testenv.Must(t, os.WriteFile(users, []byte("user a on +newer\nuser b on hunter2\n"), 0o600))
	roll := []string{"cluster", "roll", "--allow-pause", "--restart-command", "exit 7", "--addr", n.resp}
	for text, want := range map[string]string{
		"maxmemory 2 gb":      "redoubt.conf:1: 'maxmemory' takes one value",
		"user app on hunter2": "redoubt.conf:1: the user",
		"aclfile " + users:    "users.acl:2: the user",
		"tls-port 1\ntls-auth-clients no\ntls-cert-file /no/cert\ntls-key-file /no/key": "/no/",
	} {
		edit(text)
		if stderr := runFails(t, roll, "nothing was restarted", want); strings.Contains(stderr, "hunter2") {
			t.Errorf("a secret is quoted: %s", stderr)
		}
	}
	// The status of the restart command shows that the roll has gone on.
	runFails(t, append(roll, "--ignore-config-errors"), "warning: n1: ", "exit status 7")
	edit("newer-tls-setting yes\nuser a on +newer")
	n.expect("OK", "CONFIG", "SET", "maxclients", "777")
	runFails(t, roll, "nothing was restarted", "maxclients back from 777", "--lose-unsaved-settings")
	runFails(t, append(roll, "--lose-unsaved-settings"),
		":1: the name is unknown", ":2: a command or category", "maxclients back from 777", "exit status 7")
	n.expect("OK", "ACL", "SETUSER", "default", "-config")
	runFails(t, roll, "its configuration was not checked", "exit status 7")
}
