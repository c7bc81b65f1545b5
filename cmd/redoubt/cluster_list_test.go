package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A deployment keeps one list of all its nodes, while shards come and go.
func TestOneListServesWhileAShardComesAndGoes(t *testing.T) {
	t.Parallel()
	first := newNode(t, "n1").start(t, "--bootstrap")
	second := newNode(t, "n1").start(t, "--bootstrap")
	first.awaitReply("OK", "SET", "k", "v")
	second.awaitReply("0", "DEL", "k")
	both, reversed := " --addr "+first.resp+","+second.resp, " --addr "+second.resp+","+first.resp

	runClusterFails(t, "span two clusters", strings.Fields("acl setuser app"+both)...)
	_, warning, _ := run(t, strings.Fields("usage"+both)...)
	testenv.Contains(t, warning, "span two clusters")
	runCluster(t, strings.Fields("add-shard --yes "+second.resp+both)...)
	runCluster(t, strings.Fields("acl setuser app"+reversed)...)
	runCluster(t, strings.Fields("remove-shard --yes "+second.resp+both)...)
	runCluster(t, strings.Fields("unshard --yes"+reversed)...)
	runCluster(t, strings.Fields("acl setuser later"+reversed)...)
	testenv.Contains(t, first.ask("ACL", "USERS"), "later")
}

func TestRemovedNodeSendsItsUsersOn(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	member, removed := nodes[0], nodes[1]
	runCluster(t, "remove", removed.id, "--addr", member.resp)
	removed.await("it knows of its removal", func() bool { return strings.Contains(removed.ask("INFO", "raft"), "raft_state:removed") })

	runCluster(t, "check", "--patience", "1m", "--addr", removed.resp+","+member.resp)
	if master := removed.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"); strings.Contains(master, localHost) {
		t.Errorf("as a Sentinel it names %s", master)
	}
}
