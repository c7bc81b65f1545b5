package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// keeper is a node with a configuration file.
type keeper struct {
	*bedNode
	file, join string
}

// formKeepers forms a cluster of three from files with the given lines.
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
		testenv.WriteFile(k.t, k.file, "stabilization-ms 50\n"+lines+"\n")
	}
	k.start(append(flags, "--config", k.file, k.join)...)
	k.await(k.id+" has reported its configuration", func() bool {
		view, err := k.admin().SettingsView(k.t.Context(), k.resp)
		if err != nil || view.Behind {
			return false
		}
		st := k.awaitCluster("there is a leader", anyStatus)
		member, _ := st.Member(k.id)
		if view.State == nil {
			return true
		}
		report, ok := view.State.Reports[member.Instance]
		return ok && report.Given.Only(keptsettings.Names...).Same(view.Next)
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
		n2.expect("OK", "CONFIG", "SET", "maxmemory", "9mb", "acllog-max-len", "77")
		expectLimit(nodes, 9)
		n1.expect("acllog-max-len 128", "CONFIG", "GET", "acllog-max-len")
		n2.expect("acllog-max-len 77", "CONFIG", "GET", "acllog-max-len")
		testenv.Contains(t, n2.ask("CONFIG", "SET", "maxmemory", "1mb", "acllog-max-len", "soon"), "ERR CONFIG SET failed")
		testenv.Contains(t, n2.ask("CONFIG", "SET", "maxmemory", "1mb", "maxmemory-evict-keys", "db1", "maxmemory-policy",
			"allkeys-lru", "acllog-max-len", "5"), "needs maxmemory-policy noeviction")
		n2.expect("acllog-max-len 77", "CONFIG", "GET", "acllog-max-len")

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
		shown := n1.expectRun("config", 0, `maxmemory 10mb: from CONFIG SET by the user "default" at`, "the configuration has 9mb on n1, 9mb on n2")
		if strings.Contains(shown, "lfu-decay-time") || strings.Contains(shown, "requirepass") {
			t.Errorf("defaults are listed: %s", shown)
		}
		n1.expectRun("config get lfu*", 0, "lfu-decay-time 1: from the configuration of n1, which created the cluster")

		n1.restartWith("maxmemory 11mb")
		expectLimit(nodes, 10)
		status, _, _ := n2.run("cluster", "status")
		testenv.Contains(t, strings.Join(strings.Fields(status), " "), "the edit `maxmemory 11mb` of n1 is waiting: 1 of the 3 voters",
			"`redoubt cluster config set maxmemory 10mb --addr "+n2.resp+"` would cancel it")
		n1.mustRun("cluster", "config", "set", "acllog-max-len", "9", "--rewrite")
		written, err = os.ReadFile(n1.file)
		testenv.Must(t, err)
		testenv.Contains(t, string(written), "maxmemory 11mb", "acllog-max-len 9")
		n2.restartWith("", "--maxmemory", "11mb")
		n3.awaitReply("maxmemory "+strconv.Itoa(11<<20), "CONFIG", "GET", "maxmemory")
		lead := leaderAmong(nodes)
		lead.await("the audit trail has the edit", func() bool { return lead.HasLogged("maxmemory 11mb nodes=n1,n2") })

		for _, n := range nodes[:2] {
			n.restartWith("maxmemory 7mb", "--maxmemory", "11mb")
			n.restartWith("") // without the flag
		}
		n3.awaitReply("maxmemory "+strconv.Itoa(7<<20), "CONFIG", "GET", "maxmemory") // The flags had set the value.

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
		if reply := n3.ask("CONFIG", "SET", "maxmemory", "1mb", "acllog-max-len", "5"); !strings.HasPrefix(reply, "CLUSTERDOWN") {
			t.Errorf("without a majority: %s", reply)
		}
		n3.expect("acllog-max-len 128", "CONFIG", "GET", "acllog-max-len")
		n3.expect("OK", "CONFIG", "SET", "acllog-max-len", "5")
		n3.expect("OK", "CONFIG", "REWRITE")
		written, err := os.ReadFile(n3.file)
		testenv.Must(t, err)
		testenv.Contains(t, string(written), "maxmemory 8mb", "acllog-max-len 5")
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

func TestConfigSetOfKeptSettings(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3, "--maxmemory", "16mb")
		expect := nodes[2].expectRun
		nodes[0].expect("OK", "SET", "large", strings.Repeat("x", 6<<20))
		expect("config set maxmemory 5mb", 1, "writes would get OOM", "nothing was changed")
		expect("config set maxmemory 32mb timeout soon", 1, "nothing was changed")
		expect("config set maxmemory 32mb requirepass secret --dry-run", 0, "nothing was changed")
		expect("config set maxmemory 32mb requirepass "+strings.Repeat("x", 513)+" --force", 1, "nothing was changed")
		expect("config set maxclients 777 min-replicas-to-write 5 requirepass secret --patience 1s", 1,
			"the cluster has its former values again", "n1 has its former values again")
		expect("config set maxmemory-policy volatile-lru maxmemory 5mb", 1, "OOM", "the cluster has its former values again")
		expect("config get maxmemory* min-replicas-to-write", 0,
			"policy: noeviction on n1, n2, n3", "maxmemory: 16777216 on n1, n2, n3", "write: 0 on n1, n2, n3")
		expect("config set archive-retention 36h", 0, "the cluster has the new values", "keeps them in its log")
		expect("config set maxclients 777 timeout 900", 0, "until they restart")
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
