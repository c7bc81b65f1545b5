package security

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// attackLayer is a raft.StreamLayer without credentials. It uses plain TCP, or TLS without a client certificate.
type attackLayer struct {
	net.Listener
	tls bool
}

func (l attackLayer) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if l.tls {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", string(a), &tls.Config{InsecureSkipVerify: true})
	}
	return net.DialTimeout("tcp", string(a), timeout)
}

// openToClients enables the features that give clients additional ways into a node.
var openToClients = []string{"--cluster-enabled", "yes", "--follower-writes", "forward", "--tls-auth-clients", "optional"}

// TestForgedRaftMessages checks that the peer port rejects unauthenticated Raft RPCs, which could replace all data.
func TestForgedRaftMessages(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]struct {
		mutualTLS bool
		testcluster.Options
	}{
		"masterauth": {false, testcluster.Options{Password: testnode.Secret, Nodes: 3}},
		"mutual TLS": {true, testcluster.Options{}},
		"everything": {true, testcluster.Options{Password: testnode.Secret, Flags: openToClients, SentinelPorts: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var c *testcluster.Cluster
			if dir := t.TempDir(); s.mutualTLS {
				c, _ = startNodeTLS(t, newAuthority(t, dir, "ca"), dir, s.Options)
			} else {
				c = testcluster.Start(t, s.Options)
			}
			c.Do("ACL", "SETUSER", "app", "on", ">x", "~app:*", "+@all")
			for _, byTLS := range []bool{false, true} {
				forge(t, c, byTLS)
			}
		})
	}
}

// forge sends each node the RPCs of a leader with a higher term, and checks that nothing changes.
func forge(t *testing.T, c *testcluster.Cluster, byTLS bool) {
	lead := c.Leader()
	lead.Do("SET", "k", "v")
	sum, term := c.CheckDigests(), testnode.MustStatus(t, lead).Term

	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	attacker := raft.NewNetworkTransport(attackLayer{l, byTLS}, 1, 2*time.Second, io.Discard)
	defer attacker.Close()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(lead.ID), Addr: []byte(lead.RaftAddr)}
	for _, n := range c.Nodes {
		id, addr := raft.ServerID(n.ID), raft.ServerAddress(n.RaftAddr)
		state := []byte("nothing")
		for what, send := range map[string]func() error{
			"append entries": func() error {
				return attacker.AppendEntries(id, addr, &raft.AppendEntriesRequest{RPCHeader: header, Term: 99, PrevLogEntry: 1, PrevLogTerm: 1,
					Entries: []*raft.Log{{Index: 2, Term: 99, Data: []byte("owned")}}, LeaderCommitIndex: 2}, &raft.AppendEntriesResponse{})
			},
			"request vote": func() error {
				return attacker.RequestVote(id, addr, &raft.RequestVoteRequest{RPCHeader: header, Term: 99, LastLogIndex: 1 << 40, LastLogTerm: 98}, &raft.RequestVoteResponse{})
			},
			"timeout now": func() error {
				return attacker.TimeoutNow(id, addr, &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
			},
			"install snapshot": func() error {
				return attacker.InstallSnapshot(id, addr, &raft.InstallSnapshotRequest{RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: 99,
					LastLogIndex: 1 << 40, LastLogTerm: 99, Size: int64(len(state))}, &raft.InstallSnapshotResponse{}, bytes.NewReader(state))
			},
		} {
			if err := send(); err == nil {
				t.Errorf("%s took a forged %s", n.ID, what)
			}
		}
	}
	if now := c.CheckDigests(); now != sum {
		t.Errorf("the state changed from %s to %s", sum, now)
	}
	if st := testnode.MustStatus(t, c.Leader()); st.Term != term || st.LeaderID != lead.ID {
		t.Errorf("%s led in term %d, %s leads in term %d", lead.ID, term, st.LeaderID, st.Term)
	}
}

