package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/reject"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/listen"
)

func isPath(addr string) bool { return strings.Contains(addr, "/") }

// openListeners opens the addresses for applications. The caller closes them if it fails.
func (p *Proxy) openListeners() error {
	secure, err := p.listenerTLS()
	if err != nil {
		return err
	}
	for _, addr := range p.cfg.Listen {
		l, err := p.listenAt(addr)
		if err != nil {
			return fmt.Errorf("serve applications at %s: %w", addr, err)
		}
		if secure != nil && !isPath(addr) {
			l = sockio.NewTLSListener(l, secure)
		}
		p.listeners = append(p.listeners, l)
		p.warnIfExposed(l, secure != nil)
	}
	return nil
}

func (p *Proxy) warnIfExposed(l net.Listener, secure bool) {
	if remoteAddr(l.Addr()) != "" {
		p.cfg.Log.Warn("other machines can reach the cluster through this address, whatever firewall the nodes have; "+
			"their passwords and protected mode still apply", "addr", l.Addr().String(), "tls", secure)
	}
}

func (p *Proxy) listenerTLS() (*tls.Config, error) {
	settings := certreload.Settings{Paths: p.cfg.ListenTLS}
	if settings.Cert == "" {
		return nil, nil
	}
	if settings.CA != "" {
		settings.ClientAuth = tls.RequireAndVerifyClientCert
	}
	files, err := certreload.Open(func() certreload.Settings { return settings }, p.cfg.Log)
	if err != nil {
		return nil, err
	}
	current := func(*tls.ClientHelloInfo) (*tls.Config, error) { return files.Clients(), nil }
	return &tls.Config{GetConfigForClient: current}, nil
}

func (p *Proxy) listenAt(addr string) (net.Listener, error) {
	return p.sockets.Listen(addr, func() (net.Listener, error) {
		if isPath(addr) {
			return listenAtPath(addr, p.cfg.SocketMode)
		}
		return network.Listen(p.cfg.Dial.Network, new(net.ListenConfig), "tcp", addr)
	})
}

func listenAtPath(addr string, mode fs.FileMode) (net.Listener, error) {
	removeStaleSocket(addr)
	l, err := net.Listen("unix", addr)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(addr, mode); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// removeStaleSocket removes the socket of a proxy that was killed, and nothing else.
func removeStaleSocket(path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
		return
	}
	nc, err := net.Dial("unix", path)
	if err == nil {
		_ = nc.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		_ = os.Remove(path) // If that fails, so does listening.
	}
}

func (p *Proxy) accept(l net.Listener) {
	var rejecter reject.Rejecter
	listen.Accept(l, p.cfg.Log, func(nc net.Conn) {
		if !p.reserve() {
			rejecter.Reject(nc, []byte("-"+ErrFull.Error()+"\r\n"), reject.Timeout)
			return
		}
		if _, secure := nc.(*tls.Conn); !secure {
			_ = p.serve(sockio.Wrap(nc), clientAt(nc.RemoteAddr()))
			return
		}
		p.admitting.Go(func() { p.serveAfterHandshake(sockio.Wrap(nc)) })
	})
}

// serveAfterHandshake keeps strangers from taking up connections of the nodes.
func (p *Proxy) serveAfterHandshake(nc net.Conn) {
	if _, err := sockio.HandshakeWithClient(p.accepting, nc); err != nil {
		_ = nc.Close()
		p.clients.Add(-1)
		return
	}
	_ = p.serve(nc, clientAt(nc.RemoteAddr()))
}

func clientAt(addr net.Addr) relay.Client {
	if remote := remoteAddr(addr); remote != "" {
		return relay.Client{Addr: remote}
	}
	if _, unnamed := addr.(*net.UnixAddr); unnamed {
		return relay.Client{}
	}
	return relay.Client{Addr: addr.String()}
}

// remoteAddr returns an address as ip:port, or "" if it is certainly on this machine.
func remoteAddr(addr net.Addr) string {
	if _, local := addr.(*net.UnixAddr); local {
		return ""
	}
	parsed := netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	if addr != nil {
		if known, err := netip.ParseAddrPort(addr.String()); err == nil {
			parsed = netip.AddrPortFrom(known.Addr().WithZone("").Unmap(), known.Port())
		}
	}
	if parsed.Addr().IsLoopback() {
		return ""
	}
	return parsed.String()
}
