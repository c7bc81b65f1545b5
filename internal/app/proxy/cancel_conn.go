package proxy

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// cancelReplyTimeout replaces a connection that has fallen silent although its node answers probes.
const cancelReplyTimeout = 10 * time.Second

// cancelConn is a connection of the canceller. It is a client of the proxy, so it follows the cluster as applications
// do.
type cancelConn struct {
	proxy *Proxy
	shard *shard
	conn  *respclient.Conn // is nil while it is closed
	user  string           // is whom a password has logged in, or empty
	abort func()
}

func (cc *cancelConn) open() {
	near, far := net.Pipe()
	c := &conn{proxy: cc.proxy, loop: cc.proxy.loops[0], removed: true} // It does not count as a client.
	alone := &route.Cluster{Shared: cc.proxy.shared, Refresh: func() {}}
	alone.Table.Store(route.PlainTable(cc.shard))
	c.handle(func(time.Time) { c.begin(alone, far, relay.Client{Own: true, AlwaysAnswered: true}) })
	stop := context.AfterFunc(cc.shard.watched, func() { _ = near.Close() })
	cc.abort = func() {
		stop()
		c.abort()
	}
	cc.conn = respclient.NewConn(near)
	cc.conn.Timeout = cc.proxy.cfg.Timeout + cancelReplyTimeout
}

func (cc *cancelConn) close() {
	if cc.conn != nil {
		cc.abort()
		_ = cc.conn.Close()
	}
	*cc = cancelConn{proxy: cc.proxy, shard: cc.shard}
}

// keepAlive also brings the connection to a new leader. Any reply will do.
func (cc *cancelConn) keepAlive() {
	if !cc.proxy.cluster.Table.Load().Has(cc.shard) { // A removed shard waits for its last proxy to leave.
		cc.close()
	} else if cc.proxy.Protected() && cc.shard.Led() {
		_ = cc.exchange(respclient.AppendCommand(nil, "REDOUBT", "LINK", "INFO"))
	}
}

// logIn becomes the user of a cancellation's link. If a node refuses that, the former login stays.
func (cc *cancelConn) logIn(cancellation relay.Cancellation) error {
	command := []byte(cancellation.Login)
	if cancellation.Login == "" {
		command = respclient.AppendCommand(nil, "RESET")
	}
	err := cc.exchange(command)
	if isReplyOf(err, relay.ErrNoPassword) {
		return cc.logIn(relay.Cancellation{})
	}
	if err == nil {
		cc.user = cancellation.User()
	}
	return err
}

// outcome is what a node says of a cancelled batch: how many of its units have run, or -1, and how many of their
// replies it lacks.
type outcome struct{ ran, lost int }

// cancel returns an outcome for each cancellation, or none if the node has release 1.2.0. That lacks RETURN, and has
// its own way to put some elements back.
func (cc *cancelConn) cancel(cancellations []relay.Cancellation) (outcomes []outcome, err error) {
	returns, fences := []string{"REDOUBT", "LINK", "RETURN"}, []string{"REDOUBT", "LINK", "FENCE"}
	for _, cancellation := range cancellations {
		batch := strconv.FormatUint(cancellation.Batch, 10)
		returns = append(returns, cancellation.Link, batch, strconv.Itoa(cancellation.From))
		fences = append(fences, cancellation.Link, batch)
	}
	reply, err := cc.ask(respclient.AppendCommand(nil, returns...))
	if isReplyOf(err, command.ErrSyntax) {
		return nil, cc.exchange(respclient.AppendCommand(nil, fences...))
	}
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		outcomes = append(outcomes, outcome{int(reply.Elems[i].Int), int(reply.Elems[i+1].Int)})
	}
	return outcomes, err
}

// exchange sends a command and waits for its reply. An error reply leaves the connection open.
func (cc *cancelConn) exchange(request []byte) error {
	_, err := cc.ask(request)
	return err
}

func (cc *cancelConn) ask(request []byte) (reply respclient.Value, err error) {
	if cc.conn == nil {
		cc.open()
	}
	if err = cc.conn.SendRaw(request); err == nil {
		reply, err = cc.conn.Receive()
	}
	if err != nil {
		cc.close()
	} else if reply.IsError() {
		err = respclient.ReplyError(reply.Str)
	}
	return reply, err
}
