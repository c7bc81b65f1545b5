package transport

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
)

// handshake authenticates an established TCP or TLS connection whose deadline is already set. It never reads ahead, so
// the connection can be passed on without a buffer.
type handshake struct {
	rw      io.ReadWriter
	secret  []byte
	binding []byte // TLS channel binding, empty on plain TCP
	self    Identity
	// sparesTLS is set if the connection is plain although this side has TLS. See tlsMark.
	sparesTLS bool
	// alternate is a second secret that the acceptor takes. It then proves itself with that one too.
	alternate []byte
	// keyFiles is that of Config. With requiresKey, a peer that does not prove this node's key file is refused.
	keyFiles    KeyFiles
	requiresKey bool
	// claimed is who the acceptor has said it is, before any proof.
	claimed Identity
	// onShard, if set, is called by the acceptor as soon as a hello names purposeShard.
	onShard func()
	// admit registers the connection as authenticated. The acceptor calls it after the dialer's proof, before verify.
	admit func(peer Identity, purpose byte) error
	// verify decides whether to accept the authenticated peer.
	verify func(peer Identity) error
}

// dial runs the dialing side and returns the acceptor's identity.
func (s *handshake) dial(purpose byte) (Identity, error) {
	own, err := s.hello(purpose, false)
	if err != nil {
		return Identity{}, err
	}
	ownRaw := own.encode()
	if err := s.write(appendMessage(appendPrefix(nil), msgHello, ownRaw)); err != nil {
		return Identity{}, err
	}
	if err := readPrefix(s.rw); err != nil {
		if errors.Is(err, ErrDial) && !errors.Is(err, ErrTimeout) { // a TLS listener hangs up on plain text
			err = wrongForm{fmt.Errorf("%w; is TLS set on both nodes (node-tls), or on neither?", err)}
		}
		return Identity{}, err
	}
	peer, peerRaw, err := s.readHello()
	if err != nil {
		return Identity{}, err
	}
	s.claimed = peer.id
	if peer.purpose != purpose || peer.nonce == own.nonce {
		return Identity{}, fmt.Errorf("%w: the response does not match this hello", ErrProtocol)
	}
	if s.sparesTLS && string(peer.nonce[:len(tlsMark)]) == tlsMark {
		return Identity{}, errTakesTLS
	}
	if err := s.checkSecretFlag(peer.hasSecret); err != nil {
		return Identity{}, err
	}
	if err := s.exchangeKeys((*keyExchange).asDialer, &peer, ownRaw, peerRaw); err != nil {
		return Identity{}, err
	}
	if err := s.write(appendMessage(nil, msgProof, prove(s.secret, labelDialer, ownRaw, peerRaw, s.binding))); err != nil {
		return Identity{}, err
	}
	if err := s.checkProof(labelAcceptor, ownRaw, peerRaw); err != nil {
		return Identity{}, s.refuse(err)
	}
	if _, err := readMessage(s.rw, msgAccept); err != nil {
		if errors.Is(err, ErrRefused) {
			_ = s.verify(peer.id) // the peer is authenticated, and Verify may need to learn about it
		}
		return Identity{}, err
	}
	if err := s.verifyPeer(peer.id); err != nil {
		return Identity{}, ownRefusal(s.refuse(err))
	}
	return peer.id, s.write(appendMessage(nil, msgAccept, nil))
}

// ownRefusal returns what the caller gets if the dialer has refused the acceptor. A caller takes ErrCopy to mean that
// its own node is the copy, and stops that node. So the refusal of another node's copy must not match ErrCopy.
func ownRefusal(err error) error {
	if errors.Is(err, ErrCopy) {
		return fmt.Errorf("%w: a copy answers there: %s", ErrRefused, refusalText(err))
	}
	return err
}

