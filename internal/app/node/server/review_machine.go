package server

import (
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// hostSettings decide for which hosts a node's certificate must be valid.
var hostSettings = []string{
	"bind", "raft-addr", "raft-advertise", "resp-advertise", "replica-announce-ip", "cluster-announce-ip",
	"cluster-announce-hostname", "cluster-preferred-endpoint-type", "node-tls",
}

func isAuto(addr string) bool { return strings.HasPrefix(strings.ToLower(addr)+":", "auto:") }

// reviewTLS finds a return to plain text, and a renewal that the running node holds back. keys are those of next.
func (s *server) reviewTLS(r *config.Review, next *config.Config, keys *certreload.Reloader, refusesPlain bool) {
	if refusesPlain && !next.NodeTLS() && !next.OffersNodeTLS() {
		r.AddError("after a restart it would speak only plain text, which the other nodes refuse: first run " +
			"CONFIG SET node-allow-plain-text yes")
	}
	if keys == nil || s.keys == nil {
		return
	}
	edited := func(name string) bool {
		value := next.String(name)
		return next.Given(name) && value != s.cfg.String(name) && !slices.ContainsFunc(strings.Fields(value), isAuto)
	}
	switch err := s.keys.CheckSuccessor(keys); {
	case err == nil:
	case slices.ContainsFunc(hostSettings, edited): // The certificate may be meant for the next address.
		r.AddDoubt("after a restart with its TLS files, at the node's present address %v", err)
	default:
		r.AddError("after a restart with its TLS files, %v; or else tls-ca-cert-file has the wrong CA", err)
	}
}

// reviewDir checks that the next start finds this node's data.
func reviewDir(r *config.Review, cfg, next *config.Config) {
	own, dir := cfg.String("node-id"), next.String("dir")
	if id := next.String("node-id"); isSamePath(dir, cfg.String("dir")) {
		if id != "" && id != own {
			r.AddError("node-id was changed, but the data directory belongs to %s", own)
		}
		reviewAccess(r, dir)
		return
	}
	if hasDataOf(dir, own) {
		r.AddDoubt("dir was changed to a copy, which lacks the latest writes unless it is made again once the node has stopped")
	} else {
		r.AddError("dir was changed to a directory that is missing or lacks the node's data, which are in %s", cfg.String("dir"))
	}
}

// startFiles match what a start reads. The directory may also have files that are not the node's.
var startFiles = []string{".", "LOCK", "identity", "mark", "book", "stable.db", "log", "log/*", "snapshots"}

// reviewAccess finds data that the running node has open, but could not open again.
func reviewAccess(r *config.Review, dir string) {
	for _, pattern := range startFiles {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // The patterns are valid.
		for _, name := range append(names, pattern) {
			path := filepath.Join(dir, name)
			if err := unix.Access(path, unix.R_OK); errors.Is(err, fs.ErrPermission) {
				r.AddError("%s cannot be opened again; give %s back to the node's user with chown -R", path, dir)
				return
			}
		}
	}
}

func isSamePath(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return a == b || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func hasDataOf(dir, nodeID string) bool {
	id, err := liveIdentity(dir)
	return err == nil && id.NodeID == nodeID
}

// reviewAddresses finds IP addresses at which this machine cannot listen.
func reviewAddresses(r *config.Review, next *config.Config, canBind func(netip.Addr) bool) {
	check := func(setting string, hosts ...string) {
		for _, host := range hosts {
			// Names, "auto" and the optional addresses of bind do not parse.
			if ip, err := netip.ParseAddr(host); err == nil && !canBind(ip) {
				r.AddError("%s has %s, which is not an address of this machine", setting, ip)
			}
		}
	}
	check("bind", next.Words("bind")...)
	peerHost, _, _ := net.SplitHostPort(next.String("raft-addr"))
	check("raft-addr", peerHost)
	if next.Int("http-port") != 0 {
		check("http-bind", next.String("http-bind"))
	}
}

// canBind asks the kernel, which may allow more than the addresses of the interfaces, as with ip_nonlocal_bind.
func canBind(ip netip.Addr) bool {
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if err == nil {
		_ = socket.Close()
	}
	return !errors.Is(err, unix.EADDRNOTAVAIL)
}
