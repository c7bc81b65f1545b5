package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sharing overrides testcluster.DedicatedEnv.
const sharing = "--dedicated-connections=false"

func TestAllWithDedicatedConnections(t *testing.T) {
	testenv.FullOnly(t, "the simulations, whose seeds take both ways")
	again := exec.Command(os.Args[0], "-test.skip", t.Name()+"|TestStream")
	again.Env = append(os.Environ(), testcluster.DedicatedEnv+"=1", "REDOUBT_BIN="+testcluster.Binary(t))
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// field returns a field of the client's line in CLIENT LIST.
func (c client) field(name string) string {
	c.t.Helper()
	line, err := c.Do("CLIENT", "INFO")
	testenv.Must(c.t, err)
	return regexp.MustCompile(` ` + name + `=(\S*)`).FindStringSubmatch(line.Text())[1]
}

func TestStreamsEndOneByOne(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy(sharing)
	stream := func() client {
		conn := dial(t, p.Addr)
		if fd := conn.field("fd"); fd != "-1" {
			t.Fatalf("the client has descriptor %s", fd)
		}
		return conn
	}
	// This subscriber would be closed if the shared connection were lost.
	bystander, admin := stream(), stream()
	bystander.expect("SUBSCRIBE news __redis__:invalidate", "subscribe news 1; subscribe __redis__:invalidate 2")

	named, other := stream(), stream()
	admin.expect("CLIENT KILL ADDR "+named.field("addr"), "1")
	named.expectClosed()
	other.expect("PING", "PONG")

	worker := stream()
	worker.send("BLPOP jobs 0")
	awaitBlocked(t, c.Leader(), 1)
	testenv.Must(t, worker.Close())
	awaitBlocked(t, c.Leader(), 0)
	admin.expect("RPUSH jobs job; LLEN jobs", "1; 1")

	admin.expect("CONFIG SET maxclients 3", "OK")
	dial(t, p.Addr).next("ERR max number of clients reached")
	admin.expect("CONFIG SET maxclients 100 maxmemory-clients 1mb", "OK")
	greedy := stream()
	greedy.send("MULTI; SET k " + strings.Repeat("x", 2<<20))
	c.Await("a client is evicted", func() bool { return c.Leader().InfoInt("stats", "evicted_clients") > 0 })

	admin.expect("CLIENT KILL TYPE normal", "...")
	other.expectClosed()
	admin.expect("CONFIG SET timeout 1", "OK")
	admin.expectClosed()
	stream().expect("PUBLISH news still", "1")
	bystander.next("message news still")

	for _, before := range []string{"REDOUBT LINK CLIENT local", "RESET"} {
		dial(t, c.Leader().StandaloneAddr).expect(before+"; REDOUBT LINK STREAMS 1", "...; ERR REDOUBT LINK STREAMS needs...")
	}
}

func TestStreamsFollowNewCertificates(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, c *testcert.Cert) (cert, key string) {
		return c.Write(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
	}
	ca := testcert.SelfSigned(t, "ca", time.Hour)
	caFile, _ := write("ca", ca)
	trusted, _ := write("trusted", ca)
	serverCert, serverKey := write("server", ca.Issue("localhost", net.IPv4(127, 0, 0, 1)))
	cert, key := write("proxy", ca.Issue("first"))
	addr := testcluster.FreeAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	c := startCluster(t, testcluster.Options{Nodes: 1, Flags: []string{
		"--tls-standalone-port", port, "--tls-cert-file", serverCert, "--tls-key-file", serverKey,
		"--tls-ca-cert-file", trusted, "--tls-auth-clients-user", "CN",
	}})
	c.Do("ACL", "SETUSER", "first", "on", "+@all")
	c.Do("ACL", "SETUSER", "second", "on", "+@all")
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: []string{addr}, Flags: []string{
		sharing, "--tls", "--cacert", caFile, "--cert", cert, "--key", key, "--share-cert", "login", "--timeout", "1s",
	}})
	p.AwaitNodes(1)
	newUser := func() string {
		name, _ := testcluster.Ask(p.Addr, "ACL", "WHOAMI")
		return name.Str
	}
	early := dial(t, p.Addr)
	early.expect("ACL WHOAMI", "first")
	write("proxy", ca.Issue("second"))
	c.Await("new clients have the new certificate", func() bool { return newUser() == "second" })
	write("proxy", ca.Issue("nobody"))
	c.Await("new clients have a certificate of no user", func() bool { return newUser() == "default" })
	const clients = 100
	for range clients {
		newUser()
	}
	_, rest, _ := strings.Cut(c.Do("INFO", "stats").Str, "acl_access_denied_tls_cert:")
	number, _, _ := strings.Cut(rest, "\r")
	if n, _ := strconv.Atoi(number); n == 0 || n >= clients {
		t.Errorf("the certificate is counted %d times, want once for each shared connection", n)
	}
	write("proxy", ca.Issue("second"))
	c.Await("new clients have a user again", func() bool { return newUser() == "second" })
	write("trusted", testcert.SelfSigned(t, "another", time.Hour))
	c.Await("the node admits no more clients", func() bool { return newUser() != "second" })
	early.expect("ACL WHOAMI", "first")
}

func TestStreamsCarryACrowdThroughAFailover(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.Run(t, testStreamsCarryACrowdThroughAFailover)
}

// It runs alone, because other tests would take the cores that the crowd needs.
func testStreamsCarryACrowdThroughAFailover(t *testing.T) {
	const crowd = 5000
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, StandalonePorts: true})
	p := startEitherWay(t, c, sharing)
	workers := make([]client, crowd)
	for i := range workers {
		workers[i] = dial(t, p.Addr)
		workers[i].send("BLPOP crowd 0")
	}
	awaitBlocked(t, c.Leader(), crowd)
	a := startApplication(t, nil, p.Addr)
	killLeader(c, a)
	a.expectExact()
	dial(t, p.Addr).expect("RPUSH crowd"+strings.Repeat(" job", crowd), "5000")
	for _, worker := range workers {
		worker.next("crowd job")
	}
}
