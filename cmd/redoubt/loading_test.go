package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A restarted node cannot apply its log without a leader, and must not report keys as missing until it has.
func TestRestartedNodeLoads(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	nodes[0].awaitReply("OK", "SET", "k", "v")
	for i := range nodes {
		nodes[i].stop()
	}
	alone := nodes[1].start(t)
	const loading = "LOADING Redis is loading the dataset in memory"
	if got := alone.ask("GET", "k"); !strings.HasPrefix(got, loading) { // It may go on to name the missing majority.
		t.Fatalf("GET: %q", got)
	}
	testenv.Contains(t, alone.ask("INFO", "persistence"), "\nloading:1\r")
	nodes[0].start(t)
	got := ""
	alone.await("n2 has loaded", func() bool {
		got = alone.ask("GET", "k")
		return !strings.HasPrefix(got, loading) && !strings.HasPrefix(got, "CLUSTERDOWN") && !strings.HasPrefix(got, "MASTERDOWN") &&
			!strings.HasPrefix(got, "respclient: ")
	})
	if got != "v" {
		t.Errorf("GET: %q", got)
	}
}

// requirepass and masterauth may differ. A joining node authenticates to the client port with requirepass.
func TestJoinWithTwoPasswords(t *testing.T) {
	t.Parallel()
	passwords := []string{"--requirepass", "clients", "--masterauth", "nodes"}
	first := newNode(t, "n1").start(t, append(passwords, "--bootstrap")...)
	newNode(t, "n2").start(t, append(passwords, "--join", first.resp)...)
	admin := first.admin()
	admin.Options.Password = "clients"
	first.await("both vote", func() bool {
		st, err := admin.Status(t.Context(), first.resp)
		return err == nil && voters(st) == 2
	})
}
