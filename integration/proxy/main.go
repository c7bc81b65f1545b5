// Command proxy measures "redoubt proxy" in front of three nodes on this machine: its rate beside that of HAProxy, its
// memory with idle connections, and the pause after a kill of the leader. It needs redis-benchmark and haproxy.
//
//	go run ./integration/proxy -rounds 5
//
// The tests of this package take clients through the proxy.
package main

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	connections     = 50
	idleConnections = 1000
)

var (
	rounds  = flag.Int("rounds", 3, "repetitions of each measurement, of which the median is printed")
	seconds = flag.Float64("seconds", 3, "length of one measurement of a rate")
)

func main() {
	flag.Parse()
	err := testcluster.Run("", os.Stderr, func(t testcluster.T) {
		c := testcluster.Start(t, testcluster.Options{
			Nodes: 3, StandalonePorts: true, DefaultTimeouts: true, Flags: []string{"--raft-profile", "lan"},
		})
		p := c.StartProxy()
		measureRates(t, c, p)
		measureMemory(t, p)
		measurePauses(t, c, p)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must(t testcluster.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t testcluster.T, addr string) *respclient.Conn {
	t.Helper()
	conn, err := respclient.Dial(addr)
	must(t, err)
	conn.Timeout = testcluster.AwaitTimeout
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func median[T float64 | time.Duration](values []T) T {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

func startHAProxy(t testcluster.T, backend string) (addr string, process *testcluster.Process) {
	dir := t.TempDir()
	addr = testcluster.FreeAddr(t)
	config := fmt.Sprintf("global\n maxconn 1000\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n"+
		" timeout server 1m\nlisten redis\n bind %s\n server leader %s\n", addr, backend)
	must(t, os.WriteFile(filepath.Join(dir, "haproxy.cfg"), []byte(config), 0o600))
	process = testcluster.Execute(t, "haproxy", filepath.Join(dir, "log"), "haproxy", "-db", "-f", filepath.Join(dir, "haproxy.cfg"))
	testcluster.Await(t, "HAProxy answers", func() bool { _, err := testcluster.Ask(addr, "PING"); return err == nil })
	return addr, process
}

// measureRates alternates between the two proxies, so that a drift of the machine affects both.
func measureRates(t testcluster.T, c *testcluster.Cluster, p *testcluster.Proxy) {
	haproxyAddr, haproxy := startHAProxy(t, c.Leader().StandaloneAddr)
	loads := []struct {
		name string
		run  func(addr string) (commands int)
	}{
		{"SET", func(addr string) int { return benchmarkSets(t, addr, 1) }},
		{"SET, pipelines of 16", func(addr string) int { return benchmarkSets(t, addr, 16) }},
		{"SET and GET, pipelines of 16", func(addr string) int { return runMixedPipelines(t, addr) }},
	}
	var nodes []int
	for _, n := range c.Nodes {
		nodes = append(nodes, n.Pid())
	}
	for _, load := range loads {
		var theirs, ours samples
		for range *rounds {
			theirs.take(t, haproxy.Pid(), nodes, func() int { return load.run(haproxyAddr) })
			ours.take(t, p.Pid(), nodes, func() int { return load.run(p.Addr) })
		}
		fmt.Printf("%s: %.2f of HAProxy's rate\n  HAProxy: %s\n  proxy:   %s\n",
			load.name, median(ours.rates)/median(theirs.rates), &theirs, &ours)
	}
}

// samples has commands per second, and microseconds of CPU time per command in a proxy and in the nodes.
type samples struct{ rates, inProxy, inNodes []float64 }

func (s *samples) take(t testcluster.T, proxy int, nodes []int, load func() (commands int)) {
	began := time.Now()
	proxyBefore := cpuTime(t, proxy)
	nodesBefore := cpuTime(t, nodes...)
	commands := float64(load())
	s.rates = append(s.rates, commands/time.Since(began).Seconds())
	s.inProxy = append(s.inProxy, float64((cpuTime(t, proxy)-proxyBefore).Microseconds())/commands)
	s.inNodes = append(s.inNodes, float64((cpuTime(t, nodes...)-nodesBefore).Microseconds())/commands)
}

func (s *samples) String() string {
	return fmt.Sprintf("%.0f commands/s, each with %.2f µs of CPU time there and %.2f µs in the nodes",
		median(s.rates), median(s.inProxy), median(s.inNodes))
}

// cpuTime returns what processes have used, by /proc.
func cpuTime(t testcluster.T, pids ...int) (used time.Duration) {
	const tick, userField = 10 * time.Millisecond, 11
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(t, err)
		_, rest, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(rest)[userField:][:2] {
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * tick
		}
	}
	return used
}

func benchmarkSets(t testcluster.T, addr string, pipeline int) (commands int) {
	host, port, _ := net.SplitHostPort(addr)
	step := 20000 * pipeline
	for end := time.Now().Add(time.Duration(*seconds * float64(time.Second))); time.Now().Before(end); commands += step {
		must(t, exec.Command("redis-benchmark", "-h", host, "-p", port, "-c", strconv.Itoa(connections), "-t", "set",
			"-r", "100000", "-P", strconv.Itoa(pipeline), "-n", strconv.Itoa(step), "-q").Run())
	}
	return commands
}

func runMixedPipelines(t testcluster.T, addr string) (commands int) {
	const pairs = 8
	var wg sync.WaitGroup
	var counts [connections]int
	end := time.Now().Add(time.Duration(*seconds * float64(time.Second)))
	for i := range counts {
		var pipeline []byte
		for n := range pairs {
			key := fmt.Sprint("key:", i, ":", n)
			pipeline = respclient.AppendCommand(respclient.AppendCommand(pipeline, "SET", key, "value"), "GET", key)
		}
		conn := connect(t, addr)
		wg.Go(func() {
			defer conn.Close()
			for ; time.Now().Before(end); counts[i] += 2 * pairs {
				err := conn.SendRaw(pipeline)
				for n := 0; n < 2*pairs && err == nil; n++ {
					_, err = respclient.Check(conn.Receive())
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	for _, n := range counts {
		commands += n
	}
	return commands
}

func measureMemory(t testcluster.T, p *testcluster.Proxy) {
	for range idleConnections {
		conn := connect(t, p.Addr)
		defer conn.Close()
		_, err := respclient.Check(conn.Do("SET", "idle", "1"))
		must(t, err)
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	kib, _ := strconv.Atoi(strings.Fields(rest)[0])
	fmt.Printf("%d idle connections, after that load: %d MiB resident, %d MiB of it anonymous\n",
		idleConnections, kib>>10, testcluster.AnonymousMemory(p.Pid())>>20)
}

// measurePauses compares a client of the proxy with the first write that any node acknowledges after the same kill.
func measurePauses(t testcluster.T, c *testcluster.Cluster, p *testcluster.Proxy) {
	var failovers, excesses []time.Duration
	for range *rounds {
		leader := c.Leader()
		direct := c.StartLoad(testcluster.LoadOptions{Writers: 3})
		direct.AwaitAcks(100)
		conn := connect(t, p.Addr)
		_, err := respclient.Check(conn.Do("INCR", "pause"))
		must(t, err)
		killed := time.Now()
		leader.Kill9()
		_, err = respclient.Check(conn.Do("INCR", "pause"))
		must(t, err)
		pause := time.Since(killed)
		failover := direct.AwaitAckAfter(killed, leader.RespAddr)
		direct.Stop()
		failovers = append(failovers, failover)
		excesses = append(excesses, pause-failover)
		leader.Restart()
		c.AwaitVoters(len(c.Nodes))
		p.AwaitNodes(len(c.Nodes))
	}
	fmt.Printf("kill -9 of the leader: failover %v, and through the proxy %v more (at most %v)\n",
		median(failovers).Round(time.Millisecond), median(excesses).Round(time.Millisecond), slices.Max(excesses).Round(time.Millisecond))
}
