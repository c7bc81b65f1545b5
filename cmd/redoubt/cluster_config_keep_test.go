package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// keeper is a node with a configuration file.
type keeper struct {
	*bedNode
	file, join string
}

// formKeepers forms a cluster of three that keeps its settings, from files with the given lines.
func formKeepers(t *testing.T, bed testbed, lines string) (nodes []*keeper) {
	for i := range 3 {
		k := &keeper{bedNode: bed.add("n"+strconv.Itoa(i+1), false), file: filepath.Join(t.TempDir(), "redoubt.conf")}
		k.join = "--bootstrap"
		if i > 0 {
			k.join = "--join=" + nodes[0].resp
		}
		k.startWith(lines)
		nodes = append(nodes, k)
	}
	nodes[0].awaitCluster("all nodes vote", hasVoters(3))
	return nodes
}

// startWith starts the node with those lines in its file, or with the file as it is if there are none.
func (k *keeper) startWith(lines string, flags ...string) {
	k.t.Helper()
	if lines != "" {
		testenv.WriteFile(k.t, k.file, "stabilization-ms 50\ninitial-keep-settings yes\n"+lines+"\n")
	}
	k.start(append(flags, "--config", k.file, k.join)...)
	k.await(k.id+" has reported its configuration", func() bool {
		view, err := k.admin().SettingsView(k.t.Context(), k.resp)
		if err != nil || view.Behind {
			return false
		}
		st := k.awaitCluster("there is a leader", anyStatus)
		member, _ := st.Member(k.id)
		if view.State == nil || len(st.Members) == 1 && k.join == "--bootstrap" { // A lone founder defers its report.
			return true
		}
		report, ok := view.State.Reports[member.Instance]
		given, isGiven := report.Given["maxmemory"]
		return ok && (given.Same(view.Next["maxmemory"]) || !isGiven && view.Next["maxmemory"].Number == 0)
	})
}

func (k *keeper) restartWith(lines string, flags ...string) {
	k.t.Helper()
	k.Kill()
	k.startWith(lines, flags...)
}

func expectLimit(nodes []*keeper, megabytes int) {
	for _, n := range nodes {
		n.t.Helper()
		n.expect("maxmemory "+strconv.Itoa(megabytes<<20), "CONFIG", "GET", "maxmemory")
	}
}

func leaderAmong(nodes []*keeper) *keeper {
	id := nodes[0].awaitCluster("there is a leader", anyStatus).LeaderID
	return nodes[id[1]-'1']
}

func TestKeptSettingsOutlastRestartsAndFollowEdits(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formKeepers(t, bed, "maxmemory 8mb")
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		n2.expect("OK", "CONFIG", "SET", "maxmemory", "9mb", "timeout", "77")
		expectLimit(nodes, 9)
		n1.expect("timeout 0", "CONFIG", "GET", "timeout")
		n2.expect("timeout 77", "CONFIG", "GET", "timeout")
		testenv.Contains(t, n2.ask("CONFIG", "SET", "maxmemory", "1mb", "timeout", "soon"), "ERR CONFIG SET failed")
		testenv.Contains(t, n2.ask("CONFIG", "SET", "maxmemory", "1mb", "maxmemory-evict-keys", "db1", "maxmemory-policy",
			"allkeys-lru", "timeout", "5"), "needs maxmemory-policy noeviction")
		n2.expect("timeout 77", "CONFIG", "GET", "timeout")

		for _, n := range nodes {
			n.expect("OK", "CONFIG", "REWRITE")
		}
		written, err := os.ReadFile(n3.file)
		testenv.Must(t, err)
		testenv.Contains(t, string(written), "maxmemory 9mb")
		n3.expect("OK", "CONFIG", "SET", "maxmemory", "10mb")
		n1.expect("OK", "SAVE")
		for _, n := range nodes {
			n.restartWith("")
		}
		expectLimit(nodes, 10)
		testenv.Contains(t, n1.mustRun("cluster", "config"),
			`maxmemory 10mb: from CONFIG SET by the user "default" at`, "the configuration has 9mb on n1, 9mb on n2",
			"lfu-decay-time 1: from the configuration of n1, which created the cluster")

		n1.restartWith("maxmemory 11mb")
		expectLimit(nodes, 10)
		status, _, _ := n2.run("cluster", "status")
		testenv.Contains(t, strings.Join(strings.Fields(status), " "), "the edit `maxmemory 11mb` of n1 is waiting: 1 of the 3 voters",
			"`redoubt cluster config set maxmemory 10mb --addr "+n2.resp+"` would cancel it")
		n1.mustRun("cluster", "config", "set", "timeout", "9", "--rewrite")
		written, err = os.ReadFile(n1.file)
		testenv.Must(t, err)
		testenv.Contains(t, string(written), "maxmemory 11mb", "timeout 9")
		n2.restartWith("", "--maxmemory", "11mb")
		n3.awaitReply("maxmemory "+strconv.Itoa(11<<20), "CONFIG", "GET", "maxmemory")
		lead := leaderAmong(nodes)
		lead.await("the audit trail has the edit", func() bool { return lead.HasLogged("maxmemory 11mb nodes=n1,n2") })

		for _, n := range nodes[:2] {
			n.restartWith("maxmemory 7mb", "--maxmemory", "11mb")
			n.restartWith("") // without the flag
		}
		expectLimit(nodes, 11)

		n1.restartWith("maxmemory 12mb")
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "13mb")
		n2.restartWith("maxmemory 12mb")
		n3.restartWith("maxmemory 12mb")
		for _, n := range nodes {
			n.restartWith("# no line")
		}
		expectLimit(nodes, 13)
		n1.mustRun("cluster", "check", "--strict", "--patience", "1m")
	})
}

