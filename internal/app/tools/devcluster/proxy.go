package devcluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/resp"
)

// standalonePortUsual is where the standalone ports begin if only the proxy needs them.
const standalonePortUsual = 6390

// resolveProxy chooses the ports that the proxy needs. There is none by default if the user has chosen the ports, so
// that several such clusters can start at once.
func (o *Options) resolveProxy(given func(flag string) bool) error {
	n := o.processes()
	chosen := given("proxy-port")
	declined := given("standalone-port") && o.StandalonePort == 0
	switch {
	case o.ProxyPort == 0:
		return nil
	case !chosen && (given("port") || declined):
		o.ProxyPort = 0
		return nil
	case declined:
		return errors.New("--proxy-port needs the nodes' standalone ports, but --standalone-port is 0")
	case !chosen:
		o.ProxyPort = o.findUnusedPorts(o.ProxyPort, 1)
	case o.ProxyPort < 0, o.ProxyPort > 65535, o.nodesUse(o.ProxyPort, 1):
		return fmt.Errorf("--proxy-port %d cannot be used: it is a port of a node, or out of range", o.ProxyPort)
	}
	if o.StandalonePort == 0 {
		first := o.findUnusedPorts(standalonePortUsual, n)
		if first <= o.ProxyPort && o.ProxyPort < first+n {
			first = o.findUnusedPorts(o.ProxyPort+1, n)
		}
		o.StandalonePort = first
	}
	return nil
}

// nodesUse reports whether one of count ports from first on has been given to a node.
func (o *Options) nodesUse(first, count int) bool {
	for _, other := range []int{o.Port, o.RaftPort, o.HTTPPort, o.StandalonePort, o.HTTPAPIPort} {
		if other != 0 && first < other+o.processes() && other < first+count {
			return true
		}
	}
	return false
}

// findUnusedPorts is like findFreePorts, but also avoids the ports that the nodes are about to open.
func (o *Options) findUnusedPorts(port, count int) int {
	first := findFreePorts(port, count)
	for o.nodesUse(first, count) {
		first = findFreePorts(first+1, count)
	}
	return first
}

// startProxy runs "redoubt proxy" in this process, if it is wanted. Shards must be connected by then, or it would take
// them for several clusters.
func (d *dev) startProxy() error {
	if d.o.ProxyPort == 0 {
		return nil
	}
	log, err := os.OpenFile(filepath.Join(d.o.Dir, "proxy.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	cfg := proxy.Config{
		Listen: []string{devAddr(d.o.ProxyPort)}, Table: resp.BuildTable(fsm.Commands),
		Version: d.o.Version, Log: slog.New(slog.NewTextHandler(log, nil)),
	}
	for _, n := range d.nodes {
		cfg.Nodes = append(cfg.Nodes, devAddr(n.standalonePort))
	}
	if d.proxy, err = proxy.Start(cfg); err != nil {
		_ = log.Close()
		return fmt.Errorf("%w; choose another port with --proxy-port", err)
	}
	d.stopProxy = func() {
		d.proxy.Close()
		_ = log.Close()
	}
	return nil
}

// proxyReady reports whether the proxy, if there is one, can keep the promise of the tour.
func (d *dev) proxyReady() bool { return d.proxy == nil || (d.proxy.Ready() && d.proxy.Protected()) }

// printKill prints the part of the tour that ends the leader. Behind the proxy, one line both counts and kills, so that
// the kill meets the client whether the tour is typed or pasted.
func (d *dev) printKill(lead *devNode) {
	if d.proxy == nil {
		d.printf("\nSee a failover. This kills %s, the leader:\n  kill -9 %d", lead.id, lead.proc.Pid)
		d.printf("%s", awaitElection)
		return
	}
	const count = 1000
	d.printf("\nSee a failover. This kills %s, the leader, while a client counts to %d through the proxy:", lead.id, count)
	d.printf("  redis-cli -p %d SET count 0", d.o.ProxyPort)
	d.printf("  (sleep 1; kill -9 %d) & redis-cli -p %d -r %d -i 0.002 INCR count >/dev/null", lead.proc.Pid, d.o.ProxyPort, count)
	d.printf("The count is exactly %d, so no write was lost and none ran twice:\n  redis-cli -p %d GET count", count, d.o.ProxyPort)
}
