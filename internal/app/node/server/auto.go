package server

import (
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// autoEvidence returns what the settings and files say about the node's name. A file that cannot be read says nothing
// here, and stops the start later.
func autoEvidence(cfg *config.Config) ownaddr.Evidence {
	peersVerify := cfg.NodeTLS() && cfg.AnnouncesAuto()
	return ownaddr.Evidence{
		Founders: int(cfg.Int("bootstrap-expect")),
		WasName: func(name string) bool {
			id, _ := join.StoredNodeID(cfg.String("dir"))
			return id == name || id == cfg.NameWithPort(name)
		},
		Refused: func(host string) bool {
			keys, err := tlsPaths(cfg).Load()
			return peersVerify && err == nil && keys.Server != nil && keys.Server.Leaf.VerifyHostname(host) != nil
		},
	}
}

// uncoveredAuto explains why the node announces an IP address that its certificate lacks, or returns "". The cause is
// then more likely in the name server than in the certificate.
func (s *server) uncoveredAuto() string {
	if s.keys == nil {
		return ""
	}
	mismatch, ok := errors.AsType[x509.HostnameError](s.keys.Defect())
	if !ok || !s.cfg.ReplacesName(mismatch.Host) {
		return ""
	}
	return fmt.Sprintf("it announces %s, which its certificate does not cover, because its name in join may stand for "+
		"several nodes: delete the name's other records and restart it, or add the address to the certificate",
		mismatch.Host)
}
