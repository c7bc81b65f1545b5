package walker

import (
	"cmp"
	"fmt"
	"net"
	"strings"
)

// MonitoredMaster returns the address of the one master that a Sentinel monitors.
func (c *Conn) MonitoredMaster() (string, error) {
	v, err := c.Ask("SENTINEL", "MASTERS")
	if err != nil {
		return "", fmt.Errorf("%s is a Sentinel; name its master instead: %w", c.Addr, err)
	}
	var addr string
	var all []string
	for _, master := range v.Elems {
		f := master.Fields()
		addr = net.JoinHostPort(f["ip"], f["port"])
		all = append(all, f["name"]+" at "+addr)
	}
	if len(all) != 1 {
		return "", fmt.Errorf("%s is a Sentinel; name one of its masters instead: %s", c.Addr, cmp.Or(strings.Join(all, ", "), "it has none"))
	}
	return addr, nil
}
