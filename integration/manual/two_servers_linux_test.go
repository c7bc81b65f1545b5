package manual

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestPageTwoServers(t *testing.T) {
	testenv.FullOnly(t, "TestTutorialWithThePackage; it waits for an election")
	t.Parallel()
	direct, _ := twoServersPage(t)
	followText(t, direct, bootServers(t, "server1", "server2", "server3")...)
}

// tutorial is a master and a replica on two machines, each of which has run once by itself.
type tutorial struct {
	master, replica *machine
	file            string
	restart         func(*machine)
}

func (u tutorial) add(m *machine, lines ...string) {
	m.must(fmt.Sprintf("sudo tee -a %s >/dev/null <<END\n%s\nEND", u.file, strings.Join(lines, "\n")))
}

func (u tutorial) drop(m *machine, setting string) {
	m.must(fmt.Sprintf("sudo sed -i '/^%s /d' %s", setting, u.file))
}

// await repeats a command until its output has all the texts.
func (m *machine) await(command string, texts ...string) (output string) {
	m.t.Helper()
	testcluster.Await(m.t, fmt.Sprintf("%s$ %s prints %q", m.name, command, texts), func() bool {
		output, _ = m.run(command)
		for _, text := range texts {
			if !strings.Contains(output, text) {
				return false
			}
		}
		return true
	}, func() string { return output })
	return output
}

// awaitReadOnly waits out the time after a transfer in which the former leader still takes writes.
func (m *machine) awaitReadOnly() {
	m.t.Helper()
	m.await("redis-cli DEL absent", "READONLY")
}

// addLines gives both machines the lines of a tutorial for Redis, in which the passwords differ.
func (u tutorial) addLines() {
	for _, m := range []*machine{u.master, u.replica} {
		m.await("redis-cli ROLE", "master")
	}
	u.add(u.master, "bind 127.0.0.1 10.0.0.1", "requirepass first")
	u.add(u.replica, "bind 127.0.0.1 10.0.0.2", "requirepass second", "masterauth first", "slaveof 10.0.0.1 6379")
	u.master.must("export REDISCLI_AUTH=first")
	u.replica.must("export REDISCLI_AUTH=second")
}

func (u tutorial) checkMasterIsClosed() {
	u.master.t.Helper()
	if _, open := u.replica.run("(: </dev/tcp/10.0.0.1/7379)"); open {
		u.master.t.Fatal("the master has opened its peer port although nobody has joined")
	}
}

// checkPair goes through the rest of the tutorial.
func (u tutorial) checkPair() {
	t := u.master.t
	u.replica.await("redis-cli GET test", "first")
	u.replica.await("redis-cli INFO replication", "master_host:10.0.0.1", "master_link_status:up")
	u.master.await("redis-cli INFO replication", "slave0:ip=10.0.0.2,port=6379")
	testenv.Contains(t, u.replica.must("redis-cli SENTINEL get-master-addr-by-name mymaster"), "10.0.0.1")
	testenv.Contains(t, u.replica.must("redis-cli SET test second"), "READONLY")
	u.replica.await("redis-cli SLAVEOF NO ONE", "OK")
	testenv.Contains(t, u.replica.must("redis-cli SET test second"), "OK")
	testenv.Contains(t, u.replica.must("redis-cli SLAVEOF 10.0.0.1 6379"), "OK")
	testenv.Contains(t, u.master.must("redis-cli SET test third"), "OK")
}

func newBareTutorial(t *testing.T) tutorial {
	all := bootMachines(t, "master", "replica")
	u := tutorial{master: all[0], replica: all[1], file: "redis.conf", restart: func(m *machine) {
		m.must("[ -z $! ] || { kill $!; wait $!; }")
		m.start("./redoubt server --config redis.conf --raft-profile wan", "ready to accept")
	}}
	for _, m := range all {
		m.give(testcluster.Binary(t), "redoubt")
		m.must("touch redis.conf")
		u.restart(m)
	}
	u.addLines()
	return u
}

