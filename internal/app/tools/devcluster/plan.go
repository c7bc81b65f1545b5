package devcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// devPlanName is the file in --dir that describes the cluster for later runs. It is written when the cluster first
// becomes ready. From then on no node may bootstrap.
const devPlanName = "dev.json"

type devPlan struct {
	Port     int `json:"port"`
	RaftPort int `json:"raft_port"`
	Nodes    int `json:"nodes"`
	// Shards counts the Raft clusters, and Joined those that have been given slots. Older plans have neither.
	Shards int `json:"shards"`
	Joined int `json:"joined"`
}

func devAddr(port int) string { return net.JoinHostPort(devHost, strconv.Itoa(port)) }

// resolve validates the flags and takes those that were not given from the previous run. Such ports move to the next
// free range if they are in use; the nodes then find each other through --join.
func (o *Options) resolve(given func(flag string) bool) error {
	plan, found, err := readDevPlan(o.Dir)
	if err != nil {
		return err
	}
	for i := range ShardsMax * NodesMax {
		node := filepath.Join(o.Dir, nodeID(i/NodesMax, i%NodesMax))
		if err := storage.WithView(node, func(*storage.View) error { return nil }); errors.Is(err, storage.ErrLocked) {
			return fmt.Errorf("a node is already running in that directory: %w", err)
		}
	}
	if found {
		for flag, f := range map[string]struct{ value, of *int }{
			"port": {&o.Port, &plan.Port}, "raft-port": {&o.RaftPort, &plan.RaftPort}, "nodes": {&o.Nodes, &plan.Nodes},
			"shards": {&o.Shards, &plan.Shards},
		} {
			if !given(flag) {
				*f.value = *f.of
			}
		}
		if o.Nodes < plan.Nodes {
			return fmt.Errorf("--nodes is %d, but the cluster in %s has %d: omit the flag, or use another --dir", o.Nodes, o.Dir, plan.Nodes)
		}
		if o.Shards < plan.Shards {
			return fmt.Errorf("--shards is %d, but the cluster in %s has %d: omit the flag, or use another --dir", o.Shards, o.Dir, plan.Shards)
		}
	}
	if err := o.validate(); err != nil {
		return err
	}
	for flag, port := range map[string]*int{"port": &o.Port, "raft-port": &o.RaftPort, "http-port": &o.HTTPPort} {
		if !given(flag) && *port != 0 {
			first := *port
			*port = findFreePorts(first, o.processes())
			if flag == "port" && *port != first {
				o.moved = fmt.Sprintf("Port %d or one after it is in use, so the nodes serve clients on ports %d to %d.", first, *port, *port+o.processes()-1)
			}
		}
	}
	if err := o.validate(); err != nil {
		return err
	}
	if err := o.resolveHTTPAPI(given("http-api-port")); err != nil {
		return err
	}
	return o.resolveProxy(given)
}

// resolveHTTPAPI checks a port that was given. The default one yields to all other ports, and is left out where it
// cannot serve or HTTP is not wanted.
func (o *Options) resolveHTTPAPI(given bool) error {
	n := o.processes()
	overlaps := func(other int) bool { return other != 0 && o.HTTPAPIPort < other+n && other < o.HTTPAPIPort+n }
	clashes := func() bool {
		return slices.ContainsFunc([]int{o.Port, o.RaftPort, o.HTTPPort, o.StandalonePort}, overlaps)
	}
	switch {
	case o.HTTPAPIPort == 0:
	case !given && (o.Shards > 1 || o.HTTPPort == 0):
		o.HTTPAPIPort = 0
	case !given:
		o.HTTPAPIPort = findFreePorts(o.HTTPAPIPort, n)
		for clashes() {
			o.HTTPAPIPort = findFreePorts(o.HTTPAPIPort+1, n)
		}
	case o.Shards > 1:
		return errors.New("--http-api-port serves no cluster of several shards")
	case clashes(), o.HTTPAPIPort < 0, o.HTTPAPIPort+n > 65536:
		return fmt.Errorf("--http-api-port %d cannot be used: the ports of %d nodes would overlap others or be out of range", o.HTTPAPIPort, n)
	}
	return nil
}

// findFreePorts returns the start of the first n consecutive free ports at or above port, or port itself if none are
// near.
func findFreePorts(port, n int) int {
	for first := port; first < port+devPortsTried; first++ {
		free := true
		for p := first; p < first+n && free; p++ {
			free = checkFree(devAddr(p)) == nil
		}
		if free {
			return first
		}
	}
	return port
}

const devPortsTried = 100

