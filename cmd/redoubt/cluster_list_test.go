package main

import (
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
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
	runClusterFails(t, spansTwo, strings.Fields("check"+both)...)
	runFails(t, strings.Fields("backup -o - --require-leader"+both), spansTwo)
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
	member.ask("SET", "k", "v")
	removed.await("it has the key", func() bool { return strings.Contains(removed.ask("EXISTS", "k"), "1") })
	runCluster(t, "remove", removed.id, "--addr", member.resp)
	removed.await("it knows of its removal", func() bool { return strings.Contains(removed.ask("INFO", "raft"), "raft_state:removed") })

	runCluster(t, "check", "--patience", "1m", "--addr", removed.resp+","+member.resp)
	runClusterFails(t, "was removed from its cluster; give the address of a member", "check", "--addr", removed.resp)
	status, _, _ := run(t, "cluster", "status", "--addr", removed.resp)
	testenv.Contains(t, status, "node n2 was removed from cluster", member.resp)
	if strings.Contains(status, "joining") || strings.Contains(status, "leader none") {
		t.Errorf("the status of the removed node is %s", status)
	}
	testenv.Contains(t, status, "empty its data directory; give it a join that names a member, and no bootstrap or bootstrap-expect")
	refusal := removed.ask("SET", "k", "w")
	if !strings.HasPrefix(refusal, command.ErrReadOnly) || !strings.Contains(refusal, "removed") {
		t.Errorf("a write to the removed node gets %q", refusal)
	}
	file := filepath.Join(t.TempDir(), "backup.rdb")
	if _, stderr, _ := run(t, "backup", "--lose-recent-writes", "-o", file, "--addr", removed.resp); !strings.Contains(stderr, "was removed") {
		t.Errorf("a backup of the removed node says %q", stderr)
	}
	runFails(t, []string{"restore", file, "--keys", "k", "--as", "old:*", "--yes", "--addr", removed.resp}, "was removed")
	runFails(t, []string{"export", "-o", "-", "--addr", removed.resp}, "was removed", "redoubt backup")
	if master := removed.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"); strings.Contains(master, localHost) {
		t.Errorf("as a Sentinel it names %s", master)
	}
}

// The nodes of TestFirstAddress have no password. One that the URL lacks is needed for the choice of a node too.
func TestListInURLWithPasswordBesideIt(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	member, removed := nodes[0], nodes[1]
	foreign := newNode(t, "n1").start(t, "--bootstrap")
	foreign.awaitReply("OK", "SET", "foreign", "v")
	member.awaitReply("OK", "MSET", "a", "1", "b", "2")
	for _, n := range []*node{member, foreign} {
		n.expect("OK", "CONFIG", "SET", "requirepass", "s3cret")
	}
	runCluster(t, "remove", removed.id, "--addr", member.resp, "--password", "s3cret")
	removed.await("it knows of its removal", func() bool {
		_, errs, _ := run(t, "cluster", "check", "--addr", removed.resp, "--password", "s3cret")
		return strings.Contains(errs, "was removed from its cluster;")
	})
	usage := func(first *node, more ...string) []string {
		return append([]string{"usage", "redis://" + first.resp + "," + member.resp, "--password", "s3cret"}, more...)
	}
	out, errs, _ := run(t, usage(removed, "--require-leader")...)
	testenv.Contains(t, out+errs, "in 2 keys")
	_, errs, _ = run(t, usage(foreign)...)
	testenv.Contains(t, errs, spansTwo)
	runFails(t, usage(foreign, "--require-leader"), spansTwo)
}

func TestReadingWhileAnotherShardHasNoMajority(t *testing.T) {
	t.Parallel()
	for name, victim := range map[string]int{"frozen leader": 0, "frozen follower": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			healthy, pair := newNode(t, "h").start(t, "--bootstrap"), startCluster(t, 2)
			healthy.awaitReply("OK", "MSET", "a", "1", "b", "2") // They are in different halves of the slots.
			runCluster(t, "add-shard", pair[0].resp, "--yes", "--addr", healthy.resp)
			runCluster(t, "rebalance", "--yes", "--ignore-differences", "--addr", healthy.resp)
			file := t.TempDir() + "/backup"
			run(t, "backup", "-o", file, "--addr", healthy.resp)
			survivor := pair[1-victim]
			survivor.awaitReply("1", "DBSIZE")
			freeze(t, pair[victim])
			defer pair[victim].signal(syscall.SIGKILL)
			survivor.await("it has no leader", func() bool { return infoField(survivor, "raft_leader_id") == "" })

			var all sync.WaitGroup
			for line, want := range map[string][]string{
				"usage --allow-stale --addr " + healthy.resp:      {"in 2 keys", "may be outdated"},
				"diff --allow-stale " + file + " " + healthy.resp: {"2 equal, 0 different", "may be outdated"},
				"usage --addr " + healthy.resp:                    {"has no leader", "--allow-stale"},
				"diff " + file + " " + healthy.resp:               {"has no leader", "--allow-stale"},
				"backup -o - --addr " + healthy.resp:              {"--this-shard"},
			} {
				all.Go(func() {
					t.Run(strings.Fields(line)[0], func(t *testing.T) {
						out, errs, _ := run(t, strings.Fields(line)...)
						testenv.Contains(t, out+errs, want...)
					})
				})
			}
			all.Wait()
		})
	}
}