// No node has a raft-addr, so each join changes a peer address. A restart must not take that change for a move.
func TestJoinedNodeRebootsBesideADeadOne(t *testing.T) {
	t.Parallel()
	all := bootMachines(t, "first", "second", "third")
	start := func(m *machine) {
		m.start("./redoubt server --config redis.conf --raft-profile wan", "ready to accept")
	}
	for i, m := range all {
		m.give(testcluster.Binary(t), "redoubt")
		lines := fmt.Sprintf("bind 127.0.0.1 10.0.0.%d\nrequirepass secret\nmasterauth secret\nfollower-writes forward", i+1)
		if i > 0 {
			lines += "\nreplicaof 10.0.0.1 6379"
		}
		m.must("export REDISCLI_AUTH=secret; cat >redis.conf <<END\n" + lines + "\nEND")
		start(m)
	}
	all[0].await("redis-cli INFO raft", "raft_voters:3")
	all[1].await("redis-cli SET test before", "OK")
	for _, m := range []*machine{all[2], all[1]} {
		m.must("kill -9 $!; wait $! || true")
	}
	start(all[1])
	all[1].await("redis-cli SET test after GET", "before")
}

func TestTutorialWithABareFile(t *testing.T) {
	t.Parallel()
	u := newBareTutorial(t)
	u.restart(u.replica) // The master cannot be reached yet.
	u.restart(u.master)
	u.master.await("redis-cli SET test first", "OK")
	const advice = `On 10.0.0.1, the node that is joined, add a line "masterauth"`
	u.replica.await("redis-cli GET test", "LOADING", advice)
	u.replica.await("cat $log", strings.ReplaceAll(advice, `"`, `\"`))

	u.add(u.master, "masterauth another")
	u.restart(u.master)
	u.replica.await("redis-cli GET test", "it has another masterauth. To join, give this node the masterauth")
	u.checkMasterIsClosed()

	u.add(u.master, "masterauth first")
	u.restart(u.master)
	u.checkPair()

	testenv.Contains(t, u.master.must("redis-cli CONFIG GET raft-addr"), "10.0.0.1:7379")
	testenv.Contains(t, u.master.must("redis-cli CONFIG REWRITE; grep -c raft-addr redis.conf || true"), "OK\n0")
	u.restart(u.master)
	u.restart(u.replica)
	u.master.await("redis-cli SLAVEOF NO ONE", "OK")
	u.master.await("redis-cli SET test first", "OK")
	u.replica.awaitReadOnly() // It may have won the election after the restarts.
	u.checkPair()
}

func TestReplicaThatHasRunOnceWaitsForItsMaster(t *testing.T) {
	t.Parallel()
	u := newBareTutorial(t)
	u.add(u.master, "masterauth first")
	u.restart(u.replica)
	u.replica.await("./redoubt cluster check --strict || echo fails", "there is no answer from 10.0.0.1:6379", "fails")
	testenv.Contains(t, u.replica.must("redis-cli SET own 1 || true"), "READONLY")
	u.restart(u.master)
	u.master.await("redis-cli INFO raft", "raft_voters:2")
}

func TestStrictCheckFailsAReplicaThatStaysAMaster(t *testing.T) {
	t.Parallel()
	u := newBareTutorial(t)
	const check = "./redoubt cluster check --strict || echo fails"
	u.replica.await("redis-cli SET own 1", "OK") // It has yet to read its new lines.
	u.restart(u.replica)
	u.restart(u.master)
	u.replica.await(check, "has taken writes as a cluster of its own", "fails")
	testenv.Contains(t, u.replica.must("redis-cli GET own"), "1")
}

func TestStrictCheckFailsAMistypedAddress(t *testing.T) {
	t.Parallel()
	u := newBareTutorial(t)
	u.add(u.master, "masterauth first")
	u.add(u.replica, "requirepass first", "replica-announce-port 6380")
	u.restart(u.master)
	u.restart(u.replica)
	u.master.await("redis-cli INFO replication", "state=online")
	u.master.await("./redoubt cluster check --strict --voters 2 || echo fails", "10.0.0.2:6380 to clients, but nothing", "fails")
}

