package transport

import (
	"crypto/hmac"
	"fmt"
	"slices"
)

// Nodes without a secret run on one machine, where any process can reach their loopback ports. Such a node proves that
// it can read a file in its peer's data directory, and so could read all data anyway (docs/adr/0096). The exchange
// comes between the hellos and the proofs of the secret, if both hellos have keyMark:
//
//	dialer                                  acceptor
//	  | <--- key file ------------------------ |
//	  | ---- key file, proof ----------------> |   made with the acceptor's key
//	  | <--- proof --------------------------- |   made with the dialer's key, if the dialer's proof was valid
//
//	key file   flags u8 (bit 0: the sender requires the proof) | absolute path
//
// A side that cannot read the other's key sends zeros as its proof. Whether the handshake goes on is then up to each
// side.

const (
	// keyMark follows the place of tlsMark in the nonce of a node that has a key file, for the same reason.
	keyMark = "KEY"

	flagRequiresKey = 1 << 0
	keyPathBytesMax = 4096

	labelKeyDialer   = "redoubt transport 1 key of the acceptor"
	labelKeyAcceptor = "redoubt transport 1 key of the dialer"

	// noKeyText identifies ErrNoKey on the wire, and must not change.
	noKeyText = "a cluster with a password and no masterauth admits only nodes that can read each other's data directories"
)

// ErrNoKey is the ErrAuth for two nodes of which one requires the proof of its key file, and does not get it.
var ErrNoKey = fmt.Errorf("%w: %s: run all nodes with release 1.3.0 or later, as one user and in one file system, or "+
	"give all of them one masterauth", ErrAuth, noKeyText)

// KeyFiles is what a node without a secret needs to prove itself. Its methods must be safe for concurrent use.
type KeyFiles interface {
	// Own returns this node's key, and the file in which other processes find it.
	Own() (path string, key []byte)
	// Read returns a peer's key, or nil. Nothing has vouched for the path of its file, and Read must not block for long.
	Read(path string, peer Identity) []byte
	// Due is asked before each handshake until the proof is required. If it returns true, RequireKey is called.
	Due() bool
}

// RequireKey refuses the peers that do not prove this node's key file from now on, and closes their connections.
func (t *Transport) RequireKey() {
	if t.cfg.KeyFiles != nil && !t.keyRequired.Swap(true) {
		t.drop(func(s *stream) bool { return !s.peer.ProvedKey })
	}
}

// requiresKey must be called without a lock.
func (t *Transport) requiresKey() bool {
	if t.cfg.KeyFiles != nil && !t.keyRequired.Load() && t.cfg.KeyFiles.Due() {
		t.RequireKey()
	}
	return t.keyRequired.Load()
}

// checkKey applies RequireKey to a handshake that had begun before. It must be called under the lock that puts the
// stream into Transport.streams.
func (s *stream) checkKey() error {
	if !s.peer.ProvedKey && s.t.keyRequired.Load() {
		return ErrNoKey
	}
	return nil
}

// keyExchange is one side's part in the exchange.
type keyExchange struct {
	*handshake
	peer *Identity // gets ProvedKey and RequiresKey
	// dialer and acceptor are what the proofs cover of each side: its hello, and then its message about the key file.
	dialer, acceptor []byte
}

// exchangeKeys runs one side of the exchange, unless one of the nodes has no key file. It returns ErrNoKey if this node
// requires a proof that the peer has not given.
func (s *handshake) exchangeKeys(side func(*keyExchange) error, peer *hello, dialer, acceptor []byte) error {
	if s.keyFiles != nil && string(peer.nonce[len(tlsMark):][:len(keyMark)]) == keyMark {
		if err := side(&keyExchange{s, &peer.id, dialer, acceptor}); err != nil {
			return err
		}
	}
	if s.requiresKey && !peer.id.ProvedKey {
		return s.refuse(ErrNoKey)
	}
	return nil
}

func (x *keyExchange) asDialer() error {
	path, err := x.readKeyFile(&x.acceptor)
	if err != nil {
		return err
	}
	msg := x.keyFileMessage(&x.dialer)
	proof := x.prove(x.keyFiles.Read(path, *x.peer), labelKeyDialer)
	if err := x.write(appendMessage(msg, msgProof, proof)); err != nil {
		return err
	}
	return x.checkProof(labelKeyAcceptor)
}

func (x *keyExchange) asAcceptor() error {
	if err := x.write(x.keyFileMessage(&x.acceptor)); err != nil {
		return err
	}
	path, err := x.readKeyFile(&x.dialer)
	if err == nil {
		err = x.checkProof(labelKeyDialer)
	}
	if err != nil {
		return err
	}
	var key []byte
	if x.peer.ProvedKey { // A stranger cannot make this node open a file.
		key = x.keyFiles.Read(path, *x.peer)
	}
	return x.write(appendMessage(nil, msgProof, x.prove(key, labelKeyAcceptor)))
}

// keyFileMessage returns this node's message, and adds its body to what the proofs cover.
func (x *keyExchange) keyFileMessage(covered *[]byte) []byte {
	path, _ := x.keyFiles.Own()
	body := append([]byte{0}, path[:min(len(path), keyPathBytesMax)]...)
	if x.requiresKey {
		body[0] |= flagRequiresKey
	}
	*covered = slices.Concat(*covered, body)
	return appendMessage(nil, msgKeyFile, body)
}

// readKeyFile reads the peer's message, and adds its body to what the proofs cover.
func (x *keyExchange) readKeyFile(covered *[]byte) (path string, err error) {
	body, err := readMessage(x.rw, msgKeyFile)
	if err != nil {
		return "", err
	}
	if len(body) == 0 {
		return "", fmt.Errorf("%w: an empty message about the key file", ErrProtocol)
	}
	*covered = slices.Concat(*covered, body)
	x.peer.RequiresKey = body[0]&flagRequiresKey != 0
	return string(body[1:]), nil
}

// prove returns zeros if there is no key.
func (x *keyExchange) prove(key []byte, label string) []byte {
	if len(key) == 0 {
		return make([]byte, proofBytes)
	}
	return prove(key, label, x.dialer, x.acceptor, x.binding)
}

// checkProof reads the peer's proof of this node's key, and records whether it is valid.
func (x *keyExchange) checkProof(label string) error {
	got, err := readMessage(x.rw, msgProof)
	_, key := x.keyFiles.Own()
	x.peer.ProvedKey = err == nil && len(key) > 0 && hmac.Equal(got, x.prove(key, label))
	x.peer.RequiresKey = x.peer.RequiresKey && x.peer.ProvedKey
	return err
}
