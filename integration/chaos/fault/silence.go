package fault

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
)

// Direction says which packets of a client's connection are dropped.
type Direction int

// A Direction is one of these, or both.
const (
	ToNode Direction = 1 << iota
	ToClient
)

// ClientPorts returns the local ports of the connections that clients have to an address.
func ClientPorts(ctx context.Context, addr string) (ports []string, err error) {
	out, err := exec.CommandContext(ctx, "ss", "-Htn", "state", "established", "dst", addr).Output()
	for line := range strings.Lines(string(out)) {
		if fields := strings.Fields(line); len(fields) > 2 {
			_, port, _ := net.SplitHostPort(fields[2])
			ports = append(ports, port)
		}
	}
	return ports, err
}

// Silence drops the packets of the connection from a client's port until Reconnect is called, as a firewall does that
// has forgotten it.
func (n *Node) Silence(port string, d Direction) (err error) {
	if d&ToNode != 0 {
		err = n.c.net.dropPort(n, n.c.net.clients(), "sport", port)
	}
	if d&ToClient != 0 && err == nil {
		err = n.c.net.dropPort(n.c.net.clients(), n, "dport", port)
	}
	return err
}

// silenceConnection takes a connection of the proxy to a node that takes writes, or of any client if there is no proxy.
func silenceConnection(ctx context.Context, f *Fault) (string, error) {
	n, err := f.c.takerOfWrites(ctx, f.r)
	if err != nil {
		return "", err
	}
	ports, err := ClientPorts(ctx, f.c.shards.StandaloneAddr(n.RespAddr))
	if len(ports) == 0 && err == nil {
		ports, err = ClientPorts(ctx, n.RespAddr)
	}
	if len(ports) == 0 {
		return "", errors.Join(errors.New("no client is connected"), err)
	}
	port, d := ports[f.r.IntN(len(ports))], Direction(1+f.r.IntN(3))
	f.onEnd(func() error { return f.c.net.heal(f.c.shards.nodes()) })
	ways := map[Direction]string{ToNode: "to", ToClient: "from", ToNode | ToClient: "to and from"}
	return fmt.Sprintf("port %s %s %s", port, ways[d], n.ID), n.Silence(port, d)
}
