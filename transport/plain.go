package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// A node with TLSConfig.Optional takes TLS and plain text at one port, and tells them apart by the first byte. It dials
// with TLS, and falls back to plain text if the peer hangs up on that.
//
// A hang-up proves nothing, because anybody on the way can cause one. So such a node also says in its plain hello that
// it takes TLS, which the proofs cover, and a dialer that has TLS never goes on in plain text after that hello.

// tlsHandshakeRecord is the first byte that a TLS client sends.
const tlsHandshakeRecord = 0x16

// tlsMark begins the nonce of an acceptor that takes TLS too. The hello has no room for it elsewhere, because release
// 1.2.0 rejects unknown flags. One random nonce in 16 million begins so, which costs a failed dial.
const tlsMark = "TLS"

// plainRefusedText identifies ErrPlainRefused on the wire, and must not change.
const plainRefusedText = "plain text is refused, because all members have used TLS"

var (
	errTakesTLS = wrongForm{fmt.Errorf("%w: the peer takes TLS, so plain text is not used", ErrDial)}
	// ErrPlainRefused is the ErrAuth for a node without TLS and one that refuses plain text. Both sides get it.
	ErrPlainRefused = fmt.Errorf("%w: %s: give the node without "+
		"TLS release 1.3.0 or later, tls-cert-file and tls-key-file, and leave out node-tls; or allow plain text again "+
		"with CONFIG SET node-allow-plain-text yes at a member that uses TLS", ErrAuth, plainRefusedText)
)

// wrongForm is the error of a dial that might succeed with TLS in place of plain text, or the other way round.
type wrongForm struct{ error }

func (e wrongForm) Unwrap() error { return e.error }

func isWrongForm(err error) bool {
	_, is := errors.AsType[wrongForm](err)
	return is
}

// plainText is what a Transport knows about connections without TLS.
type plainText struct {
	refused atomic.Bool // see RefusePlain

	mu sync.Mutex
	// addrs has the addresses that are dialed in plain text first. That saves two round trips of a heartbeat's
	// patience, and a warning in the peer's log.
	addrs map[string]bool
}

func (p *plainText) comesFirst(addr string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addrs[addr]
}

func (p *plainText) setFirst(addr string, first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addrs == nil || len(p.addrs) >= shardConnsMax {
		p.addrs = map[string]bool{}
	}
	p.addrs[addr] = first
}

// RefusePlain sets whether connections need TLS, and closes those that then lack it. Connections between shards are
// exempt, because a shard does not know whether all nodes of all others have TLS.
func (t *Transport) RefusePlain(refuse bool) {
	t.plain.refused.Store(refuse)
	t.drop(func(s *stream) bool { return s.checkForm() != nil })
}

// checkForm applies RefusePlain. A handshake must call it once the stream is in Transport.streams, or under the lock
// that puts it there, so that no stream escapes both this check and that of RefusePlain.
func (s *stream) checkForm() error {
	if !s.secure && s.purpose != purposeShard && s.t.plain.refused.Load() {
		return ErrPlainRefused
	}
	return nil
}

// PlainPeers returns the peer of each admitted connection that lacks TLS, except for the streams that this node's raft
// has dialed. Those of other shards are returned apart.
func (t *Transport) PlainPeers() (own, otherShards []Identity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.streams {
		switch {
		case s.secure, !s.admitted.Load(), s.checkForm() != nil:
		case s.carriesRaft() && !s.inbound: // Nobody reads an idle one, so it outlives the peer's process by seconds.
		case s.purpose == purposeShard:
			otherShards = append(otherShards, s.peer)
		default:
			own = append(own, s.peer)
		}
	}
	return own, otherShards
}

// peek waits for the first byte of a connection, and returns a connection from which that byte is still to be read. A
// socket is returned as it is, because package sockio is fast only on a bare one.
func peek(raw net.Conn) (first byte, conn net.Conn, err error) {
	var b [1]byte
	if socket, ok := raw.(syscall.Conn); ok {
		conn, err = raw, peekSocket(socket, b[:])
	} else {
		_, err = io.ReadFull(raw, b[:])
		conn = replayConn{raw, io.MultiReader(bytes.NewReader(b[:]), raw)}
	}
	if err == io.EOF {
		return 0, nil, errSilent
	} else if err != nil {
		return 0, nil, dialError(err)
	}
	return b[0], conn, nil
}

func peekSocket(socket syscall.Conn, b []byte) error {
	rc, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var n int
	if waitErr := rc.Read(func(fd uintptr) bool {
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, _, err = syscall.Recvfrom(int(fd), b, syscall.MSG_PEEK)
		}
		return err != syscall.EAGAIN
	}); waitErr != nil {
		return waitErr
	}
	if err == nil && n == 0 {
		return io.EOF
	}
	return err
}

// replayConn is a connection whose input comes from a reader.
type replayConn struct {
	net.Conn
	input io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.input.Read(b) }
