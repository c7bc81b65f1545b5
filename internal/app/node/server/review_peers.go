package server

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// portsAtBind are the settings whose ports open at the addresses of bind.
var portsAtBind = []string{
	"port", "tls-port", "standalone-port", "tls-standalone-port", "sentinel-port", "http-api-port", "tls-http-api-port",
}

// portUse is a port that a setting opens on some hosts.
type portUse struct {
	setting, port string
	hosts         []string
}

// portConflicts finds settings that ask for one port at the same address, which a start learns from the kernel.
func portConflicts(next *config.Config) (conflicts []error) {
	peerHost, peerPort, _ := net.SplitHostPort(next.String("raft-addr"))
	uses := []portUse{
		{"http-port", strconv.FormatInt(next.Int("http-port"), 10), []string{next.String("http-bind")}},
		{"raft-addr", peerPort, []string{peerHost}},
	}
	for _, name := range portsAtBind {
		uses = append(uses, portUse{name, strconv.FormatInt(next.Int(name), 10), next.Words("bind")})
	}
	for i, use := range uses {
		for _, other := range uses[:i] {
			if use.port != "0" && use.port == other.port && (use.covers(other) || other.covers(use)) {
				conflicts = append(conflicts, fmt.Errorf("%s and %s both ask for the port %s", other.setting, use.setting, use.port))
			}
		}
	}
	return conflicts
}

func (u portUse) covers(other portUse) bool {
	allOfIPv4 := slices.Contains(u.hosts, "*") || slices.Contains(u.hosts, "0.0.0.0")
	return slices.ContainsFunc(other.hosts, func(host string) bool {
		return slices.Contains(u.hosts, host) || allOfIPv4 && !strings.Contains(host, ":")
	})
}

// reviewSecret warns if the node would share no secret with those that have its present ones.
func reviewSecret(r *config.Review, cfg, next *config.Config) {
	now, then := cfg.String("masterauth"), next.String("masterauth")
	if now != "" && then != now && then != cfg.String("masterauth-alternate") && now != next.String("masterauth-alternate") {
		r.AddDoubt("a restart would replace masterauth, so the other nodes may refuse this one; see docs/operate/ROTATION.md")
	}
}
