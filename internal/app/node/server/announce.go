package server

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
)

// hookAnnounce applies runtime changes of the advertised address.
func (s *server) hookAnnounce() {
	for _, name := range []string{
		"replica-announce-ip", "replica-announce-port", "cluster-announce-ip", "cluster-announce-port",
		"cluster-announce-tls-port", "cluster-announce-hostname", "cluster-preferred-endpoint-type",
	} {
		s.cfg.OnChange(name, func(_, _ string) error { return s.announceClientAddr() })
	}
}

// announceClientAddr tells clients and the other members of the current respAddr.
func (s *server) announceClientAddr() error {
	addr := s.respAddr()
	if err := s.node.SetClientAddr(addr, s.announcedTLSPort()); err != nil {
		return err
	}
	s.expectHosts()
	s.resp.SetAnnouncedAddr(addr)
	return nil
}

// respAddr returns the advertised client address, which defaults to the first specific bind address.
func (s *server) respAddr() string {
	if a := s.cfg.String("resp-advertise"); a != "" {
		return a
	}
	host, port := s.announcedHost(), s.announcedPort()
	for _, b := range s.cfg.Words("bind") {
		if host != "" {
			break
		}
		if b = strings.TrimPrefix(b, "-"); b != "*" && b != "0.0.0.0" && b != "::" && b != "::*" {
			host = b
		}
	}
	if opened := s.peerPort.OpenedHost(); opened != "" && s.announcedHost() == "" && ownaddr.IsLoopback(host) {
		host = opened // The clients of a cluster that spans machines have no use for a loopback address.
	}
	if host == "" { // Only wildcards are bound, so use the host of the peer port.
		host, _, _ = net.SplitHostPort(s.transport.Addr())
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

// announcedHost returns the host that a setting gives for clients, or "".
func (s *server) announcedHost() string {
	name := ""
	if s.cfg.String("cluster-preferred-endpoint-type") == "hostname" {
		name = s.cfg.String("cluster-announce-hostname")
	}
	return cmp.Or(s.cfg.String("replica-announce-ip"), name, s.cfg.String("cluster-announce-ip"))
}

// announcedPort returns the port of respAddr: the plain one, unless it is closed.
func (s *server) announcedPort() int64 {
	port := s.cfg.Int
	if port("port") == 0 {
		return cmp.Or(port("replica-announce-port"), port("cluster-announce-tls-port"), port("cluster-announce-port"), port("tls-port"))
	}
	return cmp.Or(port("replica-announce-port"), port("cluster-announce-port"), port("port"))
}

// announcedTLSPort returns the port for TLS clients if the node has two, and otherwise 0. If the plain port is
// advertised under another number, only a setting can tell what has become of the other.
func (s *server) announcedTLSPort() int {
	plain, secure := s.cfg.Int("port"), s.cfg.Int("tls-port")
	if plain == 0 || secure == 0 {
		return 0
	}
	if _, advertised, _ := net.SplitHostPort(s.respAddr()); advertised != strconv.FormatInt(plain, 10) {
		secure = 0
	}
	return int(cmp.Or(s.cfg.Int("cluster-announce-tls-port"), secure))
}
