//go:build linux

package main

import (
	"context"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const routedShards = 3

// way is how the load reaches a cluster.
type way struct {
	name  string
	dial  func(addr string) (client, error)
	proxy *testcluster.Proxy // may be nil
}

// routing compares the proxy with a cluster client at three shards, or with the baseline's proxy at one.
func (b *bench) routing() {
	b.table = table{ratios: 2, columns: []string{"/s", "CPU µs of the proxy", "p50 ms", "p99 ms"}}
	o := b.redoubtOptions(b.nodes)
	o.StandalonePorts = true
	if b.peers.baseline != "" {
		c := testcluster.Start(b, o)
		old := testcluster.StartProxy(b, testcluster.ProxyOptions{Nodes: []string{c.Nodes[0].StandaloneAddr}, Binary: b.peers.baseline})
		old.AwaitNodes(b.nodes)
		b.compareWays(way{name: redoubt, proxy: c.StartProxy()}, way{name: "baseline", proxy: old})
		return
	}
	s := testcluster.StartShards(b, routedShards, o)
	direct := &routes{seeds: s.Addrs()}
	for i, shard := range s.All {
		leader := shard.Leader().RespAddr
		for slot := range testcluster.EvenSlots(i, routedShards).Slots() {
			direct.addrs[slot].Store(&leader)
		}
	}
	proxy := s.All[0].StartProxy()
	proxy.AwaitNodes(routedShards * b.nodes)
	proxied := &routes{seeds: []string{proxy.Addr}} // Both ways have the same client, and so the same cost of it.
	b.compareWays(way{redoubt, proxied.dialer(b.ctx), proxy}, way{name: "cluster client", dial: direct.dialer(b.ctx)})
}

func (b *bench) compareWays(ways ...way) {
	fill := load{addr: ways[0].proxy.Addr, commands: parse(fillKeys, b.first()), shape: b.first(), once: true}
	if _, err := fill.run(b.ctx); err != nil {
		b.Fatal(err)
	}
	for _, command := range []string{"SET key:{id} {value}", "GET key:{id}"} {
		for range b.rounds {
			for _, w := range ways {
				b.measureWay(w, command)
			}
			slices.Reverse(ways)
		}
	}
}

func (b *bench) measureWay(w way, command string) {
	l := load{dial: w.dial, commands: parse(command, b.first()), shape: b.first(), limit: b.cell}
	s := &system{bench: b}
	if w.proxy != nil {
		l.addr = w.proxy.Addr
		s.servers = []server{{l.addr, w.proxy.Process}}
	}
	before := s.usage(s.servers)
	got, err := l.run(b.ctx)
	s.must(err)
	spent := math.NaN()
	if w.proxy != nil {
		spent, _ = cpu(before, s.usage(s.servers))
	}
	what := l.commands[0][0].text + ", " + l.shape.String()
	b.table.add(what, w.name, got.rate(), spent/float64(got.ops.Load()), got.quantile(0.5), got.quantile(0.99))
}

// batchingClient lets a load use a clusterClient. Its connections are opened before the time counts.
type batchingClient struct {
	ctx   context.Context
	inner *clusterClient
	conns []*respclient.Conn
	calls []*call
}

func (r *routes) dialer(ctx context.Context) func(string) (client, error) {
	addrs := map[string]bool{}
	for slot := range len(r.addrs) {
		addrs[r.lookup(slot)] = true
	}
	return func(string) (client, error) {
		c := &batchingClient{ctx: ctx, inner: r.newClient()}
		for addr := range addrs {
			conn, err := c.inner.connect(addr)
			if err != nil {
				c.close()
				return nil, err
			}
			c.conns = append(c.conns, conn)
		}
		return c, nil
	}
}

func (c *batchingClient) add(words []string) {
	c.calls = append(c.calls, &call{words: slices.Clone(words)})
}

func (c *batchingClient) flush() error {
	calls := c.calls
	c.calls = c.calls[:0]
	c.inner.do(c.ctx, calls...)
	for _, call := range calls {
		if call.reply.IsError() {
			return respclient.ReplyError(call.reply.Str)
		}
	}
	return nil
}

func (c *batchingClient) close() {
	for _, conn := range c.conns {
		_ = conn.Close() // The load is over.
	}
}
