package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// adapted returns a page as a reader with other names would type it. It takes pairs of old and new text.
func adapted(t *testing.T, page string, pairs ...string) string {
	t.Helper()
	text := testenv.ReadText(t, page)
	for pair := range slices.Chunk(pairs, 2) {
		testenv.Contains(t, text, pair[0])
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// withSecondShard extends the loops of a page to the servers of the second shard.
var withSecondShard = []string{"2 3; do", "2 3 5 6 7; do", "server2 server3", "server[23567]"}

// bootTwoShards builds the guide's cluster on the servers 1 to 3 and on 5 to 7, with HTTP ports, and joins the two.
func bootTwoShards(t *testing.T) (first []*machine, spare *machine, second []*machine) {
	all := bootServers(t, "server1", "server2", "server3", "server4", "server5", "server6", "server7")
	first, spare, second = all[:3], all[3], all[4:]
	both := slices.Concat(first, second)
	setUp, start, _ := strings.Cut(guideByHand(t, withSecondShard...), "\nThen start the nodes.")
	followText(t, setUp, both...)
	for _, m := range second {
		m.must("sudo sed -i 's/^join .*/join 10.0.0.5:6379 10.0.0.6:6379 10.0.0.7:6379/' /etc/redoubt/redoubt.conf")
	}
	for _, m := range both {
		m.must(`printf 'http-port 8379\nhttp-bind auto\n' | sudo tee -a /etc/redoubt/redoubt.conf`)
	}
	followText(t, start, both...)
	first[0].must(countInBothShards + " && redoubt cluster add-shard 10.0.0.5 && redoubt cluster rebalance")
	if status := first[0].must("redoubt cluster status"); strings.Contains(status, "redoubt restore") {
		t.Errorf("a shard is offered the data of its own cluster:\n%s", status)
	}
	return first, spare, second
}

const countInBothShards = `for key in a b; do redis-cli -c --tls --cacert ca.crt -h 10.0.0.1 INCR $key; done`

func TestPagesOfOperationWithShards(t *testing.T) {
	testenv.FullOnly(t, "TestStrictCheckComparesShards of the command; it waits for restarts")
	t.Parallel()
	for _, state := range []string{"two shards", "unsharded"} {
		t.Run(state, func(t *testing.T) {
			first, spare, second := bootTwoShards(t)
			operator, running, loops := first[0], slices.Concat(first, second), withSecondShard
			if state == "unsharded" {
				operator.must("redoubt cluster remove-shard 10.0.0.5 && redoubt cluster unshard")
				running, loops = first, nil
			}
			followText(t, rotationByHand(t, loops...), running...)
			for _, m := range running {
				ping := "redis-cli --tls --cacert ca.crt -h 10.0.0." + strings.TrimPrefix(m.name, "server") + " PING"
				testenv.Contains(t, operator.must(ping), "PONG")
				testenv.Contains(t, operator.must("REDISCLI_AUTH=correct-horse "+ping), "WRONGPASS")
				m.must("sudo cat /run/redoubt.pid >former.pid")
			}

			operator.must("cp redoubt_*.deb redoubt.deb") // The page has this name for the new package.
			followPage(t, "../../docs/operate/UPGRADING.md", running...)
			for _, m := range running {
				m.must("! sudo cmp /run/redoubt.pid former.pid")
			}
			operator.must("redoubt cluster check --strict --patience 1m && redoubt cluster transfer-leader 10.0.0.1")

			first[2].must("sudo ip link set eth0 down")
			spare.must("sudo apt install ./redoubt_*.deb redis-tools")
			followText(t, replacementByHand(t), append(slices.Clip(first), spare)...)
			testenv.Contains(t, operator.must(countInBothShards), "(integer) 2\n(integer) 2\n")
		})
	}
}

// forClusterClient turns the commands of backupPages into those of a client of two shards, with the names for copies
// that RESTORE.md advises there.
var forClusterClient = []string{
	"redis-cli MSET greeting hello visits 100", "redis-cli -c SET greeting hello; redis-cli -c SET visits 100",
	"redis-cli FLUSHALL", "redis-cli --cluster call 127.0.0.1:6379 FLUSHALL --cluster-only-masters >/dev/null && echo OK",
	"    …FLUSHALL\n", "    …FLUSHALL\n    …FLUSHALL\n",
	"redis-cli MGET greeting visits old:visits",
	"for key in greeting visits old:{visits}; do echo -n \"$((++n))) \"; redis-cli -c GET $key; done",
	"redis-cli ", "redis-cli -c ",
	"old:*", "old:{*}", "old:jobs", "old:{jobs}", "old:tags", "old:{tags}", "old:visits", "old:{visits}",
	"old:cart", "old:{cart}", "old:scores", "old:{scores}", "old:events", "old:{events}",
}

func TestPageBackupWithShards(t *testing.T) {
	testenv.FullOnly(t, "TestAFlushOfAllShardsIsOneMistake and TestPositionsAfterUnshard of package pitr")
	t.Parallel()
	for state, pairs := range map[string][]string{"two shards": forClusterClient, "unsharded": nil} {
		t.Run(state, func(t *testing.T) {
			m := bootWithClone(t, "bash")
			m.must("sudo install bin/redoubt /usr/local/bin")
			m.start("redoubt dev --shards 2", goingOn["make run"])
			if state == "unsharded" {
				m.must("redoubt cluster remove-shard 127.0.0.1:6382 && redoubt cluster unshard")
			}
			followText(t, adapted(t, backupPages(t), pairs...), m)
			undoByAuditTrail(t, m)
			m.must("redoubt archive drill data/archive && redoubt archive verify data/archive")
		})
	}
}

// undoByAuditTrail gives the position of the last shard's flush, as the console does, to the commands that take one.
func undoByAuditTrail(t *testing.T, m *machine) {
	const readBoth = "redis-cli -c GET a; redis-cli -c GET b"
	m.must("redis-cli -c SET a 1; redis-cli -c SET b 2")
	m.must("for port in $(redis-cli CLUSTER NODES | grep master | grep -oP '\\d+(?=@)'); do redis-cli -p $port FLUSHDB; done")
	flushes := strings.Fields(m.must(`grep -rhIs 'command=FLUSHDB' data | sort | grep -oP 'position=\K\S+'`))
	first, last := flushes[0], flushes[len(flushes)-1]
	testenv.Contains(t, m.must("redoubt revert --keys '[ab]' --dry-run --first "+first+" --last "+last), "2 keys")
	m.must("redoubt restore --only-missing --as 'old:{*}' --before " + last)
	testenv.Contains(t, m.must(readBoth), "\"1\"\n\"2\"\n")
	m.must("redoubt diff data/archive@before:FLUSHDB redis://127.0.0.1")
}
