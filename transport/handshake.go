package transport

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// The messages of the handshake. Each side sends the prefix once, then messages:
//
//	 0          1               3
//	+----------+---------------+--------------------+
//	| type u8  | length u16 LE | body               |
//	+----------+---------------+--------------------+
//
//	hello    flags u8 (bit 0: has a secret) | purpose u8 | nonce 32 bytes (process.go) |
//	         cluster id, node id, instance: each length u8, bytes
//	proof    32 bytes: HMAC-SHA256 keyed by the secret over the role's label, the dialer's hello, the acceptor's hello
//	         and the TLS channel binding, each preceded by its length as u32 LE
//	accept   empty
//	refuse   code u8 | text
const (
	protocolVersion = 1
	prefixBytes     = 5

	msgHello   = 1
	msgProof   = 2
	msgAccept  = 3
	msgRefuse  = 4
	msgKeyFile = 5 // see key_file.go

	messageHeaderBytes  = 3
	nonceBytes          = 32
	proofBytes          = sha256.Size
	helloBytesMin       = 2 + nonceBytes + 3
	helloBytesMax       = helloBytesMin + 3*identityFieldBytesMax
	refusalTextBytesMax = 512

	flagSecret = 1 << 0

	// The role labels prevent one side's proof from being reflected as the other's.
	labelDialer   = "redoubt transport 1 dialer"
	labelAcceptor = "redoubt transport 1 acceptor"
)

// Purposes of a connection.
const (
	purposeRaft    = 1
	purposeCalls   = 2
	purposeAppend  = 3
	purposeInstall = 4
	purposeShard   = 5
)

// Refusal codes, which parseRefusal maps to sentinel errors.
const (
	refuseAuth     = 1
	refuseIdentity = 2
	refuseProtocol = 3
	refuseCopy     = 4
)

var magic = [4]byte{0xF5, 'R', 'D', 'T'} // cannot be the start of HTTP, RESP or TLS

type hello struct {
	hasSecret bool
	purpose   byte
	nonce     [nonceBytes]byte
	id        Identity
}

// encode returns the message body. The identity must have passed check.
func (h *hello) encode() []byte {
	b := make([]byte, 0, helloBytesMax)
	var flags byte
	if h.hasSecret {
		flags |= flagSecret
	}
	b = append(b, flags, h.purpose)
	b = append(b, h.nonce[:]...)
	for _, f := range []string{h.id.ClusterID, h.id.NodeID, h.id.Instance} {
		b = append(b, byte(len(f)))
		b = append(b, f...)
	}
	return b
}

// parseHello is strict, because the proofs rely on every hello having exactly one encoding.
func parseHello(b []byte) (hello, error) {
	var h hello
	if len(b) < helloBytesMin || len(b) > helloBytesMax {
		return h, fmt.Errorf("%w: a hello of %d bytes", ErrProtocol, len(b))
	}
	if b[0]&^flagSecret != 0 {
		return h, fmt.Errorf("%w: unknown hello flags %#x", ErrProtocol, b[0])
	}
	h.hasSecret = b[0]&flagSecret != 0
	h.purpose = b[1]
	if h.purpose < purposeRaft || h.purpose > purposeShard {
		return h, fmt.Errorf("%w: unknown purpose %d", ErrProtocol, h.purpose)
	}
	copy(h.nonce[:], b[2:])
	h.id.Process = processOf(h.nonce)
	b = b[2+nonceBytes:]
	for _, f := range []*string{&h.id.ClusterID, &h.id.NodeID, &h.id.Instance} {
		if len(b) == 0 || len(b)-1 < int(b[0]) {
			return h, fmt.Errorf("%w: a hello cut short", ErrProtocol)
		}
		*f, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	if len(b) != 0 {
		return h, fmt.Errorf("%w: bytes after the hello", ErrProtocol)
	}
	if err := h.id.check(); err != nil {
		return h, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	return h, nil
}

// prove computes the proof of the role that label names.
func prove(secret []byte, label string, dialer, acceptor, binding []byte) []byte {
	m := hmac.New(sha256.New, secret)
	for _, part := range [][]byte{[]byte(label), dialer, acceptor, binding} {
		m.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(part))))
		m.Write(part)
	}
	return m.Sum(nil)
}

func appendPrefix(b []byte) []byte {
	return append(append(b, magic[:]...), protocolVersion)
}

func appendMessage(b []byte, typ byte, body []byte) []byte {
	b = append(b, typ)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(body)))
	return append(b, body...)
}

