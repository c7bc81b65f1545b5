package manual

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sentinelApplication adds one number after another to a set, at the master that a Sentinel names, and prints each that
// was acknowledged.
const sentinelApplication = `/usr/bin/python3 -uc '
import os, time, redis.sentinel
sentinels = redis.sentinel.Sentinel([("10.0.0.9", port) for port in (26379, 26380, 26381)], socket_timeout=2)
master, n = sentinels.master_for("mymaster", password="secret"), 1
while not os.path.exists("stop"):
    try:
        master.sadd("app", n)
        print(n)
        n += 1
    except redis.RedisError:
        pass
    time.sleep(0.01)'`

// A plain Redis with three Sentinels and an application moves into a cluster of "redoubt init", and back.
func TestPageMigrationIntoTheGuidesCluster(t *testing.T) {
	testenv.FullOnly(t, "TestCutOverBehindSentinel, TestNodesThatDifferInTheirPorts and the tests of Redis replicas")
	t.Parallel()
	all := bootServers(t, "server1", "server2", "server3", "redis", "laptop")
	servers, old, laptop := all[:3], all[3], all[4]
	for _, m := range all {
		m.must("sudo apt install ./redoubt_*.deb")
	}
	laptop.must("redoubt init 10.0.0.{1,2,3} --zones a,b,c --maxmemory 1gb --archive-url file:///mnt/archive")
	laptop.must("for h in 10.0.0.{1,2,3}; do scp redoubt-cluster/$h.node ${h}:redoubt.node; done")
	for _, m := range servers {
		m.must("sudo redoubt install redoubt.node --start")
	}
	startRedisWithSentinels(old)
	old.start(sentinelApplication, "^10$")
	laptop.must("(. redoubt-cluster/env && redoubt cluster check --strict --voters 3 --patience 1m)")

	page := testenv.ReadText(t, "../../docs/start/MIGRATION.md")
	follow := func(text string) {
		followPrompts(t, text, map[string][]*machine{"all": servers, "laptop": {laptop}})
	}
	upTo := func(mark string) (part string) {
		testenv.Contains(t, page, mark)
		part, page, _ = strings.Cut(page, mark)
		return part
	}
	awaitWrites := func() { old.must(`n=$(wc -l <$log); until [ $(wc -l <$log) -gt $((n+10)) ]; do sleep 0.1; done`) }
	refused := func(flag, why string) {
		output, ok := laptop.run("redoubt import redis://:secret@10.0.0.9 " + flag)
		if ok || !strings.Contains(output, why) {
			t.Fatalf("%s was not refused with %q:\n%s", flag, why, output)
		}
		awaitWrites()
	}
	follow(upTo("## If you have Sentinels"))
	refused("--dry-run", "rejects the source's password")
	follow(upTo("Give each node a port"))
	refused("--cut-over", "The nodes take only TLS")
	laptop.must("redoubt import --stop")
	const openPort = "sudo nft insert rule ip page in tcp dport 6380 accept"
	servers[0].must(openPort)
	servers[1].must(openPort)
	follow(upTo("## Prepare"))
	refused("--dry-run", "cannot reach or log in to 10.0.0.3:6380")
	servers[2].must(openPort)
	testenv.Contains(t, laptop.must("redoubt import redis://:secret@10.0.0.9 --dry-run"), "the cluster lacks the users shop")

	follow(upTo("## Move the applications"))
	awaitWrites()
	laptop.must("redoubt cluster transfer-leader")
	awaitWrites()
	acknowledged := strings.TrimSpace(old.must("touch stop; wait $!; tail -n 1 $log"))
	testenv.Contains(t, laptop.must("new SCARD app"), " "+acknowledged+"\n")
	old.must("for port in 26380 26381; do redis-cli -h 10.0.0.9 -p $port SENTINEL REMOVE mymaster; done")
	closing := upTo("## Going back to Redis") // The way back needs the plain port, so that is closed last.
	follow(upTo("## Prove the migration"))    // Its command only shows the form of the one that a cutover prints.
	testenv.Contains(t, laptop.must("old SCARD app"), " "+acknowledged+"\n")
	laptop.must("new CONFIG REWRITE") // A restart would otherwise undo the settings of the way back.
	follow(closing)
}

func startRedisWithSentinels(m *machine) {
	m.must("sudo nft delete table ip page; sudo ip address flush dev eth0; sudo ip address add 10.0.0.9/24 dev eth0")
	m.must("touch redis.conf")
	m.start("redis-server ./redis.conf --bind 10.0.0.9 --requirepass secret --repl-diskless-sync-delay 0", "Ready to accept")
	m.must("redis-cli -h 10.0.0.9 -a secret ACL SETUSER shop on '>pw' '~*' +@all")
	for _, port := range []string{"26379", "26380", "26381"} {
		m.must(`printf 'sentinel monitor mymaster 10.0.0.9 6379 2\nsentinel auth-pass mymaster secret\n' >` + port)
		m.start("redis-server ./"+port+" --sentinel --bind 10.0.0.9 --port "+port, "+monitor")
	}
}
