package client

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/terminal"
)

// Environment variables keep the password out of the process list and of the shell's history. The second one is
// redis-cli's.
const (
	PasswordEnv      = "REDOUBT_PASSWORD"
	RedisPasswordEnv = "REDISCLI_AUTH"
)

// Check validates the flags, reads the password from the environment and picks the address to use.
func (a *Admin) Check() error {
	if err := terminal.CheckOutput(a.Output); err != nil {
		return err
	}
	if (a.Options.Files.Cert == "") != (a.Options.Files.Key == "") {
		return errors.New("--cert and --key must be used together")
	}
	if !a.Options.TLS && (a.Options.Files.Cert != "" || a.Options.Files.CA != "") {
		return errors.New("--cacert, --cert and --key need --tls")
	}
	a.Options.Password = cmp.Or(a.Options.Password, os.Getenv(PasswordEnv), os.Getenv(RedisPasswordEnv))
	if a.Options.User != "" && a.Options.Password == "" {
		return errors.New("--user needs a password: --password or the environment variable " + PasswordEnv)
	}
	return a.chooseAddr()
}

const (
	defaultPort = "6379"
	pingTimeout = 2 * time.Second // per address, when several are given
)

// chooseAddr adds the default port to --addr. Given several addresses, it picks the first that answers.
func (a *Admin) chooseAddr() error {
	addrs := strings.FieldsFunc(a.Addr, func(r rune) bool { return r == ',' || r == ' ' })
	for i := range addrs {
		var err error
		if addrs[i], err = WithPort(addrs[i]); err != nil {
			return fmt.Errorf("--addr takes host or host:port: %w", err)
		}
	}
	switch len(addrs) {
	case 0:
		return errors.New("--addr is empty: it takes host or host:port")
	case 1:
		a.Addr = addrs[0]
		return nil
	}
	var errs []error
	for _, addr := range addrs {
		err := ping(context.Background(), addr, a.Options, pingTimeout)
		if err == nil {
			a.Addr = addr
			return nil
		}
		errs = append(errs, fmt.Errorf("node at %s: %w", addr, err))
	}
	return errors.Join(errs...)
}

// WithPort adds the default Redis port to an address that has none.
func WithPort(addr string) (string, error) {
	host := strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
	if !strings.Contains(host, ":") || net.ParseIP(host) != nil {
		return net.JoinHostPort(host, defaultPort), nil
	}
	_, _, err := net.SplitHostPort(addr)
	return addr, err
}

// FlagHint returns a suffix for an error message that names the flag to fix it, or "".
func FlagHint(err error) string {
	var authority x509.UnknownAuthorityError
	switch {
	case errors.Is(err, errSpeaksTLS):
		return ": add --tls"
	case errors.Is(err, errNoTLS):
		return ": remove --tls"
	case errors.As(err, &authority):
		return "; give the certificate authority's file with --cacert"
	// crypto/tls does not export the type of a peer's alert.
	case strings.Contains(err.Error(), "tls: certificate required"):
		return "; give your client certificate with --cert and --key"
	}
	return ""
}
