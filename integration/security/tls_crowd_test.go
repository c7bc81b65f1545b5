package security

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// writeRSACertificate returns a file with a certificate and its key. RSA costs a server far more than its clients.
func writeRSACertificate(t *testing.T) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	testenv.Must(t, err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	testenv.Must(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})...)
	file := filepath.Join(t.TempDir(), "rsa.pem")
	testenv.Must(t, os.WriteFile(file, text, 0o600))
	return file
}

func TestCrowdOfHandshakes(t *testing.T) {
	testenv.FullOnly(t, "TestAHelloIsNotAnsweredWithoutATurn")
	file := writeRSACertificate(t)
	addrs := map[string]string{}
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, StandalonePorts: true, DefaultTimeouts: true, Password: "secret",
		Flags: []string{"--raft-profile", "lan", "--tls-cert-file", file, "--tls-key-file", file, "--tls-auth-clients", "no"},
		Prepare: func(n *testcluster.Node) {
			for _, flag := range []string{"--tls-port", "--tls-http-api-port"} {
				addrs[n.ID+flag] = testcluster.FreeAddr(t)
				_, port, _ := net.SplitHostPort(addrs[n.ID+flag])
				n.Flags = append(n.Flags, flag, port)
			}
		},
	})
	leader := c.Leader()
	term := leader.InfoInt("raft", "raft_term")
	t.Run("node", func(t *testing.T) {
		writeBesideCrowd(t, leader.Dial(), addrs[leader.ID+"--tls-port"], "AUTH secret\r\n")
	})
	t.Run("HTTP", func(t *testing.T) {
		writeBesideCrowd(t, leader.Dial(), addrs[leader.ID+"--tls-http-api-port"],
			"GET /ping HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer secret\r\n\r\n")
	})
	t.Run("proxy", func(t *testing.T) {
		p := c.StartProxy("--listen-cert", file, "--listen-key", file)
		nc, err := tls.Dial("tcp", p.Addr, &tls.Config{InsecureSkipVerify: true})
		testenv.Must(t, err)
		defer nc.Close()
		writer := respclient.NewConn(nc)
		talk.MustDo(t, writer, "AUTH", "secret")
		writeBesideCrowd(t, writer, p.Addr, "AUTH secret\r\n")
	})
	if now := c.Leader().InfoInt("raft", "raft_term"); now != term {
		t.Errorf("the term has risen from %d to %d", term, now)
	}
}

// writeBesideCrowd writes until all members of a crowd have logged in. Others stall in their handshakes meanwhile.
func writeBesideCrowd(t *testing.T, writer *respclient.Conn, addr, login string) {
	const members, stalling = 5000, 200
	sockets := make([]net.Conn, stalling+members)
	for i := range sockets {
		var err error
		sockets[i], err = net.Dial("tcp", addr)
		testenv.Must(t, err)
		defer sockets[i].Close()
	}
	for i, nc := range sockets[:stalling] {
		const beginning = "\x16\x03\x01\x02\x00\x01\x00"
		_, _ = io.WriteString(nc, beginning[:i%len(beginning)])
	}
	began := time.Now()
	results := make(chan error, members)
	for _, nc := range sockets[stalling:] {
		go func() { results <- logInWithTLS(nc, login) }()
	}
	var longest time.Duration
	for len(results) < members {
		sent := time.Now()
		_, err := respclient.Check(writer.Do("INCR", "n"))
		testenv.Must(t, err)
		longest = max(longest, time.Since(sent))
		time.Sleep(20 * time.Millisecond)
	}
	for range members {
		testenv.Must(t, <-results)
	}
	t.Logf("all are in after %v; the longest write took %v, with this process's own delays", time.Since(began), longest)
}

func logInWithTLS(nc net.Conn, login string) error {
	_ = nc.SetDeadline(time.Now().Add(2 * time.Minute))
	secure := tls.Client(nc, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	if _, err := io.WriteString(secure, login); err != nil {
		return err
	}
	line, err := bufio.NewReader(secure).ReadString('\n')
	if err == nil && !strings.HasSuffix(line, "OK\r\n") {
		return fmt.Errorf("the login got %q", line)
	}
	return err
}
