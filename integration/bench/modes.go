//go:build linux

package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// compare measures the workloads of the mode. The systems take turns within a round, and so do the workloads, so that
// the samples of one lie far apart in time.
func (b *bench) compare() {
	b.table = table{ratios: 2, columns: loadColumns}
	systems := append(b.startBuilds(b.nodes), b.startRedis(oneRedis, 1))
	if b.mode == "matrix" {
		systems = append(systems, b.startOthers()...)
	}
	for i, size := range b.sizes {
		for j, keys := range b.keys {
			for round := range b.rounds {
				for _, w := range workloads[b.mode] {
					if w.at != (shape{}) && i+j > 0 {
						continue // A workload with a fixed shape is measured once.
					}
					for _, at := range b.shapes(w, size, keys) {
						for _, s := range systems {
							if b.selected(w, at) {
								s.measure(w, at)
							}
						}
					}
				}
				b.Logf("%d bytes, %d keys: round %d of %d done", size, keys, round+1, b.rounds)
			}
		}
	}
}

func (b *bench) selected(w workload, at shape) bool {
	return b.only.MatchString(w.name) || b.only.MatchString(w.name+", "+at.String())
}

// shapes returns the combinations of connections and pipeline depths in which a workload runs.
func (b *bench) shapes(w workload, size, keys int) (out []shape) {
	if w.at.conns > 0 {
		if w.at.size == 0 {
			w.at.size, w.at.keys = size, keys
		}
		return []shape{w.at}
	}
	for _, conns := range b.conns {
		for _, pipeline := range b.pipelines {
			out = append(out, shape{conns, pipeline, size, keys})
		}
	}
	return out
}

func (at shape) String() string {
	text := fmt.Sprintf("%d bytes, %d connections", at.size, at.conns)
	if at.pipeline > 1 {
		text += fmt.Sprintf(", %d in flight on each", at.pipeline)
	}
	return text
}

// loadColumns are the columns that measure fills.
var loadColumns = []string{"/s", "CPU µs", "p50 ms", "p99 ms", "CPU µs of each follower"}

// measure takes one sample of a workload, if it applies to the system, and waits until the system is idle again.
func (s *system) measure(w workload, at shape) {
	if !s.supports(w, at) {
		return
	}
	s.fill(w.fill, at)
	if w.reads != "" && s.cluster != nil {
		s.setReads(w.reads)
		defer s.setReads("linearizable")
	}
	members := s.members()
	before := s.usage(members)
	got, err := s.sample(w, at)
	what := w.name + ", " + at.String()
	if len(s.keys) > 1 {
		what += fmt.Sprintf(", %d keys", at.keys)
	}
	if err != nil {
		s.Errorf("%s: %s: %v", s.name, what, err)
		s.table.add(what, s.name)
		s.endIfInterrupted()
		return
	}
	leader, follower := cpu(before, s.usage(members))
	ops := float64(got.ops.Load())
	s.table.add(what, s.name, got.rate(), leader/ops, got.quantile(0.5), got.quantile(0.99), follower/ops)
	s.settle()
}

// sample runs a workload for the time of one cell. Load must never cost a cluster its leader, so that is an error.
func (s *system) sample(w workload, at shape) (*sample, error) {
	l, term := s.load(w.commands, at), s.term()
	l.limit = s.cell
	got, err := l.run(s.ctx)
	if err == nil && s.term() != term {
		err = errors.New("there was an election")
	}
	return got, err
}

// term returns Raft's term, or 0 if the system is not Redoubt.
func (s *system) term() uint64 {
	if s.cluster == nil {
		return 0
	}
	return s.cluster.Leader().InfoInt("raft", "raft_term")
}

func (s *system) setReads(consistency string) {
	for _, m := range s.members() {
		if _, err := testcluster.Ask(m.addr, "CONFIG", "SET", "read-consistency", consistency); err != nil {
			s.Fatal(err)
		}
	}
}

// inTurn calls f with a Redoubt cluster and then with a single Redis, each alone on the machine.
func (b *bench) inTurn(nodes int, f func(s *system), flags ...string) {
	b.scoped(func() { f(b.startRedoubt(nodes, flags...)) })
	b.scoped(func() { f(b.startRedis(oneRedis, 1)) })
}

