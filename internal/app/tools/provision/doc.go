// Package provision writes the files of a new cluster on the operator's machine (Init), and puts them in place on a
// server (Install). ADR 90 has the reasons. Init keeps one folder:
//
//	cluster.json             the hosts and settings        ┐
//	ca.crt, ca.key           the authority                 │ sources
//	former-ca.crt            while the authority changes   │
//	secrets/                 passwords and credentials     │
//	tls/HOST.crt, HOST.key   each node's certificate       ┘
//	HOST.node, app.proxy     bundles, which Install takes  ┐ derived from the
//	env                      the tools' environment        │ sources in
//	prometheus.yml           a configuration of Prometheus ┘ every run
//
// Both commands write each file atomically, and in an order that lets a second run finish an interrupted one. The
// command line calls them from one goroutine. Package rollout runs Install over SSH, and sees the folder as a Folder.
package provision
