// Package listen opens the client ports that the settings name, by Redis's rules. The caller runs Accept for each
// listener, and ends it with Close. Only Refuse starts goroutines.
package listen

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// Open listens on every configured port of every address in bind. If it fails, no listener is left open.
func Open(cfg *config.Config, secure *tls.Config, log *slog.Logger) (listeners []net.Listener, err error) {
	return OpenOn(nil, cfg, secure, log)
}

// OpenOn is Open on a simulated network, or on the machine's if on is nil.
func OpenOn(
	on network.Network, cfg *config.Config, secure *tls.Config, log *slog.Logger,
) (listeners []net.Listener, err error) {
	if cfg.ClientTLS() && secure == nil {
		return nil, errors.New("tls-port needs tls-cert-file and tls-key-file")
	}
	for _, e := range endpoints(cfg) {
		listen := network.Listen
		if cfg.IsOwnAddr(e.addr) {
			listen = network.ListenAtName
		}
		switch l, err := listen(on, e.options(), e.network, e.addr); {
		case err != nil && e.optional:
			log.Debug("address not available", "addr", e.addr, "err", err)
		case err != nil:
			Close(listeners)
			return nil, &PortError{Setting: e.setting, Err: fmt.Errorf("serve clients at %s: %w", e.addr, err)}
		case e.tls:
			listeners = append(listeners, sockio.NewTLSListener(l, secure))
		default:
			listeners = append(listeners, l)
		}
	}
	if len(listeners) == 0 && !cfg.SocketOnly() {
		return nil, errors.New("no address to serve clients at: check bind, port and tls-port")
	}
	return listeners, nil
}

// PortError is the failure to open the port that a setting names.
type PortError struct {
	Setting string
	Err     error
}

func (e *PortError) Error() string { return e.Err.Error() }
func (e *PortError) Unwrap() error { return e.Err }

// Close closes the listeners. It may be called more than once.
func Close(listeners []net.Listener) {
	for _, l := range listeners {
		_ = l.Close()
	}
}

type endpoint struct {
	setting, network, addr string
	tls                    bool
	optional               bool // written as "-addr" in bind, so it may be unavailable
}

// options leaves out Go's keep-alive probes where the server applies tcp-keepalive in their place. They would cost each
// new connection four system calls.
func (e endpoint) options() *net.ListenConfig {
	if e.setting == "http-api-port" || e.setting == "tls-http-api-port" {
		return new(net.ListenConfig)
	}
	return &net.ListenConfig{KeepAlive: -1}
}

func endpoints(cfg *config.Config) (all []endpoint) {
	hosts := cfg.Words("bind")
	if len(hosts) == 0 {
		hosts = []string{"*"}
	}
	for _, host := range hosts {
		optional := len(host) > 1 && host[0] == '-'
		if optional {
			host = host[1:]
		}
		switch host {
		case "*":
			host = ""
		case "::*":
			host, optional = "::", true
		}
		add := func(setting string, secure bool) {
			if port := cfg.Int(setting); port != 0 {
				addr := net.JoinHostPort(host, strconv.FormatInt(port, 10))
				all = append(all, endpoint{setting, networkOf(host, hosts), addr, secure, optional})
			}
		}
		add("port", false)
		add("tls-port", true)
		add("standalone-port", false)
		add("tls-standalone-port", true)
		add("http-api-port", false)
		add("tls-http-api-port", true)
		add("sentinel-port", cfg.Int("port") == 0) // It is plaintext only if a data port is.
	}
	return all
}

// networkOf restricts a wildcard host to one address family where needed. 0.0.0.0 always means IPv4, and "::" and "*"
// must not occupy the family of another address in bind.
func networkOf(host string, hosts []string) string {
	v6 := func(h string) bool { return strings.Contains(h, ":") }
	switch {
	case host == "0.0.0.0", host == "" && slices.ContainsFunc(hosts, v6):
		return "tcp4"
	case host == "::" && slices.ContainsFunc(hosts, func(h string) bool { return !v6(h) }):
		return "tcp6"
	}
	return "tcp"
}

const (
	acceptBackoffMin = 5 * time.Millisecond
	acceptBackoffMax = time.Second
)

// Accept passes connections to admit until the listener is closed. After other errors, such as running out of file
// descriptors, it retries with exponential backoff.
func Accept(l net.Listener, log *slog.Logger, admit func(net.Conn)) {
	for backoff := acceptBackoffMin; ; {
		switch nc, err := l.Accept(); {
		case err == nil:
			backoff = acceptBackoffMin
			admit(nc)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			log.Warn("failed to accept a client connection", "err", err)
			time.Sleep(backoff)
			backoff = min(2*backoff, acceptBackoffMax)
		}
	}
}
