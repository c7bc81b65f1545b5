package config

import "strconv"

// NewStandIn returns the defaults of a node that runs under the name redis-server (docs/adr/0081). For such a node
// daemonize and unixsocket have an effect, and replicaof names a master to follow instead of a cluster to join.
func NewStandIn() *Config {
	c := New()
	c.standIn = true
	c.commit(c.values())
	return c
}

// StandsIn reports whether the settings come from NewStandIn.
func (c *Config) StandsIn() bool { return c.standIn }

// SocketOnly reports whether clients reach the node at its unixsocket, and at neither port nor tls-port.
func (c *Config) SocketOnly() bool {
	return c.standIn && c.String("unixsocket") != "" && !c.anyPort("port", "tls-port")
}

// standInDaemonize is daemonize with both of its values.
var standInDaemonize = func() *Setting {
	s := *table[byName["daemonize"].index]
	s.check = nil
	return &s
}()

// Master returns the address that replicaof names. The host is empty if there is none.
func (c *Config) Master() (host string, port int) {
	words := c.Words("replicaof")
	if len(words) != 2 {
		return "", 0
	}
	port, _ = strconv.Atoi(words[1]) // The setting has been checked.
	return words[0], port
}

// SetMaster records what REPLICAOF has done, for CONFIG GET and Rewrite. An empty host means no master.
func (c *Config) SetMaster(host string, port int) {
	v := &value{origin: fromFlag}
	if host != "" {
		v.words = []string{host, strconv.Itoa(port)}
		v.text = host + " " + v.words[1]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cells[byName["replicaof"].index].store(v)
}

// MayHoldSecret reports whether the arguments of a directive should be hidden from other users of the machine.
func MayHoldSecret(directive string) bool {
	s, known := Lookup(directive)
	return !known || s.Sensitive || s.unquotable // Such a directive may be "user" or "rename-command".
}
