package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
)

const (
	dialTimeout = time.Second
	// Most clients time out quickly, so that they are writing again when a new leader takes over. One in
	// longTimeoutEvery outwaits the server's write-timeout-ms, and so receives the outcome.
	shortTimeout     = time.Second
	longTimeout      = 7 * time.Second
	longTimeoutEvery = 4
	// One in standaloneEvery clients uses the standalone port, where every node says that it is the master.
	standaloneEvery = 3
	// mixedClients are enough to give each way into the cluster a shared and a plain connection.
	mixedClients = 2 * standaloneEvery
	// retryPause is the pause after a refusal or after trying all nodes.
	retryPause = 20 * time.Millisecond
)

// client is a cluster client that belongs to one goroutine.
type client struct {
	*run
	ctx context.Context // No operation starts after it is done.
	id  int
	rng *rand.Rand

	turn  int    // index of the next node to try
	addr  string // of conn
	entry string // where conn was dialed, which may be the proxy
	conn  *respclient.Conn
	peers map[string]*respclient.Conn // connections for local reads, by address

	web httpcall.Client // for the HTTP API of the node at addr

	watching bool // the next operation depends on a WATCH on conn

	// polls is set for a client that behaves like a library that asks for the master only now and then. When its
	// connection ends, it first goes back to the same node. cameBack is set while conn is such a connection.
	polls, cameBack bool
}

func newClient(ctx context.Context, r *run, id int) *client {
	return &client{run: r, ctx: ctx, id: id, rng: r.rng(id), turn: id, peers: make(map[string]*respclient.Conn)}
}

// disconnect closes the connection to the leader.
func (c *client) disconnect() {
	c.web.Close()
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// close closes all connections.
func (c *client) close() {
	c.disconnect()
	for _, conn := range c.peers {
		_ = conn.Close()
	}
	clear(c.peers)
}

func (r *run) dial(ctx context.Context, addr string, timeout time.Duration) (*respclient.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := r.dialAndLogIn(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = timeout
	return conn, nil
}

func (r *run) dialAndLogIn(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := r.o.Dial(ctx, addr)
	if err != nil || r.o.User == "" {
		return nc, err
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = dialTimeout
	if _, err := respclient.Check(conn.Do("AUTH", r.o.User, r.o.Password)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return nc, nil
}

// usesStandalonePort reports whether this client comes to the standalone port. The seed shifts which ones do, so that
// workloads with one client get there too.
func (c *client) usesStandalonePort() bool {
	return c.o.Standalone != nil && !TestsProxy(c.name) && !c.usesProxy() && (uint64(c.id)+c.o.Seed)%standaloneEvery == 0
}

// usesProxy reports whether this client's connection goes through the proxy.
func (c *client) usesProxy() bool {
	if len(c.o.Proxies) > 1 && c.id >= mixedClients {
		return true
	}
	return len(c.o.Proxies) > 0 && (TestsProxy(c.name) || (uint64(c.id)+c.o.Seed)%standaloneEvery == 1)
}

// proxy returns the current address of this client's proxy. The clients that use proxies take them in turn.
func (c *client) proxy() string {
	turn := c.id
	if c.id < mixedClients && !TestsProxy(c.name) {
		turn = mixedClients - 1 - c.id/standaloneEvery
	}
	return c.o.Proxies[turn%len(c.o.Proxies)]()
}

// proxyLives reports whether the client's last connection went to a proxy that has not been replaced.
func (c *client) proxyLives() bool { return c.usesProxy() && c.entry == c.proxy() }

// portOf returns the address at which this client reaches a node.
func (c *client) portOf(node string) string {
	if c.usesStandalonePort() {
		return c.o.Standalone(node)
	}
	return node
}

func (c *client) timeout() time.Duration {
	if c.id%longTimeoutEvery == longTimeoutEvery-1 || c.usesProxy() {
		return longTimeout
	}
	return shortTimeout
}

// begin waits for the rate limiter and a connection to the leader. It returns false once the run is over.
func (c *client) begin() bool { return c.pace.wait(c.ctx) && c.connect(c.ctx, c.isLeader) }

// connect tries the nodes in turn until wanted accepts one, unless the client is already connected. It returns false if
// ctx is done first.
func (c *client) connect(ctx context.Context, wanted func(*respclient.Conn) bool) bool {
	if c.conn == nil && c.polls {
		if c.cameBack = !c.cameBack && c.addr != ""; c.cameBack {
			c.try(ctx, c.addr, func(*respclient.Conn) bool { return true })
			c.cameBack = c.conn != nil
		}
	}
	for tried := 1; c.conn == nil; tried++ {
		if ctx.Err() != nil {
			return false
		}
		nodes := c.o.Nodes()
		if len(nodes) > 0 {
			c.try(ctx, nodes[c.turn%len(nodes)], wanted)
		}
		if c.conn == nil {
			c.turn++
			if tried >= len(nodes) && !sleep(ctx, retryPause) {
				return false
			}
		}
	}
	return true
}

func (c *client) try(ctx context.Context, addr string, wanted func(*respclient.Conn) bool) {
	entry := c.portOf(addr)
	if c.usesProxy() {
		entry = c.proxy()
	}
	conn, err := c.dial(ctx, entry, dialTimeout)
	if err != nil {
		return
	}
	if !wanted(conn) {
		_ = conn.Close()
		return
	}
	conn.Timeout = c.timeout()
	c.conn, c.addr, c.entry = conn, addr, entry
}

// isLeader reports whether a node is the leader. A deposed leader closes its connections before it answers as a
// follower, so later reads on conn are linearizable. With AnyNode, every responding node qualifies, and so it does with
// shards, where followers redirect.
func (c *client) isLeader(conn *respclient.Conn) bool {
	v, err := conn.Do("ROLE")
	return err == nil && (c.o.AnyNode || c.sharded() || isMaster(v))
}

// isMaster reports whether v is the ROLE reply of a master.
func isMaster(v respclient.Value) bool { return len(v.Elems) > 0 && v.Elems[0].Str == "master" }