// accept runs the accepting side. It passes the dialer's identity and purpose to admit.
func (s *handshake) accept() error {
	if err := readPrefix(s.rw); err != nil {
		if errors.Is(err, errVersion) {
			_ = s.write(appendPrefix(nil))
			return s.refuse(err)
		}
		return err // reveal nothing to a client of another protocol
	}
	peer, peerRaw, err := s.readHello()
	if err != nil {
		return err
	}
	if peer.purpose == purposeShard && s.onShard != nil {
		s.onShard()
	}
	own, err := s.hello(peer.purpose, s.sparesTLS)
	if err != nil {
		return err
	}
	ownRaw := own.encode()
	if err := s.write(appendMessage(appendPrefix(nil), msgHello, ownRaw)); err != nil {
		return err
	}
	if err := s.checkSecretFlag(peer.hasSecret); err != nil {
		return err
	}
	if err := s.exchangeKeys((*keyExchange).asAcceptor, &peer, peerRaw, ownRaw); err != nil {
		return err
	}
	if err := s.checkProof(labelDialer, peerRaw, ownRaw); err != nil {
		return s.refuse(err)
	}
	if err := s.sendVerdict(peer, prove(s.secret, labelAcceptor, peerRaw, ownRaw, s.binding)); err != nil {
		return err
	}
	_, err = readMessage(s.rw, msgAccept)
	return err
}

// sendVerdict sends an authenticated dialer our proof, followed by an acceptance or a refusal.
func (s *handshake) sendVerdict(peer hello, ownProof []byte) error {
	msg := appendMessage(nil, msgProof, ownProof)
	verdict := s.admit(peer.id, peer.purpose)
	if verdict == nil {
		verdict = s.verifyPeer(peer.id)
	}
	if verdict != nil {
		_ = s.write(append(msg, encodeRefusal(verdict)...)) // best effort
		return verdict
	}
	return s.write(appendMessage(msg, msgAccept, nil))
}

func (s *handshake) hello(purpose byte, takesTLS bool) (hello, error) {
	var marks [2]string
	if takesTLS {
		marks[0] = tlsMark
	}
	if s.keyFiles != nil {
		marks[1] = keyMark
	}
	h := hello{hasSecret: len(s.secret) > 0, purpose: purpose, nonce: newNonce(s.self.Process, marks[:]...), id: s.self}
	if err := h.id.check(); err != nil {
		return h, fmt.Errorf("%w: this node's own identity: %w", ErrConfig, err)
	}
	return h, nil
}

func (s *handshake) readHello() (hello, []byte, error) {
	raw, err := readMessage(s.rw, msgHello)
	if err != nil {
		return hello{}, nil, err
	}
	h, err := parseHello(raw)
	return h, raw, err
}

// checkSecretFlag fails if only one side has a secret. Both sides detect that, so no refusal is sent.
func (s *handshake) checkSecretFlag(peerHas bool) error {
	switch has := len(s.secret) > 0; {
	case has && !peerHas:
		return fmt.Errorf("%w: this node has a secret (masterauth), the peer has none", ErrAuth)
	case !has && peerHas:
		return fmt.Errorf("%w: the peer has a secret (masterauth), this node has none", ErrAuth)
	}
	return nil
}

// checkProof reads the peer's proof and compares it in constant time.
func (s *handshake) checkProof(label string, dialer, acceptor []byte) error {
	got, err := readMessage(s.rw, msgProof)
	if err != nil {
		return err
	}
	matches := func(secret []byte) bool { return hmac.Equal(got, prove(secret, label, dialer, acceptor, s.binding)) }
	switch {
	case matches(s.secret):
	case len(s.alternate) > 0 && matches(s.alternate):
		s.secret = s.alternate
	default:
		return fmt.Errorf("%w: the nodes' secrets (masterauth) differ", ErrAuth)
	}
	return nil
}

func (s *handshake) verifyPeer(peer Identity) error {
	err := s.verify(peer)
	if err != nil && !isAny(err, ErrRefused, ErrAuth) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return err
}

// refuse sends err to the peer, unless it came from the peer or from the network, and returns it.
func (s *handshake) refuse(err error) error {
	if _, fromPeer := errors.AsType[*peerRefusal](err); !fromPeer && !errors.Is(err, ErrDial) {
		_ = s.write(encodeRefusal(err)) // best effort
	}
	return err
}

func (s *handshake) write(b []byte) error {
	if _, err := s.rw.Write(b); err != nil {
		return handshakeError(err)
	}
	return nil
}
