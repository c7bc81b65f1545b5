package manual

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// namedServers are db1, db2 and db3, with the files of "redoubt init". Each name has an IPv4 and an IPv6 address.
type namedServers []*machine

func startNamedServers(t *testing.T) namedServers {
	all := namedServers(bootServers(t, "server1", "server2", "server3"))
	for i, m := range all {
		m.must("sudo apt install ./redoubt_*.deb")
		m.must(fmt.Sprintf("sudo ip address add 2001:db8::%d/64 dev eth0 nodad", i+1))
	}
	all.setRecords()
	all[0].must("redoubt init db1 db2 db3 && . redoubt-cluster/env")
	all[0].must("for i in 1 2 3; do scp redoubt-cluster/db$i.node 10.0.0.$i:redoubt.node; done")
	for _, m := range all {
		m.must("sudo redoubt install redoubt.node --start")
	}
	all[0].must(strictCheck + " --patience 1m")
	return all
}

const strictCheck = "redoubt cluster check --strict --voters 3"

// setRecords puts further lines before the usual ones of every /etc/hosts.
func (all namedServers) setRecords(further ...string) {
	lines := append([]string{"127.0.0.1 localhost server1 server2 server3"}, further...)
	for i := range all {
		lines = append(lines, fmt.Sprintf("10.0.0.%d db%[1]d", i+1), fmt.Sprintf("2001:db8::%d db%[1]d", i+1))
	}
	for _, m := range all {
		m.must("echo '" + strings.Join(lines, "\n") + "' | sudo tee /etc/hosts")
	}
}

func TestNodesKeepTheirNamesWhileAddressesAreMissing(t *testing.T) {
	t.Parallel()
	all := startNamedServers(t)
	db1, db2, db3 := all[0], all[1], all[2]
	for _, m := range all {
		m.must("sudo systemctl disable --now redoubt")
	}
	// db1 starts without IPv6, and db2 without IPv4. The first records of db3 are stale, and nothing answers there.
	db1.must("sudo ip address del 2001:db8::1/64 dev eth0")
	db2.must("sudo ip address del 10.0.0.2/24 dev eth0")
	all.setRecords("10.0.0.99 db3", "2001:db8::99 db3")
	for _, m := range all {
		m.must("sudo systemctl enable --now redoubt")
	}
	testenv.Contains(t, db3.must("sudo redoubt install redoubt.node --start"), "nothing was changed")
	db1.must("sudo ip address add 2001:db8::1/64 dev eth0 nodad")
	db2.must("sudo ip address add 10.0.0.2/24 dev eth0")

	for _, ip := range []string{"10.0.0.1", "2001:db8::1", "10.0.0.2", "2001:db8::2", "10.0.0.3", "2001:db8::3"} {
		for _, port := range []string{"6379", "6390", "7379", "8379"} {
			db1.await("(: </dev/tcp/"+ip+"/"+port+") && echo open", "open")
		}
	}
	db1.must(strictCheck + " --patience 1m")
	db1.await("redoubt cluster status", "db1:7379", "db2:7379", "db3:7379")

	// The cluster and the proxy now depend on db3, whose name has the stale records.
	db1.must("redoubt cluster transfer-leader db2")
	db2.must("sudo ip link set eth0 down")
	db1.await("redoubt cluster transfer-leader db3 && echo transferred", "transferred")
	db1.must("sudo redoubt install redoubt-cluster/app.proxy --start")
	db1.await("redis-cli SET greeting hello", "OK")
}

func TestStrictCheckFindsAnAddressThatTheCertificateLacks(t *testing.T) {
	t.Parallel()
	all := startNamedServers(t)
	db1, db3 := all[0], all[2]
	restart := func(change string) {
		db1.await("redoubt cluster transfer-leader db1 && echo transferred", "transferred")
		db3.must("sudo systemctl disable --now redoubt && " + change + " && sudo systemctl enable --now redoubt")
	}
	const cause = "because its name in join may stand for several nodes"

	// The name db3 now leads to db2 too, so the node takes an IP address, at which the others refuse it.
	restart("echo 10.0.0.2 db3 | sudo tee -a /etc/hosts")
	db1.await(strictCheck+" || echo fails", "fails", "db3: ", "which the certificate there does not cover")
	db3.await("sudo cat /run/redoubt.log", cause)

	// If only clients get the IP address, the leader hears the node's own finding.
	restart("echo raft-advertise db3:7379 | sudo tee -a /etc/redoubt/redoubt.conf && " +
		"sudo sed -i 's/^raft-addr .*/raft-addr [::]:7379/' /etc/redoubt/redoubt.conf")
	db1.await(strictCheck+" || echo fails", "fails", cause)

	// The node returns to its name, although the cluster has recorded the IP address.
	restart("sudo sed -i '$d' /etc/hosts")
	db1.must(strictCheck + " --patience 1m")
	testenv.Contains(t, db1.must("redoubt cluster status"), "db3:6379")
}
