package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/acl"
	levels "github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/nodesim"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These are the tests of "cluster config" in clusters whose nodes had values and passwords of their own.

// atLevel18 is a virtual testbed whose clusters stay at the level of release 1.2.0 until upgrade.
type atLevel18 struct{ testbed }

func (bed atLevel18) add(id string, linked bool) *bedNode {
	n := bed.testbed.add(id, linked)
	n.lifecycle.(*nodesim.Node).HoldLevel(levels.LevelKeptSettings)
	return n
}

// nodesSecret is masterauth. As in Redis's usual setup it is the master's password too.
const nodesSecret = "master-horse"

// formFromFiles forms a cluster whose nodes have the given lines. MASTER stands for the address of the first.
func formFromFiles(t *testing.T, bed testbed, prefix string, files ...string) (nodes []*keeper) {
	for i, lines := range files {
		k := &keeper{bedNode: bed.add(prefix+strconv.Itoa(i+1), false), file: filepath.Join(t.TempDir(), "redoubt.conf")}
		if password := regexp.MustCompile(`requirepass (\S+)`).FindStringSubmatch(lines); password != nil {
			k.password = password[1]
		}
		nodes = append(nodes, k)
		switch {
		case i == 0:
			k.join = "--bootstrap"
		case strings.Contains(lines, "MASTER"):
			k.join = "--masteruser=default"
		default:
			k.join = "--join=" + nodes[0].resp
		}
		k.startWith("masterauth " + nodesSecret + "\nmasteruser default\n" + strings.ReplaceAll(lines, "MASTER", nodes[0].hostPort()))
	}
	nodes[0].awaitCluster("all nodes vote", hasVoters(len(files)))
	return nodes
}

// upgrade restarts the nodes of atLevel18 with the present release, and waits until all have reported to the log.
func upgrade(nodes ...*keeper) {
	for _, n := range nodes {
		n.lifecycle.(*nodesim.Node).HoldLevel(0)
		n.Kill()
		n.start("--config", n.file, n.join)
	}
	for _, n := range nodes {
		n.await("the upgrade is final", func() bool {
			view, err := n.admin().SettingsView(n.t.Context(), n.resp)
			if err != nil || view.State == nil {
				return false
			}
			_, agreed := view.State.Kept("lfu-decay-time")
			return agreed
		})
	}
}

func makeLeader(nodes []*keeper, leader *keeper) {
	leader.t.Helper()
	st := leader.awaitCluster("all nodes are healthy", func(st *cluster.ClusterStatus) bool { return st.CanLose == len(nodes)/2 })
	if st.LeaderID != leader.id {
		nodes[st.LeaderID[len(st.LeaderID)-1]-'1'].expectRun("transfer-leader "+leader.id, 0)
	}
}

// advice waits for a finding in the status, and returns the commands of "redoubt cluster" that follow it there.
func (n *bedNode) advice(finding string) (lines []string) {
	n.t.Helper()
	var text string
	n.await("the status says: "+finding, func() (found bool) {
		stdout, _, _ := n.run("cluster", "status")
		_, text, found = strings.Cut(strings.Join(strings.Fields(stdout), " "), finding)
		return found
	})
	for _, command := range regexp.MustCompile("`redoubt cluster (config set [^`]*) --addr [^`]*`").FindAllStringSubmatch(text, -1) {
		lines = append(lines, command[1])
	}
	if lines == nil {
		n.t.Fatalf("no advice follows %q: %s", finding, text)
	}
	return lines
}

func (n *bedNode) expectStrictlyHealthy() {
	n.t.Helper()
	n.expectRun("check --strict --patience 1m", 0)
}

// expectLogins checks which of the passwords a node accepts. One that begins with a minus must be refused.
func (n *bedNode) expectLogins(passwords ...string) {
	n.t.Helper()
	for _, word := range passwords {
		password, refused := strings.CutPrefix(word, "-")
		n.await(n.id+" answers the login "+word, func() bool {
			reply := n.as(password).ask("ECHO", "in")
			return !refused && reply == "in" || refused && (strings.Contains(reply, "WRONGPASS") || strings.Contains(reply, "NOAUTH"))
		})
	}
}

