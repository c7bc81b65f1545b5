package provision

import (
	"fmt"
	"path/filepath"

	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
)

// prometheusTemplate names no node, not even as a source of the list of nodes. Prometheus keeps the last list of each
// source that fails, so the list of a machine that has died would report that machine as down for ever. The proxy
// outlasts the nodes, and follows them.
const prometheusTemplate = `# Written by "redoubt init", for a Prometheus on a machine that has a proxy of this cluster.
# The proxy lists the nodes, so this file stays right when they are replaced. For a proxy on another machine, give its
# --http a private address, and put that in the place of ` + proxyMetricsAddr + `.
# Prometheus must be able to read the two files below. If it cannot, give it copies, and change their paths.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [/usr/share/redoubt/deploy/prometheus/*.rules.yml]
scrape_configs:
  - job_name: redoubt
    scheme: https
    tls_config:
      ca_file: %q
    basic_auth:
      username: ` + initusers.Monitor + `
      password_file: %q
    http_sd_configs:
      - url: http://` + proxyMetricsAddr + `/targets
        refresh_interval: 15s
  - job_name: redoubt-proxy
    static_configs:
      - targets: ["` + proxyMetricsAddr + `"]
`

// prometheusConfig returns the configuration of a Prometheus that scrapes the cluster. dir is the folder's absolute
// path. YAML reads the escapes of a string that Go has quoted.
func (p *plan) prometheusConfig(dir string) string {
	return fmt.Sprintf(prometheusTemplate, filepath.Join(dir, caCert), filepath.Join(dir, "secrets/monitor-password"))
}
