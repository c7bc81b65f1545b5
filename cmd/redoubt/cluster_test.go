package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// runCluster runs a cluster command that must succeed, and returns what it prints.
func runCluster(t *testing.T, args ...string) string {
	t.Helper()
	out, errs, code := run(t, append([]string{"cluster"}, args...)...)
	if code != 0 || errs != "" {
		t.Fatalf("%q: exit status %d, %s%s", args, code, out, errs)
	}
	return out
}

// runClusterFails runs a cluster command that must fail with a one-line error.
func runClusterFails(t *testing.T, why string, args ...string) {
	t.Helper()
	out, errs, code := run(t, append([]string{"cluster"}, args...)...)
	if code != 1 || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, why) {
		t.Errorf("%q: exit status %d, %q, %q", args, code, out, errs)
	}
}

//test:core
func TestClusterCommands(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	at := func(i int, words ...string) []string { return append(words, "--addr", nodes[i].resp) }

	testenv.Contains(t, runCluster(t, at(1, "status")...), "leader n1", "majority 2 of 3 voters", nodes[2].resp, nodes[2].raft)
	var st cluster.ClusterStatus
	if err := json.Unmarshal([]byte(runCluster(t, at(1, "status", "--output", "json")...)), &st); err != nil || st.NodeID != "n2" || len(st.Members) != 3 {
		t.Errorf("%+v, %v", st, err)
	}
	for _, step := range []struct {
		want string
		args []string
	}{
		{"n3 leads\n", at(1, "transfer-leader", "--to", "n3")},
		{"n3 leads\n", at(1, "transfer-leader", "--to", "n3")}, // n3 already leads.
		{"n3 is drained", at(2, "drain")},
		{"n3 may lead again", at(2, "undrain")},
		{"n2 is a non-voter", at(0, "demote", "n2")},
		{`"result": "n2 is a voter"`, at(0, "promote", "n2", "--output", "json")},
		{"2 voters would remain", at(0, "remove", "n2", "--dry-run")},
		{`"can_lose": 0`, at(0, "remove", "n2", "--dry-run", "--output", "json")},
		{"n2 is no longer in the cluster", at(0, "remove", "n2")},
	} {
		testenv.Contains(t, runCluster(t, step.args...), step.want)
	}
	now := nodes[0].awaitCluster("n2 is gone", func(st *cluster.ClusterStatus) bool { return len(st.Members) == 2 })
	if m, ok := now.Member("n3"); !ok || m.Drained {
		t.Errorf("%+v", now)
	}

	runClusterFails(t, "no such node", at(0, "remove", "n2")...)
	runClusterFails(t, "no such node", at(0, "transfer-leader", "--to", "n2")...)
	runCluster(t, at(0, "remove", "n3")...)
	runClusterFails(t, "last voter", at(0, "remove", "n1")...)
	runClusterFails(t, "last voter", at(0, "remove", "n1", "--dry-run")...)
	runClusterFails(t, "in a cluster already", at(0, "join", "--to", nodes[2].resp)...)
	runClusterFails(t, "connection refused", "status", "--addr", testport.Addr(t))
}

//test:core
func TestClusterJoinAndSnapshot(t *testing.T) {
	t.Parallel()
	first := newNode(t, "n1").start(t, "--bootstrap")
	second := newNode(t, "n2").start(t)
	if out := runCluster(t, "status", "--addr", second.resp); out != "node n2 is not in a cluster yet\n" {
		t.Error(out)
	}
	first.awaitCluster("n1 leads", anyStatus)
	testenv.Contains(t, runCluster(t, "join", "--addr", second.resp, "--to", first.resp), "n2 has joined")
	second.awaitCluster("n2 votes", func(st *cluster.ClusterStatus) bool { return voters(st) == 2 })
	testenv.Contains(t, runCluster(t, "join", "--addr", second.resp, "--to", first.resp), "n2 is a member of the cluster already")
	runClusterFails(t, "not in a cluster", "remove", "n9", "--addr", newNode(t, "n3").start(t).resp)

	testenv.Contains(t, runCluster(t, "snapshot", "--addr", second.resp), second.resp)
	st, err := os.ReadDir(filepath.Join(second.dir, "snapshots"))
	if err != nil || len(st) == 0 {
		t.Errorf("no snapshot: %v, %v", st, err)
	}
}