func readPrefix(r io.Reader) error {
	var p [prefixBytes]byte
	if _, err := io.ReadFull(r, p[:]); err == io.EOF {
		return errSilent
	} else if err != nil {
		return handshakeError(err)
	}
	if [4]byte(p[:4]) != magic {
		hint := ""
		if p[0] == 0x15 || p[0] == 0x16 { // a TLS alert or handshake record
			hint = " (it speaks TLS, and this node has node-tls no, or no certificate)"
		}
		return fmt.Errorf("%w: the peer uses another protocol%s; its first bytes are %q", ErrProtocol, hint, p[:])
	}
	if p[4] != protocolVersion {
		return fmt.Errorf("%w: %w %d, this node speaks version %d", ErrProtocol, errVersion, p[4], protocolVersion)
	}
	return nil
}

// errSilent means that the peer closed the connection without sending anything, as probes and health checks do.
var errSilent = fmt.Errorf("%w: the peer closed the connection without sending anything", ErrDial)

// errVersion means that the peer is an incompatible Redoubt release. Unlike a client of another protocol, it is sent
// the reason.
var errVersion = errors.New("the peer speaks version")

// readMessage reads one message of type want. A refusal in its place becomes an error that carries the peer's text.
func readMessage(r io.Reader, want byte) ([]byte, error) {
	var head [messageHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, handshakeError(err)
	}
	n := int(binary.LittleEndian.Uint16(head[1:]))
	switch {
	case head[0] != want && head[0] != msgRefuse:
		return nil, fmt.Errorf("%w: got handshake message %d, expected %d", ErrProtocol, head[0], want)
	case n > messageBytesMax(head[0]):
		return nil, fmt.Errorf("%w: handshake message %d of %d bytes", ErrProtocol, head[0], n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, handshakeError(err)
	}
	if head[0] == msgRefuse {
		return nil, parseRefusal(body)
	}
	return body, nil
}

func messageBytesMax(typ byte) int {
	switch typ {
	case msgHello:
		return helloBytesMax
	case msgProof:
		return proofBytes
	case msgKeyFile:
		return 1 + keyPathBytesMax
	case msgRefuse:
		return 1 + refusalTextBytesMax
	}
	return 0
}

// encodeRefusal returns the refusal message for err.
func encodeRefusal(err error) []byte {
	code := byte(refuseProtocol)
	switch {
	case errors.Is(err, ErrAuth):
		code = refuseAuth
	case errors.Is(err, ErrCopy):
		code = refuseCopy
	case errors.Is(err, ErrRefused):
		code = refuseIdentity
	}
	text := truncateUTF8(strings.ToValidUTF8(refusalText(err), "?"), refusalTextBytesMax)
	return appendMessage(nil, msgRefuse, append([]byte{code}, text...))
}

// refusalText strips the sentinel's prefix from the error text, since the peer adds its own.
func refusalText(err error) string {
	text := err.Error()
	for _, s := range []error{ErrAuth, ErrRefused, ErrCopy, ErrProtocol} {
		text = strings.TrimPrefix(text, s.Error()+": ")
	}
	return text
}

// peerRefusal is a refusal received from the peer. It is not echoed back.
type peerRefusal struct {
	kind error
	text string
}

func (e *peerRefusal) Error() string { return fmt.Sprintf("%v: the peer says: %s", e.kind, e.text) }
func (e *peerRefusal) Unwrap() error { return e.kind }

// Is recognizes some errors by their texts, because they have no refusal codes of their own.
func (e *peerRefusal) Is(target error) bool {
	if errors.Is(e.kind, ErrAuth) {
		return target == ErrNoKey && strings.HasPrefix(e.text, noKeyText) ||
			target == ErrPlainRefused && strings.HasPrefix(e.text, plainRefusedText)
	}
	return errors.Is(e.kind, ErrRefused) &&
		(target == ErrStarting && e.text == startingText || target == ErrRetired && strings.Contains(e.text, retiredText))
}

func parseRefusal(body []byte) error {
	if len(body) == 0 {
		return fmt.Errorf("%w: an empty refusal", ErrProtocol)
	}
	e := &peerRefusal{kind: ErrProtocol, text: printable(body[1:])}
	switch body[0] {
	case refuseAuth:
		e.kind = ErrAuth
	case refuseIdentity:
		e.kind = ErrRefused
	case refuseCopy:
		e.kind = ErrCopy
	}
	return e
}
