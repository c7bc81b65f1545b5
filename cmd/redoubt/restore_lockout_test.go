package main

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestRestoreOfUsersSaysHowToLetTheProxiesIn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		url := "file://" + bed.newDir()
		n := bed.add("n", false).start("--bootstrap", "--archive-url", url)
		n.awaitReply("OK", "ACL", "SETUSER", "proxy", "on", ">former")
		n.expect("OK", "ACL", "SETUSER", "shop", "on", ">former")
		n.expect("OK", "SET", "k", "v")
		time.Sleep(5 * time.Second)

		n.expect("OK", "ACL", "SETUSER", "proxy", "resetpass", ">later")
		n.expect("OK", "ACL", "SETUSER", "shop", "resetpass", ">later")
		_, warnings, _ := n.run("restore", "--archive", url, "--to-time", "2s ago", "--users", "--yes")
		testenv.Contains(t, n.ask("AUTH", "proxy", "later"), "WRONGPASS")
		testenv.Contains(t, warnings, `the user "shop" has`, "run: redoubt ")

		_, advice, _ := strings.Cut(warnings, "run: redoubt ")
		advice, _, _ = strings.Cut(advice, "\n")
		if _, stderr, status := bed.run(t, strings.Fields(strings.ReplaceAll(advice, "'", ""))...); status != 0 {
			t.Fatalf("%s: %s", advice, stderr)
		}
		n.expect("OK", "AUTH", "proxy", "later")
		n.expect("OK", "AUTH", "proxy", "former")
	})
}