// A leader disconnects its clients when it steps down, so it has to reply first. The test sends the raw command,
// because the CLI would hide a lost reply by checking the status.
func TestLeaderAnswersTheOperationThatDeposesIt(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	byID := map[string]*node{"n1": nodes[0], "n2": nodes[1], "n3": nodes[2]}
	last := nodes[0]
	for _, op := range []string{cluster.OpTransfer, cluster.OpDrain, cluster.OpUndrain, cluster.OpDemote, cluster.OpPromote, cluster.OpRemove} {
		st := last.awaitCluster("all are up and the leader is no drained node", func(st *cluster.ClusterStatus) bool {
			return op == cluster.OpPromote || op == cluster.OpUndrain || voters(st) == 3
		})
		lead := byID[st.LeaderID]
		target := lead
		if op == cluster.OpUndrain || op == cluster.OpPromote {
			target = last // This is the node that the previous step drained or demoted.
		}
		words := []string{"REDOUBT", "ADMIN", op}
		if op != cluster.OpTransfer {
			words = append(words, target.id)
		}
		if v, err := lead.admin().Do(context.Background(), lead.resp, words...); err != nil || v.Str != "OK" {
			t.Fatalf("%s of %s at %s: %+v, %v", op, target.id, lead.id, v, err)
		}
		last = target
	}
}

// When --addr points to the wrong kind of server, the error says what it is and which flag helps.
func TestWrongServerIsDiagnosed(t *testing.T) {
	t.Parallel()
	redis := resptest.Fake(t, func([]string) string {
		return "-ERR unknown command 'REDOUBT', with args beginning with: 'STATUS' \r\n"
	})
	runClusterFails(t, "this is a Redis server, not Redoubt", "status", "--addr", redis)
	runClusterFails(t, "this is a Redis server, not Redoubt", "drain", "n1", "--addr", redis)

	plain := newNode(t, "n1").start(t, "--bootstrap")
	plain.awaitCluster("n1 leads", anyStatus)
	testenv.Contains(t, runCluster(t, "status", "--addr", testport.Addr(t)+","+plain.resp), "leader n1")
}

func TestTyposGetSuggestions(t *testing.T) {
	for _, c := range []struct{ typed, want string }{
		{"servr", "did you mean server?"}, {"cluster sttaus --addr 127.0.0.1", "did you mean status?"}, {"cluster sttaus --to x", "did you mean status?"},
		{"server --requirepas x", "did you mean --requirepass?"}, {"server --no-such-thing x", "see --help"}, {"dev -x", "see redoubt dev --help"},
	} {
		cmd := root()
		cmd.SetArgs(strings.Fields(c.typed))
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", c.typed, err)
		}
	}
}

// Every help text must fit the width and list every visible flag and subcommand.
func TestHelpFits(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		var b bytes.Buffer
		cmd.SetOut(&b)
		testenv.Must(t, cmd.Help())
		for line := range strings.Lines(b.String()) {
			if line = strings.TrimSpace(line); len(line) > helpColumns && strings.Contains(line, " ") && (strings.HasPrefix(line, "--") || !strings.Contains(line, "  ")) {
				t.Errorf("%s: %s", cmd.CommandPath(), line)
			}
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && f.Name != "help" && f.Name != "data-dir" && !strings.Contains(b.String(), "--"+f.Name+" ") {
				t.Errorf("%s: --%s is not there", cmd.CommandPath(), f.Name)
			}
		})
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() && !strings.Contains(b.String(), "\n  "+c.Name()+" ") {
				t.Errorf("%s is under no heading", c.CommandPath())
			}
			walk(c)
		}
	}
	walk(root())
}

func TestPasswordErrors(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	n.stop()
	n.start(t, "--requirepass", "secret")
	a := n.admin()
	a.Options.Password = "secret"
	if _, err := a.LeaderAddr(t.Context()); err != nil {
		t.Fatal(err)
	}
	runClusterFails(t, clusterclient.PasswordEnv, "status", "--addr", n.resp)
	runClusterFails(t, "WRONGPASS", "status", "--addr", n.resp, "--password", "wrong")
	testenv.Contains(t, runCluster(t, "status", "--addr", n.resp, "--password", "secret"), "leader n1")
}