// Nodes with raft-addr announce the first address of bind, so these two announce the same one.
func TestReplicaOfTakesAnyBoundAddress(t *testing.T) {
	t.Parallel()
	u := newBareTutorial(t)
	u.add(u.master, "masterauth first", "raft-addr 10.0.0.1:7379")
	u.add(u.replica, "raft-addr 10.0.0.2:7379")
	u.restart(u.master)
	u.restart(u.replica)
	u.master.await("redis-cli INFO raft", "raft_voters:2")
	other := map[*machine]*machine{u.master: u.replica, u.replica: u.master}
	for _, move := range []struct {
		at, to *machine
		words  string
	}{
		{u.master, u.replica, "REPLICAOF 10.0.0.2 6379"},
		{u.master, u.master, "REPLICAOF 127.0.0.1 6379"},
		{u.replica, u.replica, "REPLICAOF 10.0.0.2 6379"},
		{u.replica, u.master, "FAILOVER TO 10.0.0.1 6379"},
	} {
		testenv.Contains(t, move.at.must("redis-cli "+move.words), "OK")
		move.to.await("redis-cli SET test moved", "OK")
		other[move.to].awaitReadOnly()
	}
}

// formerLines were in the package's file up to 1.0.0.
var formerLines = []string{"node-id n1", "raft-addr 127.0.0.1:7379", "bootstrap yes"}

func newPackagedTutorial(t *testing.T) tutorial {
	all := bootServers(t, "master", "replica")
	u := tutorial{master: all[0], replica: all[1], file: "/etc/redoubt/redoubt.conf"}
	u.restart = func(m *machine) { m.must("sudo systemctl restart redoubt") }
	for _, m := range all {
		m.must("sudo apt install ./redoubt_*.deb redis-tools")
	}
	return u
}

// The master has run with the former file, and keeps its id and data under the present one.
func TestTutorialWithThePackage(t *testing.T) {
	t.Parallel()
	u := newPackagedTutorial(t)
	u.master.must("sudo cp " + u.file + " packaged")
	u.add(u.master, formerLines...)
	u.master.must("sudo systemctl enable --now redoubt")
	u.replica.must("sudo systemctl enable --now redoubt")
	u.master.await("redis-cli SET test first", "OK")
	u.master.must("sudo cp packaged " + u.file)

	u.addLines()
	u.add(u.master, "masterauth first")
	u.restart(u.master)
	u.restart(u.replica)
	u.checkPair()
	testenv.Contains(t, u.master.must("redis-cli CONFIG GET node-id"), `"n1"`)
}

func TestTutorialWithTheFormerPackagedFile(t *testing.T) {
	t.Parallel()
	u := newPackagedTutorial(t)
	for _, m := range []*machine{u.master, u.replica} {
		u.add(m, formerLines...)
		m.must("sudo systemctl enable --now redoubt")
	}
	u.addLines()
	u.restart(u.master)
	u.master.await("redis-cli SET test first", "OK")
	refusal, _ := u.replica.run("sudo redoubt server --config " + u.file)
	for _, line := range []string{`"bootstrap yes"`, `"node-id n1"`, `"raft-addr 127.0.0.1:7379"`} {
		testenv.Contains(t, refusal, line)
	}

	u.drop(u.replica, "bootstrap")
	u.restart(u.replica)
	u.replica.await("redis-cli GET test",
		`On 10.0.0.1, the node that is joined, delete the line "raft-addr 127.0.0.1:7379", and add a line "masterauth"`,
		`on 10.0.0.2, the joining node, set a "node-id" of its own`,
		`On 10.0.0.2, the joining node, delete the line "raft-addr 127.0.0.1:7379"`)
	u.checkMasterIsClosed()

	u.drop(u.master, "raft-addr")
	u.add(u.master, "masterauth first")
	u.restart(u.master)
	u.drop(u.replica, "raft-addr")
	u.add(u.replica, "node-id n2")
	u.master.must("sudo nft insert rule ip page in tcp dport 7379 reject with tcp reset")
	u.restart(u.replica)
	u.replica.await("redis-cli GET test", "open that port in the firewall of 10.0.0.1")
	u.master.must("sudo nft delete table ip page")
	u.checkPair()
	u.replica.await("sudo ls /var/lib/redoubt | grep -c -E 'before-rejoin|lost-writes'", "0")
}
