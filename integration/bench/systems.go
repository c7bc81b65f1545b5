//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// The systems that are compared.
const (
	redoubt       = "redoubt"
	oneRedis      = "one Redis"
	redisWithWait = "Redis with replicas, WAIT 1"
	etcd          = "etcd"
)

const (
	clientsMax = "11000"
	settleKey  = "bench:settle"   // written by settle
	settleMax  = 20 * time.Second // for replicas to catch up after a load
	fillConns  = 16
	fillBatch  = 100       // commands that a connection sends at once
	fillBytes  = 256 << 10 // approximate size limit of such a batch
	fillTries  = 5         // A fill is idempotent, so it is repeated after a leader change.
)

// system is a group of servers that hold the same data.
type system struct {
	*bench
	name    string
	cluster *testcluster.Cluster // set for Redoubt
	servers []server             // set for Redis and etcd
	filled  map[string]shape
	// writes, if set, replaces the SETs that go on during an event.
	writes workload
}

type server struct {
	addr string
	*testcluster.Process
}

func (b *bench) startRedoubt(nodes int, flags ...string) *system {
	return b.startCluster(redoubt, b.redoubtOptions(nodes, flags...))
}

func (b *bench) redoubtOptions(nodes int, flags ...string) testcluster.Options {
	flags = append(flags, "--maxclients", clientsMax)
	return testcluster.Options{Nodes: nodes, DefaultTimeouts: true, Unchecked: true, Flags: append(flags, b.extra.server...)}
}

// build is a redoubt program to measure. The program under test has no path.
type build struct{ name, program string }

// builds returns the program under test, and then that of -baseline.
func (b *bench) builds() []build {
	all := []build{{name: redoubt}}
	if b.peers.baseline != "" {
		all = append(all, build{"baseline", b.peers.baseline})
	}
	return all
}

func (b *bench) startBuild(which build, nodes int) *system {
	o := b.redoubtOptions(nodes)
	o.Binary = which.program
	return b.startCluster(which.name, o)
}

// startBuilds starts a cluster of each build.
func (b *bench) startBuilds(nodes int) (all []*system) {
	for _, which := range b.builds() {
		all = append(all, b.startBuild(which, nodes))
	}
	return all
}

func (b *bench) startCluster(name string, o testcluster.Options) *system {
	b.Logf("starting %d Redoubt nodes", o.Nodes)
	return &system{bench: b, name: name, cluster: testcluster.Start(b, o), filled: map[string]shape{}}
}

// startRedis starts a primary and its replicas.
func (b *bench) startRedis(name string, nodes int) *system {
	b.Logf("starting %s", name)
	s := &system{bench: b, name: name, filled: map[string]shape{}}
	for range nodes {
		s.addRedis()
	}
	s.settle()
	return s
}

// addRedis starts the primary, or a replica if there is a primary already.
func (s *system) addRedis() server {
	if len(s.servers) == 0 {
		return s.launchRedis("redis-server")
	}
	host, port, _ := net.SplitHostPort(s.servers[0].addr)
	return s.launchRedis("redis-server", "--replicaof", host, port)
}

func (s *system) launchRedis(program string, flags ...string) server {
	n, dir := server{addr: testcluster.FreeAddr(s)}, s.TempDir()
	host, port, _ := net.SplitHostPort(n.addr) // as FreeAddr made it
	command := []string{program, "--port", port, "--bind", host, "--dir", dir, "--save", "", "--maxclients", clientsMax,
		"--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"}
	n.Process = testcluster.Execute(s, "redis-server "+port, filepath.Join(dir, "log"), append(command, flags...)...)
	s.servers = append(s.servers, n)
	s.await("redis-server answers", func() error { _, err := testcluster.Ask(n.addr, "PING"); return err })
	return n
}

