package sockio

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/turns"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// oneConn is a listener that always accepts the same connection.
type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

func acceptPaced(t *testing.T, q *turns.Queue) (server *tls.Conn, client net.Conn) {
	ours, theirs := socketPair(t)
	config := &tls.Config{Certificates: []tls.Certificate{testcert.SelfSigned(t, "server", time.Hour).Certificate}}
	accepted, err := (&tlsListener{oneConn{conn: ours}, config, q}).Accept()
	testenv.Must(t, err)
	return accepted.(*tls.Conn), theirs
}

func clientHello() []byte {
	near, far := net.Pipe()
	_ = far.Close()
	var hello bytes.Buffer
	_ = tls.Client(&diverted{near, &hello}, &tls.Config{InsecureSkipVerify: true}).Handshake()
	return hello.Bytes()
}

func TestAnUnfinishedHelloAsksForNoTurn(t *testing.T) {
	hello := clientHello()
	for _, sent := range []int{0, 5, len(hello) - 1} {
		server, client := acceptPaced(t, nil)
		send(t, client, hello[:sent])
		testenv.Must(t, server.SetDeadline(time.Now().Add(10*time.Millisecond)))
		if err := server.Handshake(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %d bytes: %v", sent, err)
		}
	}
}

func TestAHelloIsNotAnsweredWithoutATurn(t *testing.T) {
	server, client := acceptPaced(t, turns.NewQueue(0))
	send(t, client, clientHello())
	time.AfterFunc(30*time.Millisecond, func() { _ = server.Close() })
	_ = server.Handshake()
	if answer, _ := io.ReadAll(client); len(answer) > 0 {
		t.Errorf("the client got %d bytes", len(answer))
	}
}

func TestNothingIsComputedForAClientThatHasLeft(t *testing.T) {
	server, client := acceptPaced(t, turns.NewQueue(1))
	send(t, client, clientHello())
	testenv.Must(t, client.Close())
	if server.Handshake() == nil || server.ConnectionState().CipherSuite != 0 {
		t.Error("the handshake has begun")
	}
}

func TestTheWaitForATurnPutsOffDeadlines(t *testing.T) {
	server, client := acceptPaced(t, turns.NewQueue(1))
	pacing := &server.NetConn().(*recordConn).handshake
	testenv.Must(t, server.SetDeadline(time.Now().Add(-time.Minute)))
	pacing.Load().hold(nil, 2*time.Minute)
	go func() { _ = tls.Client(client, &tls.Config{InsecureSkipVerify: true}).Handshake() }()
	testenv.Must(t, server.Handshake())
	testenv.Eventually(t, "the pacing ends", func() bool { return pacing.Load() == nil })
}
