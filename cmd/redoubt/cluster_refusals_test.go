package main

import (
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// refusal is a command of Redis or of "redoubt cluster", and a part of its error.
type refusal struct {
	at            *bedNode
	command, want string
}

func checkRefusals(t *testing.T, refusals []refusal) {
	t.Helper()
	for _, r := range refusals {
		words := strings.Fields(r.command)
		if words[0] == "cluster" {
			out, errs, status := r.at.run(words...)
			if status != 1 || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, r.want) {
				t.Errorf("%s at %s: exit status %d, %q, %q, want %q", r.command, r.at.id, status, out, errs, r.want)
			}
		} else if got := r.at.ask(words...); !strings.Contains(got, r.want) {
			t.Errorf("%s at %s: got %q, want %q", r.command, r.at.id, got, r.want)
		}
	}
}

func TestJoinRefusalsAndRepeats(t *testing.T) {
	t.Parallel()
	bed := newProcessBed(t)
	nodes := formCluster(bed, 2, "--raft-profile", "wan")
	member, fresh, empty := nodes[1], bed.add("n3", false).start(), bed.add("n4", false).start()
	twin := bed.add("n1", false).start()
	other := bed.add("n2", false).start("--bootstrap")
	locked := bed.add("n5", false).start("--bootstrap", "--requirepass", "secret")
	other.awaitReply("OK", "SET", "k", "v")
	nobody := testport.Addr(t)
	checkRefusals(t, []refusal{
		{fresh, "cluster join --to " + nobody, "connection refused"},
		{fresh, "cluster join --to " + fresh.resp, "the joining node itself"},
		{fresh, "cluster join --to " + empty.resp, "(n4) is not in a cluster"},
		{fresh, "cluster join --to " + locked.resp, "it asks for a password"},
		{fresh, "cluster join --to ,", "--to is empty"},
		{fresh, "cluster join --to http://" + member.resp, "--to takes the client address"},
		{twin, "cluster join --to " + member.resp, "the node-id n1 is taken"},
		{other, "cluster join --to " + member.resp, "as its only node"},
		{member, "cluster join --to " + other.resp, "which is not that of " + other.resp},
		{member, "cluster join --to redis://:secret@" + locked.resp, "which is not that of " + locked.resp},
		{member, "cluster join --to " + locked.resp, "could not be checked"},
		{member, "cluster join --to " + empty.resp, "is in none"},
		{member, "cluster join --to " + member.resp, "the joining node itself"},
		{fresh, "REPLICAOF " + empty.hostPort(), "node n4 is not in a cluster"},
		{fresh, "CONFIG SET handover-timeout-ms 100", "OK"},
		{fresh, "REPLICAOF NO ONE", "node n3 is not in a cluster"},
		{other, "cluster transfer-leader", "node n2 is the only member"},
	})

	list := strings.Join([]string{nobody, fresh.resp, empty.resp, member.resp}, ",")
	testenv.Contains(t, fresh.mustRun("cluster", "join", "--to", list), "n3 has joined")
	fresh.awaitCluster("n3 votes", func(st *cluster.ClusterStatus) bool { return voters(st) == 3 })
	_, port, _ := net.SplitHostPort(member.resp)
	for _, to := range []string{list, port, "localhost:" + port, "redis://" + member.resp} {
		testenv.Contains(t, fresh.mustRun("cluster", "join", "--to", to), "n3 is a member of the cluster already")
	}

	member.mustRun("cluster", "remove", "n3")
	fresh.await("n3 knows of its removal", func() bool { return strings.Contains(fresh.ask("INFO", "raft"), "raft_state:removed") })
	checkRefusals(t, []refusal{
		{fresh, "cluster join --to " + member.resp, "was removed from its cluster"},
		{fresh, "REPLICAOF " + member.hostPort(), "was removed from its cluster"},
		{fresh, "REPLICAOF NO ONE", "node n3 was removed from its cluster"},
	})
}

func TestFreshNodeLeavesItsOwnClusterToJoin(t *testing.T) {
	t.Parallel()
	bed := newProcessBed(t)
	member, fresh := formCluster(bed, 1)[0], bed.add("n2", false).start("--bootstrap")
	member.awaitReply("OK", "SET", "k", "v")
	fresh.awaitCluster("n2 leads alone", anyStatus)
	_, port, _ := net.SplitHostPort(fresh.resp)
	checkRefusals(t, []refusal{
		{fresh, "cluster join --to " + testport.Addr(t), "connection refused"},
		{fresh, "cluster join --to localhost:" + port, "no other cluster"},
		{member, "cluster join --to " + fresh.resp, "has had a write"},
	})
	fresh.expectRun("join --to "+member.resp, 0, "n2 has joined")
	fresh.awaitReply("v", "GET", "k")
}

