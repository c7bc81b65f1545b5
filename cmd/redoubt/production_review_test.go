package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestProductionJudgesFilesAndPasswords(t *testing.T) {
	t.Parallel()
	n, edit := nodeWithFile(t)
	n.expect("OK", "ACL", "SETUSER", "app", "on", ">a")
	n.expect("OK", "ACL", "SETUSER", "strong", "on", ">7f3a9c01d2e84b65")
	n.expect("OK", "CONFIG", "SET", "requirepass", "correct-horse")
	check := func() string {
		out, _, _ := run(t, "cluster", "check", "--production", "--addr", n.resp, "--password", "correct-horse")
		if strings.Contains(out, "correct-horse") || strings.Contains(out, "user strong") {
			t.Errorf("it says too much:\n%s", out)
		}
		return strings.Join(strings.Fields(out), " ")
	}
	out := check()
	testenv.Contains(t, out, "warning password n1: requirepass is easy", "user app is easy")
	if strings.Contains(out, "would change requirepass") {
		t.Errorf("the cluster keeps the password through a restart: %s", out)
	}
	edit("requirepass correct-horse x")
	testenv.Contains(t, check(), "FAILED settings n1: it would not start again")
}
