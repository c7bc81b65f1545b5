//go:build linux

package main

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	valkeyAtomic = "Valkey, MIGRATESLOTS"
	redisReshard = "Redis, reshard"
)

// redisPair is two masters of a Redis or Valkey Cluster. They sync every write, but have no replicas.
type redisPair struct {
	*system
	source, target server
}

func (b *bench) startRedisPair(name, program string) *redisPair {
	b.Logf("starting two masters of %s", b.output(program, "--version"))
	p := &redisPair{system: &system{bench: b, name: name}}
	var meet []string
	for i := range 2 {
		_, bus, _ := net.SplitHostPort(testcluster.FreeAddr(b))
		// With the default limits, a large key would make a master count as failed or would end the migration.
		n := p.launchRedis(program, "--cluster-enabled", "yes", "--cluster-port", bus,
			"--cluster-node-timeout", strconv.FormatInt(replyTimeout.Milliseconds(), 10),
			"--client-output-buffer-limit", "replica 0 0 0")
		p.do(n, "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
		p.do(n, "CLUSTER", "ADDSLOTSRANGE", strconv.Itoa(i*sourceSlots), strconv.Itoa((i+1)*sourceSlots-1))
		host, port, _ := net.SplitHostPort(n.addr)
		meet = []string{"CLUSTER", "MEET", host, port, bus}
	}
	p.source, p.target = p.servers[0], p.servers[1]
	p.do(p.source, meet...)
	for _, n := range p.servers {
		testcluster.Await(b, "the cluster is up", func() bool { return strings.Contains(p.do(n, "CLUSTER", "INFO").Str, "cluster_state:ok") })
	}
	return p
}

// do sends a command that must succeed, and waits out a server that is blocked by a large key.
func (p *redisPair) do(n server, words ...string) respclient.Value {
	c, err := respclient.Dial(n.addr)
	if err != nil {
		p.Fatal(err)
	}
	defer c.Close()
	c.Timeout = replyTimeout
	v, err := c.Do(words...)
	if err != nil || v.IsError() {
		p.Fatalf("%s: %q: %s %v", p.name, words, v.Str, err)
	}
	return v
}

func (p *redisPair) id(n server) string { return p.do(n, "CLUSTER", "MYID").Str }

func (p *redisPair) addrs() (source, target []string) {
	return []string{p.source.addr}, []string{p.target.addr}
}

func (p *redisPair) finish() (source, target int) {
	return int(p.do(p.source, "DBSIZE").Int), int(p.do(p.target, "DBSIZE").Int)
}

// valkeyPair moves all slots at once, by Valkey 9's atomic slot migration.
type valkeyPair struct{ *redisPair }

func (b *bench) startValkeyPair() pair {
	return valkeyPair{b.startRedisPair(valkeyAtomic, b.move.valkey)}
}

func (p valkeyPair) migrate() {
	p.do(p.source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", strconv.Itoa(p.move.slots-1), "NODE", p.id(p.target))
	p.await("the migration has ended", func() error {
		p.pause(movePoll)
		switch fields := p.do(p.source, "CLUSTER", "GETSLOTMIGRATIONS").Elems[0].Strings(); fields[slices.Index(fields, "state")+1] {
		case "success":
			return nil
		case "failed", "cancelled":
			p.Fatalf("%s: %q", p.name, fields)
		}
		return errNotYet
	})
}

// reshardPair moves one slot after another with redis-cli.
type reshardPair struct{ *redisPair }

func (b *bench) startReshardPair() pair {
	return reshardPair{b.startRedisPair(redisReshard, "redis-server")}
}

// migrate sends 1,000 keys at a time. With redis-cli's default of 10 it would measure little but syncs.
func (p reshardPair) migrate() {
	p.execute("redis-cli", "--cluster", "reshard", p.source.addr, "--cluster-from", p.id(p.source), "--cluster-to", p.id(p.target),
		"--cluster-slots", strconv.Itoa(p.move.slots), "--cluster-pipeline", "1000", "--cluster-yes")
}