// A node that starts without a majority has not applied the log. It must not take a change for its own.
func TestKeptSettingsWithoutAMajority(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formKeepers(t, bed, "maxmemory 8mb")
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "9mb")
		expectLimit(nodes, 9)
		n1.Kill()
		n2.Kill()
		if reply := n3.ask("CONFIG", "SET", "maxmemory", "1mb", "timeout", "5"); !strings.HasPrefix(reply, "CLUSTERDOWN") {
			t.Errorf("without a majority: %s", reply)
		}
		n3.expect("timeout 0", "CONFIG", "GET", "timeout")
		n3.expect("OK", "CONFIG", "SET", "timeout", "5")
		n3.expect("OK", "CONFIG", "REWRITE")
		written, err := os.ReadFile(n3.file)
		testenv.Must(t, err)
		testenv.Contains(t, string(written), "maxmemory 8mb", "timeout 5")
		n3.Kill()
		n3.start("--config", n3.file)
		if reply := n3.ask("CONFIG", "SET", "maxmemory", "1mb"); reply == "OK" {
			t.Error("a node that has just started has changed its own value")
		}
		n1.startWith("")
		expectLimit([]*keeper{n1, n3}, 9)
	})
}

// The leader evicts by the rule in the log, whatever its own file says, and a change is the way out of a full memory.
func TestKeptRuleDecidesWhatIsEvicted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formKeepers(t, bed, "maxmemory 2mb\nmaxmemory-evict-keys cache:*")
		n1, n2 := nodes[0], nodes[1]
		n2.restartWith("maxmemory 1mb\nmaxmemory-evict-keys job:*")
		n1.mustRun("cluster", "transfer-leader", "n2")
		fill := func(prefix string, count int) (refused int) {
			for i := range count {
				if n2.ask("SET", prefix+strconv.Itoa(i), strings.Repeat("x", 50_000)) != "OK" {
					refused++
				}
			}
			return refused
		}
		countOf := func(prefix string) int { return len(strings.Fields(n2.ask("KEYS", prefix+"*"))) }
		if refused := fill("job:", 10) + fill("cache:", 60); refused > 0 || countOf("job:") != 10 || countOf("cache:") == 60 {
			t.Fatalf("%d refused, %d jobs and %d cached", refused, countOf("job:"), countOf("cache:"))
		}
		n2.expect("OK", "CONFIG", "SET", "maxmemory-evict-keys", "other:*", "maxmemory", "1")
		cached := countOf("cache:")
		if fill("cache:more:", 1) != 1 || countOf("cache:") != cached {
			t.Fatal("the former rule or limit is still in effect")
		}
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "0")
		if fill("cache:more:", 1) != 0 {
			t.Error("the former limit is still in effect")
		}
	})
}

func TestConfigKeepCommand(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3, "--maxmemory", "4mb")
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		expect := func(line string, wantStatus int, want ...string) {
			t.Helper()
			stdout, stderr, status := n3.run(strings.Fields("cluster " + line)...)
			if status != wantStatus {
				t.Fatalf("%s: exit status %d: %s%s", line, status, stdout, stderr)
			}
			testenv.Contains(t, strings.Join(strings.Fields(stdout+stderr), " "), want...)
		}
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "16mb")
		n2.expect("maxmemory 4194304", "CONFIG", "GET", "maxmemory")
		expect("status", 0, "run `redoubt cluster config set maxmemory 4mb --addr "+n3.resp+"`")
		n1.expect("OK", "SET", "large", strings.Repeat("x", 6<<20))
		expect("status", 0, "run `redoubt cluster config set maxmemory 16mb --addr")
		expect("transfer-leader n2", 0, "n2 differs from n1", "maxmemory: 16777216 on n1; 4194304 on n2, n3")
		expect("config keep yes", 1, "nothing was changed", "n1 has `maxmemory 16mb`, but its leader has 4mb")
		expect("config keep maybe", 1, "yes or no")
		expect("config set maxmemory 16mb", 0, "until they restart")
		expect("config keep yes", 0, "the cluster keeps its settings")
		expect("config keep yes", 0, "nothing was changed")

		expect("config set maxmemory 5mb", 1, "writes would get OOM", "nothing was changed")
		expect("config set maxmemory 32mb timeout soon", 1, "nothing was changed")
		expect("config set maxmemory 32mb min-replicas-to-write 5 --patience 1s", 1, "n1 has its former values again")
		expect("config set maxmemory-policy volatile-lru maxmemory 5mb", 1, "OOM", "the cluster has its former values again")
		expect("config get maxmemory* min-replicas-to-write", 0, "policy: noeviction on n1, n2, n3", "maxmemory: 16777216 on n1, n2, n3", "write: 0 on n1, n2, n3")
		expect("config set archive-retention 36h", 0, "the cluster has the new values", "keeps them in its log")
		expect("config keep no", 1, "n1 would go back to 7d", "n1 would go back to 4mb")
		for _, n := range nodes {
			n.Kill()
			n.start("--maxmemory", "16mb", "--archive-retention", "1d12h")
			n.awaitCluster("all nodes vote", func(st *cluster.ClusterStatus) bool { return st.CanLose == 1 })
		}
		expect("config keep no", 0, "each node goes by its own settings")
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "17mb")
		n2.expect("maxmemory 16777216", "CONFIG", "GET", "maxmemory")
	})
}

