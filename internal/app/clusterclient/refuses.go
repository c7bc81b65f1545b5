package clusterclient

import (
	"crypto/tls"
	"errors"
	"slices"
)

// IsLockedOut reports whether an error shows that a server runs, but that it and this client do not accept each other.
// That server may be the node that was meant, or a stranger at its address.
func IsLockedOut(err error) bool {
	known := []error{ErrPassword, errSpeaksTLS, errNoTLS, errWantsCert, errRefusesCert}
	refused := errors.As(err, new(*Refusal)) && !isLoading(err)
	return refused || errors.As(err, new(LoginError)) || errors.As(err, new(*tls.CertificateVerificationError)) ||
		slices.ContainsFunc(known, func(target error) bool { return errors.Is(err, target) })
}