// startEtcd starts members with their default settings, but for the quota: etcd keeps every revision.
func (b *bench) startEtcd(nodes int) *system {
	b.Logf("starting %s", etcd)
	s, peers, cluster := &system{bench: b, name: etcd, filled: map[string]shape{}}, make([]string, nodes), make([]string, nodes)
	for i := range nodes {
		peers[i] = "http://" + testcluster.FreeAddr(b)
		cluster[i] = fmt.Sprintf("e%d=%s", i, peers[i])
	}
	for i, peer := range peers {
		n, dir := server{addr: testcluster.FreeAddr(b)}, b.TempDir()
		url := "http://" + n.addr
		n.Process = testcluster.Execute(b, "etcd", filepath.Join(dir, "log"), "etcd", "--name", fmt.Sprint("e", i), "--data-dir", filepath.Join(dir, "data"),
			"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(cluster, ","), "--quota-backend-bytes", strconv.Itoa(8<<30))
		s.servers = append(s.servers, n)
	}
	s.members()
	return s
}

// members lists the servers, the one that takes the writes first.
func (s *system) members() []server {
	if s.cluster != nil {
		lead := s.cluster.Leader()
		out := []server{{lead.RespAddr, lead.Process}}
		for _, n := range s.cluster.Nodes {
			if n != lead {
				out = append(out, server{n.RespAddr, n.Process})
			}
		}
		return out
	}
	if s.name != etcd {
		return s.servers
	}
	lead := -1
	s.await("a member of etcd leads", func() error {
		if lead = slices.IndexFunc(s.servers, func(n server) bool { return isEtcdLeader(n.addr) }); lead < 0 {
			return errNotYet
		}
		return nil
	})
	return slices.Concat(s.servers[lead:], s.servers[:lead])
}

// settle waits until every node has every write, so that none of them works on while another system is measured.
func (s *system) settle() {
	if s.name == etcd {
		return // etcd has no equivalent of WAIT.
	}
	members := s.members()
	replicas := strconv.Itoa(len(members) - 1)
	s.await("all replicas have the last write", func() error {
		c, err := respclient.Dial(members[0].addr)
		if err != nil {
			return err
		}
		defer c.Close()
		c.Timeout = 2 * settleMax
		set, err := c.Do("SET", settleKey, "1")
		if err != nil || set.IsError() {
			return errors.Join(err, errors.New(set.Str))
		}
		v, err := c.Do("WAIT", replicas, strconv.FormatInt(settleMax.Milliseconds(), 10))
		if err == nil && v.Text() != replicas {
			err = errNotYet
		}
		return err
	})
}

// fill sends a command once for each key, unless the system already holds that data.
func (s *system) fill(command string, at shape) {
	data := shape{size: at.size, keys: at.keys}
	place := strings.ReplaceAll(command, "{keys}", strconv.Itoa(at.keys))
	if command == "" || s.filled[place] == data {
		return
	}
	s.Logf("%s: %d of %.40s", s.name, at.keys, command)
	l := s.load(command, shape{fillConns, max(1, min(fillBatch, fillBytes/max(1, at.size))), at.size, at.keys})
	l.once = true
	for try := 1; ; try++ {
		l.addr = s.members()[0].addr
		_, err := l.run(s.ctx)
		if err == nil {
			break
		}
		s.Logf("%s: %v", s.name, err)
		if try == fillTries || s.ctx.Err() != nil {
			s.Fatal(err)
		}
	}
	s.settle()
	s.filled[place] = data
}

// load returns a load that is aimed at this system's leader.
func (s *system) load(commands string, at shape) load {
	l := load{addr: s.members()[0].addr, commands: parse(commands, at), shape: at, wait: s.name == redisWithWait}
	if s.name == etcd {
		l.dial = dialEtcd
	}
	if s.mode == "http" && s.name == redoubt {
		l.addr = s.cluster.Leader().HTTPAPIAddr
		l.dial = dialHTTP
	}
	return l
}

// usage holds a process's CPU time in microseconds, and its current and peak resident memory in MiB.
type usage struct{ cpu, resident, peak float64 }

func (s *system) usage(members []server) []usage {
	out := make([]usage, len(members))
	for i, m := range members {
		p, err := procfs.NewProc(m.Pid())
		if err != nil {
			s.Fatal(err)
		}
		var used unix.Timespec
		if err := unix.ClockGettime(cpuClock(m.Pid()), &used); err != nil {
			s.Fatal(err)
		}
		status, err := p.NewStatus()
		if err != nil {
			s.Fatal(err)
		}
		out[i] = usage{float64(used.Nano()) / 1e3, float64(status.VmRSS) / (1 << 20), float64(status.VmHWM) / (1 << 20)}
	}
	return out
}

// cpuClock is clock_getcpuclockid(3). The times in /proc advance in steps of 10 ms, which would hide a few percent.
func cpuClock(pid int) int32 { return int32(^pid<<3 | 2) }

// cpu returns the CPU time of the leader and the mean of the followers, which is NaN if there are none.
func cpu(before, after []usage) (leader, follower float64) {
	for i := range before[1:] {
		follower += after[i+1].cpu - before[i+1].cpu
	}
	return after[0].cpu - before[0].cpu, follower / float64(len(before)-1)
}

// startOthers starts the replicated systems that SET and GET are also compared with.
func (b *bench) startOthers() []*system {
	all := []*system{b.startRedis(redisWithWait, b.nodes)}
	if _, err := exec.LookPath("etcd"); err != nil {
		b.Logf("etcd is not in PATH and left out: make bench-deps installs it")
		return all
	}
	return append(all, b.startEtcd(b.nodes))
}

var errNotYet = errors.New("not yet")

// await tries until there is no error, as long as all servers run.
func (s *system) await(what string, try func() error) {
	s.Helper()
	var last error
	testcluster.AwaitWithin(s, loadMax, s.name+": "+what, func() bool {
		s.endIfInterrupted()
		for _, p := range s.processes() {
			if !p.Running() {
				s.Fatalf("%s has ended", p.Name)
			}
		}
		last = try()
		if last != nil {
			time.Sleep(s.pausing.pollPause)
		}
		return last == nil
	}, func() string { return last.Error() })
}

func (s *system) processes() (all []*testcluster.Process) {
	for _, n := range s.servers {
		all = append(all, n.Process)
	}
	if s.cluster != nil {
		for _, n := range s.cluster.Nodes {
			all = append(all, n.Process)
		}
	}
	return all
}

// supports reports whether the workload is measured on this system.
func (s *system) supports(w workload, at shape) bool {
	switch s.name {
	case redisWithWait:
		return w.name == "SET" && at.conns <= 1000
	case etcd:
		return (w.name == "SET" || w.name == "GET") && at.conns <= 1000
	}
	return true
}
