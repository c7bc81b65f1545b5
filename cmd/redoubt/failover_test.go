package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// These tests assert something at a certain moment of a transfer, which only virtual time can hold still. TestRoles in
// integration/clients moves the leadership of real processes.

// A stuck FAILOVER does not block writes, and can be aborted.
func TestFailoverAbort(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, testFailoverAbort)
}

func testFailoverAbort(t *testing.T, bed testbed) {
	nodes := formCluster(bed, 3, "--raft-profile", "wan")
	leader, target := nodes[0], nodes[1]
	expectState := func(want string) {
		t.Helper()
		if got := infoField(leader, "master_failover_state"); got != want {
			t.Errorf("master_failover_state is %q, want %q", got, want)
		}
	}
	target.Freeze(20 * time.Second)
	leader.expect("OK", "SET", "a", "1") // The target lacks it.
	leader.expect("OK", strings.Fields("FAILOVER TO "+target.hostPort())...)
	expectState("waiting-for-sync")
	leader.expect("OK", "SET", "a", "2")
	checkRefusals(t, []refusal{
		{leader, "REPLICAOF NO ONE", "ERR REPLICAOF not allowed while failing over."},
		{leader, "cluster transfer-leader n1", "FAILOVER ABORT"},
	})

	leader.expect("OK", "ACL", "SETUSER", "mover", "on", ">secret", "+redoubt|admin", "+redoubt|status")
	out, errs, status := leader.run("cluster", "transfer-leader", "n1", "--user", "mover", "--password", "secret")
	if status == 0 || !strings.Contains(out+errs, "FAILOVER ABORT") {
		t.Errorf("a user who may not run INFO: exit status %d: %s%s", status, out, errs)
	}

	leader.expect("OK", "FAILOVER", "ABORT")
	expectState("no-failover")
	leader.mustRun("cluster", "transfer-leader", "n1")
	for _, n := range nodes[1:] {
		n.await(n.id+" follows n1", func() bool { return n.follows(leader) })
	}
}

// follows reports whether both INFO and ROLE say that the node is the leader's replica, and is up to date.
func (n *bedNode) follows(leader *bedNode) bool {
	own := respclient.ParseInfo(n.ask("INFO", "replication"))
	master := respclient.ParseInfo(leader.ask("INFO", "replication"))
	return master["role"] == "master" && own["role"] == "slave" && own["master_link_status"] == "up" &&
		net.JoinHostPort(own["master_host"], own["master_port"]) == leader.resp &&
		own["master_replid"] == master["master_replid"] && own["slave_repl_offset"] == master["master_repl_offset"] &&
		n.ask("ROLE") == "slave "+leader.hostPort()+" connected "+own["slave_repl_offset"]
}

// A former leader closes its clients for a moment, which is no fault of the cluster.
func TestCheckAtAFormerLeader(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, bed testbed) {
		nodes := formCluster(bed, 3)
		nodes[1].expect("OK", "REPLICAOF", "NO", "ONE")
		nodes[0].mustRun("cluster", "check")
	})
}

// A replica counts as online for a moment after its death.
func TestFailoverToAReplicaThatHasJustDied(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3)
		nodes[1].Kill()
		checkRefusals(t, []refusal{{nodes[0], "FAILOVER TO " + nodes[1].hostPort(), "is not online"}})
	})
}
