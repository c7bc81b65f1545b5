package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Match these errors with errors.Is. NeverSent identifies those after which a call is safe to retry.
var (
	// ErrClosed means that the transport or the raft layer is closed. It wraps net.ErrClosed.
	ErrClosed = fmt.Errorf("transport: closed: %w", net.ErrClosed)
	// ErrConfig means that the configuration is invalid.
	ErrConfig = errors.New("transport: bad configuration")
	// ErrInsecure means that Listen was given a non-loopback address with neither a secret nor TLS.
	ErrInsecure = errors.New("transport: refusing to listen unprotected")
	// ErrDial means that connecting or the handshake failed with a network error. Nothing was sent.
	ErrDial = errors.New("transport: cannot connect")
	// ErrAuth means that the secrets differ, that only one side has a secret, that TLS verification failed, or that one
	// side refuses plain text or requires its key file.
	ErrAuth = errors.New("transport: authentication failed")
	// ErrStranger comes with the ErrAuth for a node that says it is neither its Target nor in this node's cluster.
	ErrStranger = errors.New("the node at that address is not of this cluster")
	// ErrRefused means that an authenticated connection was rejected, by a Verify function or at ConnsMax.
	ErrRefused = errors.New("transport: refused")
	// ErrCopy is the ErrRefused for a process that runs on a copy of another one's data directory. A call returns it
	// only if the caller is that process.
	ErrCopy = fmt.Errorf("%w as a copy", ErrRefused)
	// ErrStarting is a temporary ErrRefused from a node that is still starting and cannot verify peers yet.
	ErrStarting = fmt.Errorf("%w: %s", ErrRefused, startingText)
	// ErrOtherInstance comes with the ErrRefused for a node that runs on another data directory than its Target names.
	ErrOtherInstance = errors.New("known with other data")
	// ErrOlder comes with the ErrRefused for a peer whose release is too old.
	ErrOlder = errors.New(release.AdviceOlder)
	// ErrRetired matches the refusal of a peer that has answered with RefuseRetired.
	ErrRetired = errors.New("transport: this node's data directory has been replaced")
	// ErrProtocol means that the peer violated the protocol. A call returns it only from the handshake, when nothing
	// has been sent yet.
	ErrProtocol = errors.New("transport: protocol error")
	// ErrTimeout means that the deadline passed. The request may or may not have been executed.
	ErrTimeout = errors.New("transport: timed out")
	// ErrLost means that the connection broke during the call. The request may or may not have been executed.
	ErrLost = errors.New("transport: connection lost")
	// ErrBusy means that a limit on calls or queued bytes was hit, here or at the peer. The request was not executed.
	ErrBusy = errors.New("transport: too many calls in flight")
	// ErrTooLarge means that the request exceeds a size limit. It was not sent.
	ErrTooLarge = errors.New("transport: request too large")
	// ErrBackoff means that the previous connection failed a moment ago, and comes with the cause. Nothing was sent.
	ErrBackoff = errors.New("transport: not dialing again yet")
)

// These texts identify ErrStarting and ErrRetired on the wire, and must not change.
const (
	startingText = "this node is starting"
	retiredText  = "was removed and has since rejoined with other data"
)

// RefuseRetired returns the error with which Verify refuses a data directory that another one has replaced.
func RefuseRetired(peer Identity) error {
	return fmt.Errorf("node %s %s: the data directory of instance %s is out of date", peer.NodeID, retiredText, peer.Instance)
}

// Cure returns the cause and the cure of an ErrAuth that no secret or certificate is to blame for. For every other
// error it returns "".
func Cure(err error) string {
	for _, known := range []error{ErrPlainRefused, ErrNoKey} {
		if errors.Is(err, known) {
			return refusalText(known)
		}
	}
	return ""
}

// RemoteError is an error returned by the peer's handler.
type RemoteError struct {
	Text string
}

// Error returns the handler's text.
func (e *RemoteError) Error() string { return "remote: " + e.Text }

// NeverSent reports whether a call that failed with err was certainly not executed by the peer. It returns false for
// errors that it does not know.
func NeverSent(err error) bool {
	return unreachable(err) || isAny(err, ErrBackoff, ErrBusy, ErrTooLarge)
}

// unreachable reports whether err means that no connection was established, so that nothing was sent.
func unreachable(err error) bool { return isAny(err, ErrDial, ErrAuth, ErrRefused, ErrProtocol) }

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// truncateUTF8 shortens s to at most n bytes without splitting a character.
func truncateUTF8(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// printable sanitizes text from a peer for terminals and logs.
func printable(b []byte) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(string(b), "?"))
}

// handshakeError maps an I/O error during the handshake to ErrAuth or ErrDial.
func handshakeError(err error) error {
	if isTLSAlert(err) {
		return fmt.Errorf("%w: TLS: the peer says: %w", ErrAuth, err)
	}
	return dialError(err)
}

func dialError(err error) error {
	switch {
	case isAny(err, os.ErrDeadlineExceeded, context.DeadlineExceeded), isTimeout(err):
		return fmt.Errorf("%w: %w", ErrDial, ErrTimeout)
	case isAny(err, io.EOF, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: the peer closed the connection in the handshake", ErrDial)
	}
	return fmt.Errorf("%w: %w", ErrDial, err)
}

func isTimeout(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	return ok && ne.Timeout()
}

// isTLSAlert recognizes the form in which crypto/tls reports an alert from the peer.
func isTLSAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

func isConnClosed(err error) bool {
	return isAny(err, io.EOF, net.ErrClosed, syscall.EPIPE, syscall.ECONNRESET)
}

func isNetworkError(err error) bool {
	return !isTLSAlert(err) && (isConnClosed(err) || isTimeout(err) ||
		isAny(err, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, context.DeadlineExceeded, context.Canceled))
}

func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// headerError keeps io.EOF only if the stream ended between messages, before any part of a header was read.
func headerError(part []byte, err error) error {
	if err == io.EOF && len(part) > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// connError maps the error of an established stream to ErrProtocol, ErrTimeout or ErrLost.
func connError(err error) error {
	if errors.Is(err, ErrProtocol) || errors.Is(err, ErrTimeout) {
		return err
	}
	if isTimeout(err) {
		return ErrTimeout
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}
