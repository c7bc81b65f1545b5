package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDrainAndRemoveWarnOfTooFewVoters(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3)
		if out := nodes[0].mustRun("cluster", "drain", "n2"); strings.Contains(out, "warning") {
			t.Errorf("all voters are up: %s", out)
		}
		nodes[2].Kill()
		testenv.Contains(t, nodes[0].mustRun("cluster", "drain", "n2"), "warning: to stop n2 now would stop all writes", "n3")
		testenv.Contains(t, nodes[0].mustRun("cluster", "remove", "n3"), "warning: the cluster now tolerates no failure")
	})
}

func TestOneJoinBringsBackAnEmptiedMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3)
		nodes[0].expect("OK", "SET", "k", "v")
		nodes[2].Kill()
		emptied := nodes[2].start("--data-dir", bed.newDir())
		stdout, stderr, status := emptied.run("cluster", "join", "--to", nodes[0].resp)
		if status != 0 || !strings.Contains(stdout, "n3 has joined") {
			t.Fatalf("exit status %d, %s%s", status, stdout, stderr)
		}
		emptied.awaitReply("v", "GET", "k")
	})
}
