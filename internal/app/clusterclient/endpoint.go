package clusterclient

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
)

// Endpoint says where a cluster is, and how to log in there.
type Endpoint struct {
	Addr string // as --addr takes it
	Options
}

// errEndpoint does not quote the text, which may have a password.
var errEndpoint = errors.New("takes the client address of a node, as host:port, redis://[[user]:password@]host:port, or " +
	"rediss:// for TLS; several nodes share one URL, as in rediss://host1,host2; " +
	"in a password, write # ? / and % as %23 %3F %2F %25")

// ParseEndpoint takes addresses or a URL. Package url cannot parse it, because it may list several hosts.
func ParseEndpoint(text string) (e Endpoint, err error) {
	scheme, rest, isURL := strings.Cut(text, "://")
	if !isURL {
		scheme, rest = "redis", text
	}
	e.TLS = strings.EqualFold(scheme, "rediss")
	if !e.TLS && !strings.EqualFold(scheme, "redis") {
		return e, errEndpoint
	}
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		u, err := url.Parse("redis://" + rest[:at] + "@host")
		if err != nil || u.Host != "host" {
			return e, errEndpoint
		}
		e.Password = u.User.Username() // redis-cli takes a lone word for the password.
		if password, hasBoth := u.User.Password(); hasBoth {
			e.User, e.Password = u.User.Username(), password
		}
		rest = rest[at+1:]
	}
	hosts := rest[:strings.IndexAny(rest+"/", "/?#")]
	if strings.Contains(rest, "://") || (isURL && hosts == "") {
		return e, errEndpoint
	}
	e.Addr = strings.ReplaceAll(hosts, "%25", "%") // The zone of an IPv6 address is escaped.
	return e, nil
}

// NodeEndpoint returns the way to the node that has these settings.
func NodeEndpoint(cfg *config.Config) (e Endpoint) {
	e.Password = cfg.String("requirepass")
	e.TLS = cfg.Int("port") == 0
	port := cmp.Or(cfg.Int("port"), cfg.Int("tls-port"))
	e.Addr = cmp.Or(cfg.String("resp-advertise"), net.JoinHostPort(clientHost(cfg), strconv.FormatInt(port, 10)))
	e.Files = certreload.Paths{CA: cfg.String("tls-ca-cert-file"), CADir: cfg.String("tls-ca-cert-dir")}
	if cfg.String("tls-auth-clients") == "yes" {
		e.Files.Cert = cmp.Or(cfg.String("tls-client-cert-file"), cfg.String("tls-cert-file"))
		e.Files.Key = cmp.Or(cfg.String("tls-client-key-file"), cfg.String("tls-key-file"))
	}
	if cfg.Int("tls-port") != 0 { // The other members may have no plain port.
		e.SpareTLS = new(e.Files)
	}
	return e
}

// clientHost prefers the host that a node gives to clients, because its certificate is valid for that one.
func clientHost(cfg *config.Config) string {
	hosts := []string{cfg.String("replica-announce-ip")}
	if cfg.String("cluster-preferred-endpoint-type") == "hostname" {
		hosts = append(hosts, cfg.String("cluster-announce-hostname"))
	}
	hosts = append(hosts, cfg.String("cluster-announce-ip"))
	hosts = append(hosts, cfg.Words("bind")...)
	peerHost, _, _ := net.SplitHostPort(cmp.Or(cfg.String("raft-advertise"), cfg.String("raft-addr")))
	for _, host := range append(hosts, peerHost) {
		host = strings.TrimPrefix(host, "-")
		if host != "" && !strings.HasSuffix(host, "*") && !net.ParseIP(host).IsUnspecified() {
			return host
		}
	}
	return "127.0.0.1"
}