// first returns the shape for modes that use only one.
func (b *bench) first() shape { return shape{b.conns[0], b.pipelines[0], b.sizes[0], b.keys[0]} }

// idle measures the CPU use of servers that receive no commands.
func (b *bench) idle() {
	b.table = table{ratios: 1, columns: []string{"% of a core", "% of a core of each follower"}}
	b.inTurn(b.nodes, func(s *system) {
		for _, conns := range b.conns {
			members := s.members()
			for range conns {
				c, err := net.Dial("tcp", members[0].addr)
				if err != nil {
					s.Fatal(err)
				}
				defer c.Close()
			}
			s.settle()
			s.pause(s.cell) // Let the start-up work finish.
			before := s.usage(members)
			s.pause(b.rest)
			leader, follower := cpu(before, s.usage(members))
			percent := 1e4 * b.rest.Seconds()
			b.table.add(fmt.Sprintf("%d idle connections", conns), s.name, leader/percent, follower/percent)
		}
	})
}

// memory measures the leader's resident memory right after a fill, and again after Go had time to release memory.
func (b *bench) memory() {
	b.table = table{ratios: 1, columns: memoryColumns}
	hash, zset := "HSET key:{id}", "ZADD key:{id}"
	for i := range 5 {
		hash += fmt.Sprintf(" field%d xxxxxxxxxx", i)
	}
	for i := range 10 {
		zset += fmt.Sprintf(" {n} member:%d", i)
	}
	for _, data := range []struct{ name, command string }{
		{"strings", fillKeys}, {"hashes of 5 fields of 10 bytes", hash}, {"sorted sets of 10 members", zset},
	} {
		b.inTurn(b.nodes, func(s *system) { s.measureMemory(data.name, data.command) })
	}
}

var memoryColumns = []string{"MiB", "bytes a key", "MiB after a rest", "MiB at most"}

// measureMemory fills an empty system with the keys that a command makes.
func (s *system) measureMemory(name, command string) {
	at, empty := s.first(), s.usage(s.members())[0]
	s.fill(command, at)
	filled := s.usage(s.members())[0]
	s.pause(s.rest)
	rested := s.usage(s.members())[0]
	perKey := (filled.resident - empty.resident) * (1 << 20) / float64(at.keys)
	s.table.add(fmt.Sprintf("%d %s", at.keys, name), s.name, filled.resident, perKey, rested.resident, rested.peak)
}

// awaitKeys waits until a server has all keys, the last one too.
func (s *system) awaitKeys(addr string, keys int) {
	s.await("all keys are there", func() error {
		v, err := testcluster.Ask(addr, "DBSIZE")
		if err != nil || int(v.Int) < keys {
			return errors.Join(err, errNotYet)
		}
		v, err = testcluster.Ask(addr, "GET", "key:"+strconv.Itoa(idBase+keys-1))
		if err == nil && v.IsNull() {
			err = errNotYet
		}
		return err
	})
}

// compact rewrites the data on disk in the form that loads fastest.
func (s *system) compact() {
	command := "BGREWRITEAOF"
	if s.cluster != nil {
		command = "BGSAVE"
	}
	s.save(command, s.members()...)
}

// save has servers write their states to disk at the same time, and waits until all have.
func (s *system) save(command string, who ...server) {
	for _, m := range who { // The command is refused while an automatic save runs.
		s.await(command+" is taken", func() error { _, err := testcluster.Ask(m.addr, command); return err })
	}
	for _, m := range who {
		s.await(m.Name+" has written its state", func() error {
			info, err := testcluster.Ask(m.addr, "INFO", "persistence")
			if strings.Contains(info.Str, "_status:err") {
				s.Fatalf("%s of %s failed", command, m.Name)
			}
			if err == nil && (strings.Contains(info.Str, "_in_progress:1") || strings.Contains(info.Str, "_scheduled:1")) {
				err = errNotYet
			}
			return err
		})
	}
}

// failover measures the write pause after repeated kills of the leader, and after leadership transfers.
func (b *bench) failover() {
	b.table = table{columns: []string{"median ms", "worst ms"}}
	for _, which := range b.builds() {
		b.scoped(func() { b.startBuild(which, b.nodes).measureFailovers() })
	}
}

