package config

import (
	"fmt"
	"net"
	"slices"
)

// Validate checks the constraints between settings. Call it after loading the file and the flags. The error wraps
// ErrConflict.
func (c *Config) Validate() error {
	for _, check := range []func() string{c.checkPorts, c.checkTLS, c.checkStart, c.checkSizes, c.checkEviction} {
		if why := check(); why != "" {
			return fmt.Errorf("%w: %s", ErrConflict, why)
		}
	}
	return nil
}

func (c *Config) checkPorts() string {
	port, tls, sentinel := c.Int("port"), c.Int("tls-port"), c.Int("sentinel-port")
	switch {
	case c.SocketOnly() && sentinel == 0:
	case port == 0 && tls == 0:
		return "port and tls-port are both 0: no client could connect"
	case port == tls:
		return "port and tls-port are the same"
	case sentinel != 0 && (sentinel == port || sentinel == tls):
		return "sentinel-port must differ from port and tls-port"
	case c.String("raft-addr") == "":
		return "raft-addr is empty"
	}
	return c.checkStandalonePorts()
}

// standalonePorts are the ports at which every node is a master.
var standalonePorts = []string{"standalone-port", "tls-standalone-port", "http-api-port", "tls-http-api-port"}

func (c *Config) checkStandalonePorts() string {
	others := []string{"port", "tls-port", "sentinel-port", "http-port"}
	for _, name := range standalonePorts {
		for _, other := range others {
			if port := c.Int(name); port != 0 && port == c.Int(other) {
				return name + " must differ from " + other
			}
		}
		others = append(others, name)
	}
	return ""
}

// HasStandalonePort reports whether a port is open at which every node is a master.
func (c *Config) HasStandalonePort() bool { return c.anyPort(standalonePorts...) }

func (c *Config) anyPort(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return c.Int(name) != 0 })
}

// ClientTLS reports whether a client port speaks TLS.
func (c *Config) ClientTLS() bool {
	return c.anyPort("tls-port", "tls-standalone-port", "tls-http-api-port")
}

func (c *Config) checkTLS() string {
	if c.Bool("tls-cluster") && !c.NodeTLS() && !c.OffersNodeTLS() {
		return "tls-cluster needs tls-cert-file and tls-key-file, and neither node-tls no nor tls-replication no"
	}
	if !c.ClientTLS() && !c.NodeTLS() {
		return ""
	}
	if c.String("tls-cert-file") == "" || c.String("tls-key-file") == "" {
		return "TLS needs tls-cert-file and tls-key-file"
	}
	if (c.String("tls-client-cert-file") == "") != (c.String("tls-client-key-file") == "") {
		return "tls-client-cert-file and tls-client-key-file must be set together"
	}
	if c.String("tls-ca-cert-file") != "" || c.String("tls-ca-cert-dir") != "" {
		return ""
	}
	if c.NodeTLS() {
		return "TLS between nodes needs tls-ca-cert-file or tls-ca-cert-dir"
	}
	if c.String("tls-auth-clients") != "no" {
		return "tls-auth-clients needs tls-ca-cert-file or tls-ca-cert-dir"
	}
	return ""
}

func (c *Config) checkStart() string {
	switch expect := c.Int("bootstrap-expect"); {
	case expect > 0 && c.Bool("bootstrap"):
		return "bootstrap creates a single-node cluster and bootstrap-expect a larger one: set only one of them"
	case expect > 1 && len(c.Words("join")) == 0:
		return "bootstrap-expect needs join: the client addresses of all nodes of the new cluster, or a host name that resolves to them"
	case c.standIn && !c.Bool("witness") && !c.Bool("standby"): // Its replicaof joins no cluster.
		return ""
	case c.Bool("witness") && c.Bool("bootstrap"):
		return "a witness serves no clients, so it cannot create a cluster: bootstrap another node"
	case c.Bool("standby") && (c.Bool("bootstrap") || c.Int("bootstrap-expect") > 0):
		return "a standby has no vote, so it cannot help to create a cluster: give it join without bootstrap or bootstrap-expect"
	}
	if c.Bool("bootstrap") && len(c.Words("replicaof")) == 2 {
		return "bootstrap starts a new cluster and replicaof joins an existing one: set only one of them. " + c.replicaAdvice()
	}
	return ""
}

// replicaAdvice names all that a replica must change in a file for a first node, as the package's is.
func (c *Config) replicaAdvice() string {
	advice := `For a replica, delete the line "bootstrap yes"`
	if id := c.String("node-id"); c.Given("node-id") {
		advice += fmt.Sprintf(`, and change the line "node-id %s" if the master has that id too`, id)
	}
	addr := c.String("raft-addr")
	if host, _, _ := net.SplitHostPort(addr); c.Given("raft-addr") && net.ParseIP(host).IsLoopback() {
		advice += fmt.Sprintf(`. If the master is on another machine, delete the line "raft-addr %s" on both`, addr)
	}
	return advice
}

func (c *Config) checkSizes() string {
	batch, entry := c.Bytes("batch-entry-bytes"), c.Bytes("raft-max-entry-bytes")
	switch {
	case batch > entry:
		return fmt.Sprintf("batch-entry-bytes (%d) is more than raft-max-entry-bytes (%d)", batch, entry)
	case c.Bytes("proposal-queue-bytes") < batch:
		return fmt.Sprintf("proposal-queue-bytes is less than batch-entry-bytes (%d)", batch)
	}
	return ""
}
