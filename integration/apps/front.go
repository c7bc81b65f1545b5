package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// backend holds the addresses of a node's main port and standalone port.
type backend struct{ main, standalone string }

// startProxy starts "redoubt proxy" with the address of one node, and returns its own.
func startProxy(t testcluster.T, o options, nodes []backend) string {
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{
		Nodes: []string{nodes[0].standalone}, Flags: strings.Fields(o.proxyFlags),
		Binary: o.binary, Log: filepath.Join(o.dir, "proxy.log"),
	})
	p.AwaitNodes(len(nodes))
	return p.Addr
}

// haproxyConfig is the example in docs/build/STANDALONE_PORT.md, except that it spreads the connections of each client.
const haproxyConfig = `defaults
    mode tcp
    timeout connect 1s
    timeout client 1h
    timeout server 1h
    timeout check 2s

listen redoubt
    bind %s
    balance roundrobin
    option redispatch 1
    option tcp-check
    tcp-check send ROLE\r\n
    tcp-check expect rstring master|connected
    default-server check inter 200ms fall 3 rise 1 observe layer4 error-limit 1 on-error mark-down
`

func startHAProxy(t testcluster.T, o options, nodes []backend) string {
	addr := testcluster.FreeAddr(t)
	config := fmt.Sprintf(haproxyConfig, addr)
	for i, n := range nodes {
		_, checkPort, err := net.SplitHostPort(n.main)
		must(t, err)
		config += fmt.Sprintf("    server n%d %s port %s\n", i+1, n.standalone, checkPort)
	}
	file := filepath.Join(o.dir, "haproxy.cfg")
	must(t, os.WriteFile(file, []byte(config), 0o600))
	testcluster.Execute(t, "haproxy", filepath.Join(o.dir, "haproxy.log"), "haproxy", "-db", "-f", file)
	return addr
}