// TestPasswords runs a cluster with requirepass and masterauth end to end, and tries to get in without them.
func TestPasswords(t *testing.T) {
	t.Parallel()
	launcher.Reserve(t, 5)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: testnode.Secret})
	lead := c.Leader()

	if out := operator.MustCluster(t, lead, "status", "--password", testnode.Secret); !strings.Contains(out, "leader "+lead.ID) {
		t.Errorf("status:\n%s", out)
	}
	operator.RefusedCluster(t, lead, "the node asks for a password", "status")
	operator.RefusedCluster(t, lead, "WRONGPASS", "transfer-leader", "--password", "guess")
	operator.MustCluster(t, lead, "transfer-leader", "--password", testnode.Secret)

	stranger := testcluster.New(t, testcluster.Options{Password: "guess", Unchecked: true}).Add()
	stranger.ID, stranger.Flags = "stranger", []string{"--join", lead.RespAddr}
	stranger.Launch()
	c.Await("the stranger is told why", func() bool { return strings.Contains(stranger.Log(), "it has another masterauth") })
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 3 {
		t.Errorf("%+v", st)
	}

	// Knowing the client password is not enough to add a node. The leader first checks masterauth on its peer port.
	insider := testcluster.New(t, testcluster.Options{Unchecked: true}).Add()
	insider.ID = "insider"
	insider.Launch("--masterauth", "guess")
	insider.AwaitUp()
	conn := c.Leader().Dial()
	if v, err := conn.Do("REDOUBT", "ADMIN", "join", joinRequest(insider)); err != nil || !strings.Contains(v.Str, "secrets (masterauth) differ") {
		t.Fatal(v, err)
	}
	c.Await("the secrets are found to differ", func() bool { return strings.Contains(insider.Log(), "masterauth") })
	if index := insider.InfoInt("raft", "raft_last_index"); index != 0 {
		t.Errorf("a node with another secret has log entries up to %d", index)
	}
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 3 {
		t.Errorf("%+v", st)
	}
}

// TestUnprotectedNodePort checks that a node refuses to expose its peer port without authentication.
func TestUnprotectedNodePort(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Unchecked: true})
	n := c.Add()
	_, port, _ := net.SplitHostPort(n.RaftAddr)
	n.RaftAddr = net.JoinHostPort("0.0.0.0", port)
	n.Launch("--bootstrap")
	if exit := n.Wait(); exit.Code != 1 || !strings.Contains(n.Log(), "set masterauth on every node, or node-tls yes, or listen on a loopback address") {
		t.Errorf("exit status %d: %s", exit.Code, n.Log())
	}
}

// authority signs certificates.
type authority struct {
	*testcert.Cert
	file string
}

func newAuthority(t *testing.T, dir, name string) *authority {
	ca := testcert.SelfSigned(t, name, time.Hour)
	file, _ := ca.Write(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
	return &authority{ca, file}
}

// issue writes a certificate for 127.0.0.1 and its key, and returns their paths.
func (a *authority) issue(dir, name string) (cert, key string) {
	return a.Issue(name, net.IPv4(127, 0, 0, 1)).Write(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
}

// TestTLSClients checks each tls-auth-clients mode with no, a trusted and an untrusted client certificate.
func TestTLSClients(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := newAuthority(t, dir, "ca")
	cert, key := ca.issue(dir, "node")
	clientCert, clientKey := ca.issue(dir, "client")
	foreignCert, foreignKey := newAuthority(t, dir, "foreign-ca").issue(dir, "foreign")

	for auth, tc := range map[string]struct{ none, own, foreign bool }{
		"yes":      {none: false, own: true, foreign: false},
		"optional": {none: true, own: true, foreign: false},
		"no":       {none: true, own: true, foreign: true},
	} {
		t.Run(auth, func(t *testing.T) {
			secure := testcluster.FreeAddr(t)
			_, port, _ := net.SplitHostPort(secure)
			c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: append(testnode.TLSFlags(ca.file, cert, key), "--tls-port", port, "--tls-auth-clients", auth)})
			c.Do("SET", "k", "v")
			for _, try := range []struct {
				what, cert, key string
				want            bool
			}{{"no certificate", "", "", tc.none}, {"an own certificate", clientCert, clientKey, tc.own}, {"a foreign certificate", foreignCert, foreignKey, tc.foreign}} {
				out, err := operator.RedisCLITLS(secure, ca.file, try.cert, try.key)
				if (err == nil && out == "v") != try.want {
					t.Errorf("redis-cli with %s: %q, %v; want %v", try.what, out, err, try.want)
				}
				got, err := goRedisTLS(t, secure, ca, try.cert, try.key)
				if (err == nil && got == "v") != try.want {
					t.Errorf("go-redis with %s: %q, %v; want %v", try.what, got, err, try.want)
				}
			}
		})
	}
}