func (s *system) measureFailovers() {
	c := s.cluster
	load := c.StartLoad(testcluster.LoadOptions{Writers: s.conns[0] * s.nodes})
	measure := func(what string, once func() time.Duration) {
		var all []float64
		for range s.failures {
			s.endIfInterrupted()
			load.AwaitAcks(100)
			all = append(all, once().Seconds()*1e3)
			c.AwaitVoters(s.nodes)
		}
		s.table.add(what, s.name, median(all), slices.Max(all))
	}
	measure("kill -9 of the leader to the first acknowledged write", func() time.Duration {
		lead, begin := c.Leader(), time.Now()
		lead.Kill9()
		took := load.AwaitAckAfter(begin, lead.RespAddr)
		lead.Restart()
		return took
	})
	measure("transfer: longest time without an acknowledged write", func() time.Duration {
		lead, begin := c.Leader(), time.Now()
		lead.Do("FAILOVER")
		load.AwaitAckAfter(begin, lead.RespAddr)
		load.AwaitAcks(100)
		return load.LongestPause(begin, time.Now())
	})
}

// big measures maintenance tasks on a large data set. Redis runs first, because Redoubt imports its RDB file.
func (b *bench) big() {
	b.table = table{ratios: 1, columns: []string{"s", "longest write ms", "MiB of a process at most"}}
	dir := b.TempDir()
	dump, backup := filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "backup.rdb")
	b.scoped(func() {
		s := b.startRedis(oneRedis, 1)
		s.fill(fillKeys, b.first())
		s.compact() // so that the restart reads as little as it can
		p := s.servers[0]
		host, port, _ := net.SplitHostPort(p.addr)
		s.maintenance("snapshot", func() { s.save("BGSAVE", p) })
		s.maintenance("backup", func() { s.execute("redis-cli", "-h", host, "-p", port, "--rdb", dump) })
		begin := time.Now() // nobody can write meanwhile
		p.Term()
		p.Relaunch()
		s.awaitKeys(p.addr, b.keys[0])
		b.table.add("restart", s.name, time.Since(begin).Seconds(), time.Since(begin).Seconds()*1e3, s.usage(s.servers)[0].peak)
		s.maintenance("another node", func() { s.awaitInfo(s.addRedis().addr, "master_link_status:up") })
	})
	b.scoped(func() {
		s := b.startRedoubt(b.nodes)
		lead, program := s.members()[0], testcluster.Binary(b)
		s.maintenance("import", func() { s.execute(program, "import", dump, "--addr", lead.addr, "--replace") })
		s.maintenance("snapshot", func() { s.save("BGSAVE", lead) })
		s.maintenance("backup", func() { s.execute(program, "backup", "--addr", lead.addr, "-o", backup) })
		s.maintenance("restart", func() { // of a follower
			p := s.members()[1]
			p.Term()
			p.Relaunch()
			s.awaitInfo(p.addr, "master_link_status:up")
		})
		s.maintenance("another node", s.addNode)
	})
}

// maintenancePace is the rate of writes during maintenance. It is high enough to show a pause and adds little load.
const maintenancePace = 500

// maintenance measures one task under a light write load.
func (s *system) maintenance(what string, do func()) {
	s.resetPeaks()
	var took time.Duration
	got := s.during(maintenancePace, func() {
		begin := time.Now()
		do()
		took = time.Since(begin)
	})
	peak := 0.0
	for _, u := range s.usage(s.members()) {
		peak = max(peak, u.peak)
	}
	s.table.add(what, s.name, took.Seconds(), got.quantile(1), peak)
	s.settle()
}

// resetPeaks makes the kernel forget the peak resident size of each server.
func (s *system) resetPeaks() {
	for _, m := range s.members() {
		s.must(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", m.Pid()), []byte("5"), 0))
	}
}

func (s *system) awaitInfo(addr, field string) {
	s.await(addr+" says "+field, func() error {
		info, err := testcluster.Ask(addr, "INFO")
		if err == nil && !strings.Contains(info.Str, "\n"+field+"\r\n") {
			err = errNotYet
		}
		return err
	})
}

func (s *system) execute(program string, args ...string) {
	if out, err := exec.CommandContext(s.ctx, program, args...).CombinedOutput(); err != nil {
		s.Fatalf("%s: %v: %s", program, err, out[max(0, len(out)-500):])
	}
}
