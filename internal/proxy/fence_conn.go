package proxy

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/proxy/route"
)

// fenceReplyTimeout replaces a connection that has fallen silent although its node answers probes.
const fenceReplyTimeout = 10 * time.Second

// fenceConn is a connection of the fencer. It is a client of the proxy, so it follows the cluster as applications do.
type fenceConn struct {
	proxy *Proxy
	shard *shard
	conn  *respclient.Conn // is nil while it is closed
	user  string           // is whom a password has logged in, or empty
	abort func()
}

func (f *fenceConn) open() {
	near, far := net.Pipe()
	c := &conn{proxy: f.proxy, loop: f.proxy.loops[0], removed: true} // It does not count as a client.
	alone := &route.Cluster{Shared: f.proxy.shared, Refresh: func() {}}
	alone.Table.Store(route.PlainTable(f.shard))
	c.handle(func(time.Time) { c.begin(alone, far, relay.Client{Own: true, AlwaysAnswered: true}) })
	stop := context.AfterFunc(f.shard.watched, func() { _ = near.Close() })
	f.abort = func() {
		stop()
		c.abort()
	}
	f.conn = respclient.NewConn(near)
	f.conn.Timeout = f.proxy.cfg.Timeout + fenceReplyTimeout
}

func (f *fenceConn) close() {
	if f.conn != nil {
		f.abort()
		_ = f.conn.Close()
	}
	*f = fenceConn{proxy: f.proxy, shard: f.shard}
}

// keepAlive also brings the connection to a new leader. Any reply will do.
func (f *fenceConn) keepAlive() {
	if !f.proxy.cluster.Table.Load().Has(f.shard) { // A removed shard waits for its last proxy to leave.
		f.close()
	} else if f.proxy.Protected() && f.shard.Led() {
		_ = f.exchange(respclient.AppendCommand(nil, "REDOUBT", "LINK", "INFO"))
	}
}

// logIn becomes the user of a fence's link. If a node refuses that, the former login stays.
func (f *fenceConn) logIn(fence relay.Fence) error {
	command := []byte(fence.Login)
	if fence.Login == "" {
		command = respclient.AppendCommand(nil, "RESET")
	}
	err := f.exchange(command)
	if isReplyOf(err, relay.ErrNoPassword) {
		return f.logIn(relay.Fence{})
	}
	if err == nil {
		f.user = fence.User()
	}
	return err
}

func (f *fenceConn) fence(fences []relay.Fence) error {
	args := []string{"REDOUBT", "LINK", "FENCE"}
	for _, fence := range fences {
		args = append(args, fence.Link, strconv.FormatUint(fence.Batch, 10))
	}
	return f.exchange(respclient.AppendCommand(nil, args...))
}

// exchange sends a command and waits for its reply. An error reply leaves the connection open.
func (f *fenceConn) exchange(command []byte) error {
	if f.conn == nil {
		f.open()
	}
	var reply respclient.Value
	err := f.conn.SendRaw(command)
	if err == nil {
		reply, err = f.conn.Receive()
	}
	if err != nil {
		f.close()
		return err
	}
	if reply.IsError() {
		return respclient.ReplyError(reply.Str)
	}
	return nil
}