// The standalone port's value takes precedence over the kept one, as it does over a node's own.
func TestKeptKeyspaceEvents(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formKeepers(t, bed, "notify-keyspace-events Kl")
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		subscriber, err := n3.dial()
		testenv.Must(t, err)
		defer subscriber.Close()
		replyText(subscriber.Do("PSUBSCRIBE", "__key*"))
		expectEvent := func(want string) {
			t.Helper()
			n1.expect("OK", "SET", "k", "v")
			n1.expect("1", "DEL", "k")
			n1.expect("1", "RPUSH", "k", "v")
			n1.expect("v", "LPOP", "k")
			n1.ask("PUBLISH", "__key", "end")
			var events []string
			for message := ""; message != "end"; {
				v, err := subscriber.Receive()
				testenv.Must(t, err)
				message = v.Strings()[3]
				events = append(events, message)
			}
			if got := strings.Join(events, " "); got != want+" end" {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		port, err := clusterclient.Dial(t.Context(), n2.standalone, bed.access())
		testenv.Must(t, err)
		defer port.Close()
		atPort := func(pairs ...string) {
			t.Helper()
			if reply := replyText(port.Do(append([]string{"CONFIG", "SET"}, pairs...)...)); reply != "OK" {
				t.Fatal(reply)
			}
		}
		expectEvent("rpush lpop")
		n2.expect("OK", "CONFIG", "SET", "notify-keyspace-events", "K$")
		expectEvent("set")
		atPort("notify-keyspace-events", "Kg", "maxmemory", "9mb")
		expectEvent("del del")
		expectLimit(nodes, 9)
		testenv.Contains(t, n1.mustRun("cluster", "config"), "notify-keyspace-events gK: set at the standalone port")
		atPort("notify-keyspace-events", "default")
		expectEvent("set")
		atPort("notify-keyspace-events", "Kg")
		n1.expect("OK", "CONFIG", "SET", "notify-keyspace-events", "Kl")
		expectEvent("rpush lpop")
	})
}

func TestAddShardCopiesKeptSettings(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		found := func(id string, flags ...string) *bedNode {
			n := bed.add(id, false).start(append(flags, "--bootstrap")...)
			n.awaitCluster("there is a leader", anyStatus)
			return n
		}
		add := func(to, n *bedNode) string { return to.mustRun("cluster", "add-shard", n.resp, "--yes") }
		first := found("a", "--initial-keep-settings=yes")
		keeps, own := found("b", "--initial-keep-settings=yes", "--maxmemory-policy=allkeys-lru"), found("c", "--maxmemory=1mb")
		first.expect("OK", "CONFIG", "SET", "maxmemory", "9mb", "maxmemory-evict-keys", "db1")
		testenv.Contains(t, add(first, keeps), "Setting to copy: maxmemory-policy noeviction, in place of allkeys-lru")
		testenv.Contains(t, add(first, own), "Setting to copy: maxmemory 9mb, in place of 1mb")
		first.mustRun("cluster", "config", "set", "lfu-decay-time", "7")
		own.Kill()
		own.start("--maxmemory=1mb").awaitCluster("there is a leader", anyStatus)
		for _, n := range []*bedNode{first, keeps, own} {
			n.expect("maxmemory 9437184 maxmemory-evict-keys db1 lfu-decay-time 7",
				"CONFIG", "GET", "maxmemory", "maxmemory-evict-keys", "lfu-decay-time")
		}

		plain, added := found("d"), found("e", "--initial-keep-settings=yes")
		testenv.Contains(t, add(plain, added), "Its nodes will go by their own settings")
		if out := plain.mustRun("cluster", "config"); strings.Contains(out, "kept") {
			t.Errorf("a shard keeps its settings, unlike the first: %s", out)
		}
	})
}