func TestConfigSetAtLevel18(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const lines = "maxmemory 4mb\nrequirepass " + nodesSecret
		nodes := formFromFiles(t, atLevel18{bed}, "n", lines, lines, lines)
		n1, n3 := nodes[0], nodes[2]
		n1.expect("OK", "CONFIG", "SET", "maxmemory", "16mb")
		n3.expect("maxmemory 4194304", "CONFIG", "GET", "maxmemory")
		testenv.Contains(t, n3.advice("differs from")[0], "maxmemory 4mb")
		n1.expect("OK", "SET", "large", strings.Repeat("x", 6<<20))
		n3.expectRun("status", 0, "run `redoubt cluster config set maxmemory 16mb --addr")
		n3.expectRun("transfer-leader n2", 0, "n2 differs from n1", "maxmemory: 16777216 on n1; 4194304 on n2, n3")
		n3.expectRun(n3.advice("differs from")[0], 0, "until they restart")
		n3.expectRun("config set min-replicas-to-write 5 --patience 1s", 1, "n1 has its former values again")
		n3.expectRun("config set requirepass second --rewrite", 0, "also in their files")
		for _, n := range nodes {
			n.expectLogins("second", "-"+nodesSecret)
			testenv.Contains(t, testenv.ReadText(t, n.file), "second")
		}
		if shown := n1.as("second").expectRun("config", 0); strings.Contains(shown, "kept") {
			t.Errorf("nothing is kept yet: %s", shown)
		}
	})
}

func TestAdviceForSettingsThatDifferAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		// The leader refuses the operator's password, and the other replica has none.
		const both = "min-replicas-max-lag 7\n"
		nodes := formFromFiles(t, atLevel18{bed}, "n", both+"timeout 500\nrequirepass "+nodesSecret,
			both+"replicaof MASTER\nrequirepass own-horse\nmin-replicas-to-write 1", both+"replicaof MASTER")
		upgrade(nodes...)
		makeLeader(nodes, nodes[1])
		n1 := nodes[0]
		n1.expectRun("config", 1, "not compared: n2", "min-replicas-max-lag 7: the value on which all nodes agreed at",
			"chooses a value: min-replicas-to-write, requirepass, timeout")
		n1.expectRun(n1.advice("timeout, unlike n1")[0], 0, "n2 refuses the login", "the cluster keeps them in its log")
		n1.expect("timeout 500", "CONFIG", "GET", "timeout")

		nodes[1].expectRun("config set min-replicas-to-write 5 --patience 1s", 1, "now keeps the leader's min-replicas-to-write")
		n1.expect("min-replicas-to-write 1", "CONFIG", "GET", "min-replicas-to-write")
		n1.expectRun(strings.Replace(n1.advice("requirepass")[0], "PASSWORD", nodesSecret, 1), 0)
		n1.expectStrictlyHealthy()
	})
}

// The master has a password, one replica has its own, and the other has none.
func TestOnePasswordForNodesThatDiffer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leader, asked   int
		login, password string
	}{
		"the master leads":          {0, 0, nodesSecret, "new-horse"},
		"an open replica leads":     {2, 2, nodesSecret, "new-horse"},
		"a closed replica leads":    {1, 0, nodesSecret, "new-horse"},
		"a follower's own password": {0, 1, "own-horse", "new-horse"},
		"the leader's own password": {1, 1, "own-horse", "new-horse"},
		"the master's stays":        {1, 2, "", nodesSecret},
		"no password":               {1, 0, nodesSecret, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				nodes := formFromFiles(t, atLevel18{bed}, "n",
					"requirepass "+nodesSecret, "replicaof MASTER\nrequirepass own-horse", "replicaof MASTER")
				upgrade(nodes...)
				makeLeader(nodes, nodes[c.leader])
				nodes[2].expectRun("config set requirepass guessed --patience 1s", 1, "has no password")

				operator := nodes[c.asked].as(c.login)
				line := strings.Replace(operator.advice("requirepass")[0], "PASSWORD", "'"+c.password+"'", 1)
				operator.expectRun(line+" --rewrite --dry-run", 0, "nothing was changed")
				operator.expectRun(line+" --rewrite", 0, "n2 has replicaof, and keeps its own password")
				testenv.Contains(t, testenv.ReadText(t, nodes[1].file), "own-horse")
				expectPasswords := func() {
					nodes[1].expectLogins("own-horse", "-")
					for _, n := range []*keeper{nodes[0], nodes[2]} {
						n.password = c.password
						n.expect("requirepass "+c.password, "CONFIG", "GET", "requirepass")
						if c.password != "" {
							n.expectLogins("-", "-own-horse")
							nodes[1].expectLogins(c.password)
						}
						if c.password == "new-horse" {
							n.expectLogins("-" + nodesSecret)
							testenv.Contains(t, testenv.ReadText(t, n.file), c.password)
						}
					}
				}
				expectPasswords()
				for _, n := range nodes {
					n.restartWith("")
				}
				expectPasswords()
			})
		})
	}
}