func goRedisTLS(t *testing.T, addr string, ca *authority, cert, key string) (string, error) {
	t.Helper()
	conf := &tls.Config{RootCAs: ca.Pool()}
	if cert != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		testenv.Must(t, err)
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	rdb := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: conf, MaxRetries: -1, DialerRetries: 1})
	defer rdb.Close()
	return rdb.Get(context.Background(), "k").Result()
}

// startNodeTLS starts three nodes that use mutual TLS, and also returns the TLS client address of the first.
func startNodeTLS(t *testing.T, ca *authority, dir string, o testcluster.Options) (c *testcluster.Cluster, securePort string) {
	t.Helper()
	cert, key := ca.issue(dir, "node")
	o.Flags = slices.Concat(o.Flags, testnode.TLSFlags(ca.file, cert, key), []string{"--node-tls"})
	c = testcluster.New(t, o)
	for i := range 3 {
		n := c.Add()
		addr := testcluster.FreeAddr(t)
		_, port, _ := net.SplitHostPort(addr)
		n.Flags = []string{"--tls-port", port}
		if i == 0 {
			securePort = addr
			n.Flags = append(n.Flags, "--bootstrap")
		} else { // the join request uses TLS too
			n.Flags = append(n.Flags, "--join", securePort)
		}
		n.Launch()
	}
	c.AwaitVoters(3)
	return c, securePort
}

// TestTLSBetweenNodes runs a cluster with mutual TLS and checks that a node from another CA cannot join.
func TestTLSBetweenNodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := newAuthority(t, dir, "ca")
	c, securePort := startNodeTLS(t, ca, dir, testcluster.Options{})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2})
	load.AwaitAcks(pace.Scaled(100))
	moment := time.Now()
	lead := c.Leader()
	lead.Kill9()
	load.AwaitAckAfter(moment, lead.RespAddr)
	lead.Restart()
	c.AwaitVoters(3)
	record := load.Stop()
	record.Verify(c)

	other := newAuthority(t, dir, "other-ca")
	otherCert, otherKey := other.issue(dir, "other")
	stranger := testcluster.New(t, testcluster.Options{Unchecked: true, Flags: append(testnode.TLSFlags(other.file, otherCert, otherKey), "--node-tls")}).Add()
	stranger.ID, stranger.Flags = "stranger", []string{"--join", securePort}
	stranger.Launch()
	c.Await("the stranger is told why", func() bool { return strings.Contains(stranger.Log(), "certificate signed by unknown authority") })
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 3 {
		t.Errorf("%+v", st)
	}

	// A client cannot add it either, because the leader first connects to its peer port.
	if v, err := c.Leader().Try("REDOUBT", "ADMIN", "join", joinRequest(stranger)); !strings.Contains(v.Str, "unknown authority") {
		t.Errorf("%+v, %v", v, err)
	}
	if index := stranger.InfoInt("raft", "raft_last_index"); index != 0 {
		t.Errorf("a node with another authority's certificate has log entries up to %d", index)
	}
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 3 {
		t.Errorf("%+v", st)
	}
}

// joinRequest returns the JSON with which a node would ask to join.
func joinRequest(n *testcluster.Node) string {
	return fmt.Sprintf(`{"id": %q, "raft_addr": %q, "resp_addr": %q, "instance": %q, "level": %d}`,
		n.ID, n.RaftAddr, n.RespAddr, strings.Repeat("0", 32), fsm.LevelNewest)
}
