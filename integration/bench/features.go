//go:build linux

package main

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/integration/bench/internal/cmdload"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// features measures what the other modes leave out. A cost is the CPU time of all processes but the clients.
func (b *bench) features() {
	b.table = table{ratios: 1, columns: []string{"cost"}}
	b.scoped(b.featuresUnderLoad)
	for _, undo := range []struct {
		name    string
		mistake func(*system, shape) []string
	}{{"revert", (*system).spoilAll}, {"restore --before", (*system).flushAll}} {
		if b.only.MatchString(undo.name) {
			for range b.rounds {
				b.scoped(func() { b.costOfUndo(undo.name, undo.mistake) })
			}
		}
	}
	if title := "A hash of 5 fields that expire: bytes of memory"; b.only.MatchString(title) {
		b.scoped(func() { b.memoryOfExpiringFields(title) })
	}
}

// noRewrite keeps the rewriting of Valkey's log out of its costs.
var noRewrite = []string{"--auto-aof-rewrite-percentage", "0"}

// contender is a load at one system. Its servers are all processes that work for that load.
type contender struct {
	*system
	servers []server
	run     func(time.Duration) (operations float64, took time.Duration, err error)
}

func (b *bench) featuresUnderLoad() {
	rows, err := cmdload.Features()
	b.must(err)
	o := b.redoubtOptions(b.nodes)
	o.StandalonePorts, o.HTTPAPIPorts = true, true
	ours := b.startCluster(redoubt, o)
	proxy := ours.cluster.StartProxy(b.extra.proxy...)
	trio := b.startValkey(valkeyTrio, b.nodes, append(noRewrite, "--client-output-buffer-limit", "replica 0 0 0")...)
	for _, at := range []shape{{4, 1, 100_000, 1}, {20, 1, 100, 1000}} {
		if name := fmt.Sprintf("GET of %d bytes over HTTP", at.size); b.only.MatchString(name) {
			b.takeTurns(name, ours.getting(at), trio.getting(at))
		}
	}
	for _, r := range rows {
		if !b.only.MatchString(r.Name) {
			continue
		}
		servers := ours.members()
		if strings.HasSuffix(r.Name, "through the proxy") {
			servers = append([]server{{proxy.Addr, proxy.Process}}, servers...)
		}
		own, err := r.Prepare(servers[0].addr)
		b.must(err)
		peer, err := r.Peer.Prepare(trio.servers[0].addr)
		b.must(err)
		b.takeTurns(r.Title(), contender{ours, servers, own.Run}, contender{trio, trio.servers, peer.Run})
		own.Close()
		peer.Close()
	}
}

// getting fills a system for a load of GET, which goes over HTTP if the system has that port.
func (s *system) getting(at shape) contender {
	s.fill(fillKeys, at)
	l := s.load("GET key:{id}", at)
	if s.cluster != nil {
		l.addr, l.dial = s.cluster.Leader().HTTPAPIAddr, dialHTTP
	}
	return contender{s, s.members(), func(d time.Duration) (float64, time.Duration, error) {
		l.limit = d
		got, err := l.run(s.ctx)
		if err != nil {
			return 0, 0, err
		}
		return float64(got.ops.Load()), got.took, nil
	}}
}

// takeTurns measures the contenders in turn, since the speed of a shared machine drifts. A first round warms them up.
func (b *bench) takeTurns(title string, contenders ...contender) {
	b.Logf("%s", title)
	for round := range 1 + b.rounds {
		for _, c := range contenders {
			before := c.spent(c.servers)
			operations, _, err := c.run(b.cell)
			if err != nil {
				b.Fatalf("%s: %s: %v", c.name, title, err)
			}
			c.settle()
			if round > 0 {
				b.table.add(title+": CPU µs", c.name, (c.spent(c.servers)-before)/operations)
			}
		}
	}
}

// spent returns the microseconds of CPU time of some servers, and of the programs that this one has run to their end.
func (s *system) spent(servers []server) float64 {
	var ended syscall.Rusage
	s.must(syscall.Getrusage(syscall.RUSAGE_CHILDREN, &ended))
	micros := float64(ended.Utime.Nano()+ended.Stime.Nano()) / 1e3
	for _, u := range s.usage(servers) {
		micros += u.cpu
	}
	return micros
}

// costOfUndo compares the command that takes back a mistake on one node with writing the same keys to one Valkey.
func (b *bench) costOfUndo(name string, mistake func(*system, shape) []string) {
	at := b.first()
	measure := func(s *system, work func()) {
		servers := s.members()
		before := s.spent(servers)
		work()
		b.table.add(name+", beside writing the keys: CPU µs a key", s.name, (s.spent(servers)-before)/float64(at.keys))
	}
	ours := b.startRedoubt(1, "--archive-url", b.archiveFolder())
	ours.fill(fillKeys, at)
	args := append(mistake(ours, at), "--yes", "--addr", ours.members()[0].addr)
	archiving{system: ours}.awaitArchived()
	measure(ours, func() { b.measureTool(args...) })
	valkey := b.startValkey(oneValkey, 1, noRewrite...)
	valkey.spoilAll(at)
	measure(valkey, func() { valkey.fill(fillKeys, at) })
}

func (b *bench) memoryOfExpiringFields(title string) {
	const fill = "HSETEX user:{id} EX 9000 FIELDS 5 field0 {value} field1 {value} field2 {value} field3 {value} field4 {value}"
	valkey := b.startValkey(oneValkey, 1, noRewrite...)
	if !valkey.knows(fill) {
		return
	}
	at := shape{size: 10, keys: b.keys[0]}
	for _, s := range []*system{b.startRedoubt(1), valkey} {
		empty := s.residentAtRest()
		s.fill(fill, at)
		b.table.add(title, s.name, (s.residentAtRest()-empty)*(1<<20)/float64(at.keys))
	}
}

// residentAtRest returns MiB. A node keeps the end of its log in memory, so that end gets the same entries each time.
func (s *system) residentAtRest() float64 {
	const entries, entryBytes = 24, 1_000_000
	leader, value := s.members()[:1], filler(entryBytes)
	ask := func(words ...string) {
		_, err := testcluster.Ask(leader[0].addr, words...)
		s.must(err)
	}
	for range entries {
		ask("SET", "large", value)
		ask("DEL", "large")
	}
	ask("MEMORY", "PURGE")
	return s.usage(leader)[0].resident
}
