package provision

import (
	"crypto/sha256"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	clientPort  = "6379"
	consolePort = "8379"
	proxyUser   = "proxy"

	proxyMetricsAddr = "127.0.0.1:9122"
	proxyMetricsFlag = " --http " + proxyMetricsAddr
	proxyMetricsNote = "# --http has neither TLS nor a login. For a Prometheus on another machine, give it a private address.\n"
)

// withoutMetrics returns a proxy's settings as release 1.1.0 wrote them.
var withoutMetrics = strings.NewReplacer(proxyMetricsFlag, "", proxyMetricsNote, "").Replace

// withChoice returns a node's settings as release 1.2.0 wrote them, in which keeping settings in the log was a choice.
var withChoice = strings.NewReplacer("\ndir "+dataDir+"\n", "\ndir "+dataDir+`
# A new cluster keeps maxmemory and related settings in its log. "redoubt cluster config" shows them.
initial-keep-settings yes
`).Replace

// StandalonePort is the port of the nodes to which the proxies connect.
const StandalonePort = "6390"

const nodeTemplate = `# Written by "redoubt init", and yours to edit. "redoubt server --help" lists the settings.
%s
dir ` + dataDir + `

# The host auto stands for this server's address in join.
bind auto
port 0
tls-port ` + clientPort + `
tls-standalone-port ` + StandalonePort + `
requirepass %s
# The proxies log in as this user, which has no permissions.
user ` + proxyUser + ` on #%x
%s
raft-addr auto:7379
masterauth %s
node-tls yes

# The console and the metrics take the same logins as the client port.
http-bind auto
http-port ` + consolePort + `
http-tls yes

tls-cert-file /etc/redoubt/tls/node.crt
tls-key-file /etc/redoubt/tls/node.key
tls-ca-cert-file /etc/redoubt/tls/ca.crt
tls-auth-clients no
`

const proxyTemplate = `# Written by "redoubt init", and yours to edit. "redoubt proxy --help" lists the options.
%sNODES=%s
# redoubt-proxy.socket has the same addresses, so change both.
LISTEN=127.0.0.1:6379,/run/redoubt-proxy/proxy.sock
REDOUBT_PASSWORD_FILE=/etc/redoubt-proxy/password
` + proxyMetricsNote + `OPTIONS=--user ` + proxyUser + ` --tls --cacert /etc/redoubt-proxy/ca.crt` + proxyMetricsFlag + `
`

const envTemplate = `# For the redoubt commands and redis-cli. Run "redoubt init" again if you move this folder.
unset REDOUBT_USER REDOUBT_PASSWORD
export REDOUBT_URL=%s
export REDOUBT_CACERT=%s
export REDISCLI_AUTH="$(cat %s)"
`

func (p *plan) nodeSettings(host string, s sources) string {
	lines := append(p.joinLines(host), "maxmemory "+splitargs.Quote(p.MaxMemory))
	if p.ArchiveURL != "" {
		lines = append(lines, "archive-url "+splitargs.Quote(p.ArchiveURL))
	}
	if zone := p.Zones[host]; zone != "" {
		lines = append(lines, "zone "+splitargs.Quote(zone))
	}
	if p.Rebuilt != "" {
		lines = append(lines, p.rebuildNote(), "await-restore yes")
	}
	return fmt.Sprintf(nodeTemplate, strings.Join(lines, "\n"), splitargs.Quote(s[clientSecret]),
		sha256.Sum256([]byte(s[proxySecret])), userLines(s), splitargs.Quote(s[nodeSecret]))
}

// rebuildNote tells a server that was set up for the last rebuild from one that still has the lost cluster's files.
func (p *plan) rebuildNote() string {
	return "# The next line has kept clients out during the rebuild of " + p.Rebuilt + "."
}

func userLines(s sources) (lines string) {
	for _, secret := range Secrets {
		if password := s[secret.file]; secret.Rules != "" && password != "" {
			lines += fmt.Sprintf("user %s on #%x %s\n", secret.User, sha256.Sum256([]byte(password)), secret.Rules)
		}
	}
	return lines
}

// joinLines say how a node finds its cluster. A further node can only join. While all founders are there, a node names
// none that was added after it, so that its file stays the same as the cluster grows.
func (p *plan) joinLines(host string) []string {
	switch {
	case p.Begun:
		return []string{p.stamp() + "join " + addresses(p.Hosts, clientPort, " ")}
	case slices.Contains(p.Founders, host):
		return []string{"join " + addresses(p.Founders, clientPort, " "), fmt.Sprint("bootstrap-expect ", len(p.Founders))}
	}
	count := max(slices.Index(p.Hosts, host)+1, len(p.Founders))
	return []string{"join " + addresses(p.Hosts[:count], clientPort, " ")}
}

func (p *plan) stamp() string {
	if p.HostsChanged == "" {
		return ""
	}
	return stampPrefix + p.HostsChanged + "\n"
}

func (p *plan) proxyBundle(s sources) bundle {
	return bundle{
		proxyConf: fmt.Sprintf(proxyTemplate, p.stamp(), addresses(p.Hosts, StandalonePort, ",")),
		proxyCA:   s[caCert],
		proxyPass: proxyPasswordFile(s[proxySecret]),
	}
}

func (p *plan) environment(dir string) string {
	return fmt.Sprintf(envTemplate, terminal.ShellQuote("rediss://"+addresses(p.Hosts, clientPort, ",")),
		terminal.ShellQuote(filepath.Join(dir, caCert)), terminal.ShellQuote(filepath.Join(dir, clientSecret)))
}

func addresses(hosts []string, port, separator string) string {
	var all []string
	for _, host := range hosts {
		all = append(all, net.JoinHostPort(host, port))
	}
	return strings.Join(all, separator)
}
