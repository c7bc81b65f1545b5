package session

import (
	"cmp"
	"net"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// Port is the kind of port that a client came to. It decides what the node is to that client.
type Port uint8

// The kinds of ports.
const (
	DataPort       Port = iota // port and tls-port: the leader is a master, and the others are its replicas
	SentinelPort               // sentinel-port: every node is a Sentinel
	StandalonePort             // standalone-port and tls-standalone-port: every node is a master without replicas
	HTTPPort                   // http-api-port and tls-http-api-port: the same, for the sessions of HTTP clients
)

// PortAt returns the kind of port that a connection's local address belongs to.
func PortAt(local net.Addr, cfg *config.Config) Port {
	a, ok := local.(*net.TCPAddr)
	if !ok || a.Port == 0 {
		return DataPort
	}
	switch int64(a.Port) {
	case cfg.Int("sentinel-port"):
		return SentinelPort
	case cfg.Int("standalone-port"), cfg.Int("tls-standalone-port"):
		return StandalonePort
	case cfg.Int("http-api-port"), cfg.Int("tls-http-api-port"):
		return HTTPPort
	}
	return DataPort
}

// Serves reports whether a command exists at the port.
func (p Port) Serves(spec *command.Spec) bool {
	switch p {
	case SentinelPort:
		return OnSentinelPort(spec)
	case StandalonePort, HTTPPort: // Some clients take a server that answers SENTINEL for a Sentinel.
		return cmp.Or(spec.Parent, spec).Name != "sentinel"
	}
	return true
}

// Sentinel reports whether the client came to the Sentinel port. Any goroutine may call it.
func (s *Session) Sentinel() bool { return s.Port == SentinelPort }

// Standalone reports whether the client came to a port at which every node is a master. Any goroutine may call it.
func (s *Session) Standalone() bool { return s.Port == StandalonePort || s.Port == HTTPPort }