func TestPasswordOfNodesThatAgree(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const line = "requirepass " + nodesSecret
		nodes := formFromFiles(t, bed, "n", line, "replicaof MASTER\n"+line, line)
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		n3.Kill()
		n1.expectRun("config set requirepass second", 0, "the cluster keeps them in its log")
		for _, n := range nodes {
			n.password = "second"
		}
		n2.expect("requirepass second", "CONFIG", "GET", "requirepass") // A replica that had the cluster's goes along.
		n3.start("--config", n3.file).expectLogins("second", "-"+nodesSecret)
		hash := acl.Hash("second")
		n3.awaitReply("requirepass #"+hash, "CONFIG", "GET", "requirepass")
		n1.expectRun("config set requirepass #"+hash, 1, "takes the password")
		n1.expect("OK", "CONFIG", "SET", "slowlog-log-slower-than", "0")
		n1.expect("OK", "CONFIG", "SET", "cluster-requirepass-hash", hash)
		testenv.Contains(t, n1.ask("CONFIG", "SET", "cluster-requirepass-hash", "second"), "takes a hash")
		shown := n1.expectRun("config", 0, "requirepass (hidden): from CONFIG SET", "another password on n1, another password on n3") +
			n1.expectRun("config get * --output json", 0) + n1.ask("SLOWLOG", "GET")
		if strings.Contains(shown, hash[:8]) || strings.Contains(shown, "requirepass: ") || n1.HasLogged(hash[:8]) {
			t.Errorf("the hash, or a difference that is none: %s", shown)
		}

		n2.restartWith("")
		n2.awaitReply("requirepass #"+hash, "CONFIG", "GET", "requirepass")
		n2.expect("OK", "CONFIG", "SET", "requirepass", "#"+hash) // Some tools write back all that they have read.
		n2.expectLogins("second", "-#"+hash)

		n1.expectRun("config set requirepass '' --rewrite", 0)
		for _, n := range nodes {
			n.password = ""
			n.restartWith("")
			n.expectLogins("")
		}
		n1.expectStrictlyHealthy()
	})
}

func TestAdviceForEditsThatWait(t *testing.T) {
	t.Parallel()
	const (
		secrets  = "masterauth " + nodesSecret + "\n"
		password = "requirepass " + nodesSecret + "\n"
	)
	for name, c := range map[string]struct {
		before, after string
		edited        int // nodes
		finding       string
		advice        int
		// login is the cluster's password afterwards, and value what CONFIG GET then shows.
		login, value string
	}{
		"cancel an edit":            {"timeout 500", "timeout 600", 1, "is waiting", 0, "", "timeout 500"},
		"cancel a deletion":         {"timeout 500", "", 1, "the deletion of timeout", 0, "", "timeout 500"},
		"shorten the retention":     {"archive-retention 30d", "", 3, "a shorter time deletes", 0, "", "archive-retention 7d"},
		"keep the retention":        {"archive-retention 30d", "", 3, "a shorter time deletes", 1, "", "archive-retention 30d"},
		"cancel another password":   {password, "requirepass other-horse", 1, "is waiting", 0, nodesSecret, ""},
		"remove the password":       {password, "", 3, "no requirepass any more", 0, "", ""},
		"keep the password":         {password, "", 3, "no requirepass any more", 1, nodesSecret, ""},
		"cancel the first password": {"", password, 1, "is waiting", 0, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				nodes := formFromFiles(t, bed, "n", c.before, c.before, c.before)
				for _, n := range nodes[3-c.edited:] {
					n.password = nodesSecret
					n.restartWith(secrets + "masteruser default\n" + c.after)
				}
				operator := nodes[0].as(nodesSecret)
				operator.expectRun(strings.Replace(operator.advice(c.finding)[c.advice], "PASSWORD", nodesSecret, 1), 0)
				for _, n := range nodes {
					n.expectLogins(c.login)
					if name, _, _ := strings.Cut(c.value, " "); name != "" {
						n.expect(c.value, "CONFIG", "GET", name)
					}
				}
				nodes[0].as(c.login).expectStrictlyHealthy()
			})
		})
	}
}

func TestAdviceForRetiredAndLonePasswords(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const secrets = "masterauth " + nodesSecret + "\nmasteruser default\n"
		nodes := formFromFiles(t, bed, "n", "", "", "requirepass first")
		n1, n3 := nodes[0], nodes[2]
		n1.expectRun(strings.Replace(n1.advice("but the cluster has no password")[0], "PASSWORD", "first", 1), 0)
		n1.password = "first"
		n1.expectStrictlyHealthy()

		n1.expectRun("config set requirepass second", 0)
		n1.password, n3.password = "second", "second"
		// restartWith does not wait for the report of a password. Without that report, the next file would be no edit.
		reports := func() string {
			view, err := n1.admin().SettingsView(t.Context(), n1.resp)
			testenv.Must(t, err)
			member, _ := n1.awaitCluster("there is a leader", anyStatus).Member(n3.id)
			return fmt.Sprint(view.State.Reports[member.Instance].Given)
		}
		before := reports()
		n3.restartWith(secrets + "requirepass second")
		n1.await("n3 has reported its new password", func() bool { return reports() != before })
		n3.restartWith(secrets + "requirepass first")
		n1.expectRun(strings.Replace(n1.advice("has retired")[0], "PASSWORD", "second", 1), 0)
		n3.expectLogins("second", "-first")
		n1.expectStrictlyHealthy()
	})
}