// checkFree dials first, because macOS lets a program listen at 127.0.0.1 beside a server that has the same port at all
// addresses. Clients could then reach either.
func checkFree(addr string) error {
	if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
		itself := c.LocalAddr().String() == c.RemoteAddr().String() // TCP allows that for a port that nobody has.
		_ = c.Close()
		if !itself {
			return fmt.Errorf("something answers there: %w", syscall.EADDRINUSE)
		}
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}

func (o *Options) validate() error {
	if o.Nodes < 1 || o.Nodes > NodesMax {
		return fmt.Errorf("--nodes is %d, but must be between 1 and %d", o.Nodes, NodesMax)
	}
	if o.Shards < 1 || o.Shards > ShardsMax {
		return fmt.Errorf("--shards is %d, but must be between 1 and %d", o.Shards, ShardsMax)
	}
	n := o.processes()
	for _, p := range []struct {
		flag string
		port int
	}{{"port", o.Port}, {"raft-port", o.RaftPort}} {
		if last := p.port + n - 1; p.port < 1 || last > 65535 {
			return fmt.Errorf("--%s is %d: the ports of %d nodes must lie between 1 and 65535", p.flag, p.port, n)
		}
	}
	near := func(a, b int) bool { return a < b+n && b < a+n }
	switch {
	case near(o.Port, o.RaftPort):
		return fmt.Errorf("--port %d and --raft-port %d are too close: the ports of %d nodes overlap", o.Port, o.RaftPort, n)
	case o.HTTPPort != 0 && (near(o.Port, o.HTTPPort) || near(o.RaftPort, o.HTTPPort) || o.HTTPPort < 0 || o.HTTPPort+n > 65536):
		return fmt.Errorf("--http-port %d cannot be used: the ports of %d nodes would overlap others or be out of range", o.HTTPPort, n)
	case o.StandalonePort == 0:
	case near(o.StandalonePort, o.Port), near(o.StandalonePort, o.RaftPort), o.HTTPPort != 0 && near(o.StandalonePort, o.HTTPPort),
		o.StandalonePort < 0, o.StandalonePort+n > 65536:
		return fmt.Errorf("--standalone-port %d cannot be used: the ports of %d nodes would overlap others or be out of range", o.StandalonePort, n)
	}
	return nil
}

func readDevPlan(dir string) (plan devPlan, found bool, err error) {
	path := filepath.Join(dir, devPlanName)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return plan, false, nil
	}
	if err != nil {
		return plan, false, err
	}
	if err := json.Unmarshal(b, &plan); err != nil {
		return plan, false, fmt.Errorf("%s is damaged (%w): delete %s to start over", path, err, dir)
	}
	plan.Shards = max(plan.Shards, 1)
	return plan, true, nil
}

// writeDevPlan replaces the file atomically and durably, because the next run cannot use a torn one.
func (d *dev) writeDevPlan() error {
	b, err := json.Marshal(devPlan{Port: d.o.Port, RaftPort: d.o.RaftPort, Nodes: d.o.Nodes, Shards: d.o.Shards, Joined: d.joined})
	if err != nil {
		return err
	}
	return config.ReplaceFile(filepath.Join(d.o.Dir, devPlanName), append(b, '\n'))
}

// scanDataDirs records which nodes have data and which shards must be created.
func (d *dev) scanDataDirs() error {
	plan, _, err := readDevPlan(d.o.Dir)
	if err != nil {
		return err
	}
	for _, n := range d.nodes {
		entries, err := os.ReadDir(n.dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		n.hasData = len(entries) > 0
	}
	hasData := func(n *devNode) bool { return n.hasData }
	if !slices.ContainsFunc(d.nodes, hasData) {
		plan = devPlan{}
	}
	d.joined = max(1, min(plan.Joined, plan.Shards))
	for i, s := range d.shards {
		if s.fresh = i >= plan.Shards; !s.fresh && !slices.ContainsFunc(s.nodes, hasData) {
			return fmt.Errorf("all data directories of the shard of %s are gone: delete %s to start over", s.nodes[0].id, d.o.Dir)
		}
	}
	return nil
}

// checkPorts reports a port conflict before any node is started.
func (d *dev) checkPorts() error {
	for _, n := range d.nodes {
		addrs := []string{n.respAddr, n.raftAddr}
		for _, port := range []int{n.httpPort, n.standalonePort, n.httpAPIPort} {
			if port != 0 {
				addrs = append(addrs, devAddr(port))
			}
		}
		for _, addr := range addrs {
			if err := checkFree(addr); err != nil {
				return fmt.Errorf("node %s needs %s: %w; stop the process that uses it, or choose other ports with --port, --raft-port, --http-port, --http-api-port and --standalone-port", n.id, addr, err)
			}
		}
	}
	return nil
}