func TestTransferRefusals(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, testTransferRefusals)
}

func testTransferRefusals(t *testing.T, bed testbed) {
	nodes := formCluster(bed, 2, "--raft-profile", "wan")
	leader, follower := nodes[0], nodes[1]
	witness := bed.add("w", false).start("--join", leader.resp, "--raft-profile", "wan", "--witness")
	for _, n := range []*bedNode{witness, follower, leader} {
		n.awaitCluster("the witness votes", func(st *cluster.ClusterStatus) bool { return voters(st) == 3 })
		n.expect("OK", "CONFIG", "SET", "handover-timeout-ms", "4000")
	}
	refusedFor := func(target *bedNode, why, whyNoFailover string) {
		t.Helper()
		checkRefusals(t, []refusal{
			{follower, "cluster transfer-leader " + target.id, why},
			{leader, "REPLICAOF " + target.hostPort(), why},
			{leader, "FAILOVER TO " + target.hostPort(), whyNoFailover},
			{follower, "REPLICAOF " + target.hostPort(), why},
		})
		// A follower that names itself retries up to its timeout, so the leader may still work on the last attempt.
		leader.await("no transfer is in progress", func() bool {
			return strings.Contains(leader.ask("INFO", "replication"), "master_failover_state:no-failover")
		})
	}
	witness.mustRun("cluster", "check", "--patience", "1m")
	refusedFor(witness, "node w is a witness", "target replica is a witness")

	leader.mustRun("cluster", "drain", "n2")
	refusedFor(follower, "node n2 is drained", "target replica is drained")
	checkRefusals(t, []refusal{
		{leader, "cluster transfer-leader n9", "no such node in the cluster: n9"},
		{leader, "cluster transfer-leader", "node n2 is drained"},
		{leader, "FAILOVER", "Node n2 is drained"},
	})
	leader.mustRun("cluster", "undrain", "n2")

	leader.mustRun("cluster", "demote", "n2")
	refusedFor(follower, "node n2 is a non-voter", "target replica has no vote")
}

func TestRefusalsForWantOfAMajority(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, testRefusalsForWantOfAMajority)
}

func testRefusalsForWantOfAMajority(t *testing.T, bed testbed) {
	nodes := formCluster(bed, 2, "--raft-profile", "wan")
	master, replica := nodes[0], nodes[1]
	fresh := bed.add("n3", false).start()
	const readOnly = "READONLY You can't write against a read only replica."
	const cause = "no majority: node n1 reaches 1 of 2 voters, and a leader needs 2"
	if got := replica.ask("SET", "k", "v"); !strings.HasSuffix(got, readOnly) {
		t.Errorf("at a healthy follower: %q", got)
	}

	replica.Kill()
	master.await("n1 misses its majority", func() bool { return strings.Contains(master.ask("SET", "k", "v"), cause) })
	checkRefusals(t, []refusal{
		{master, "SET k v", readOnly + " There is " + cause + "."},
		{master, "FAILOVER", "ERR FAILOVER is not valid when server is a replica. There is " + cause + "."},
		{master, "CONFIG SET handover-timeout-ms 100 follower-read-consistency linearizable replica-serve-stale-data yes", "OK"},
		{master, "REPLICAOF NO ONE", "no leader at the moment; " + cause},
		{master, "REPLICAOF " + replica.hostPort(), "no leader at the moment; " + cause},
		{master, "REPLICAOF " + fresh.hostPort(), "no leader at the moment; " + cause},
		{fresh, "REPLICAOF " + master.hostPort(), "no leader at the moment; " + cause},
		{master, "GET k", "CLUSTERDOWN the read was not served: the cluster has no leader at the moment; " + cause},
		{master, "CONFIG SET replica-serve-stale-data no follower-writes forward write-timeout-ms 200", "OK"},
		{master, "GET k", "is set to 'no'. There is " + cause + "."},
		{master, "SET k v", "nothing was done; " + cause},
		{master, "CONFIG SET replica-serve-stale-data yes", "OK"},
		{master, "SCRIPT FLUSH", "nothing was done; " + cause},
		{master, "CONFIG SET follower-writes redirect", "OK"},
		{master, "SET k v", "CLUSTERDOWN the cluster has no leader at the moment; nothing was done; " + cause},
		{master, "cluster drain", "the cluster has no leader; " + cause},
	})

	master.Kill()
	master.start()
	master.await("n1 says why it does not end loading", func() bool {
		return strings.HasSuffix(master.ask("GET", "k"), "LOADING Redis is loading the dataset in memory; "+cause)
	})
	replica.start()
	master.await("n1 has a leader again", func() bool { return master.ask("REPLICAOF", "NO", "ONE") == "OK" })
	master.awaitReply("OK", "SET", "k", "v")
}
