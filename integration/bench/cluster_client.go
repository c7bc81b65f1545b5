//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// replyTimeout outlasts the time for which Redis blocks while it migrates a large key.
	replyTimeout = 2 * time.Minute
	// After quickTries, a call that has still not found its slot pauses between tries.
	quickTries = 3
	retryPause = 5 * time.Millisecond
)

// routes is the slot table that the cluster clients share. It learns from MOVED alone.
type routes struct {
	seeds []string
	addrs [slots.Count]atomic.Pointer[string]
}

func (r *routes) lookup(slot int) string {
	if addr := r.addrs[slot].Load(); addr != nil {
		return *addr
	}
	return r.seeds[rand.IntN(len(r.seeds))]
}

// call is a command whose first argument is a key.
type call struct {
	words []string
	// reply is the reply of the node at addr. If the connection was lost, it is an UNKNOWN error.
	reply  respclient.Value
	addr   string
	asking bool // addr comes from an ASK redirection
}

func (c *call) slot() int { return slots.Of([]byte(c.words[1])) }

const unknownPrefix = "UNKNOWN "

func (c *call) fail(text string) { c.reply = respclient.Value{Kind: respclient.Error, Str: text} }

// clusterClient pipelines calls to the owners of their slots. It belongs to one goroutine.
type clusterClient struct {
	routes  *routes
	conns   map[string]*respclient.Conn
	request []byte
}

func (r *routes) newClient() *clusterClient {
	return &clusterClient{routes: r, conns: map[string]*respclient.Conn{}}
}

func (c *clusterClient) close() {
	for addr := range c.conns {
		c.disconnect(addr)
	}
}

func (c *clusterClient) disconnect(addr string) {
	_ = c.conns[addr].Close()
	delete(c.conns, addr)
}

// do gives each call its reply. It repeats only calls that were redirected or could not be sent.
func (c *clusterClient) do(ctx context.Context, calls ...*call) {
	for try, begin := 0, time.Now(); len(calls) > 0; try++ {
		if try >= quickTries {
			time.Sleep(retryPause)
			if ctx.Err() != nil || time.Since(begin) > replyTimeout {
				return
			}
		}
		byAddr := map[string][]*call{}
		for _, call := range calls {
			if !call.asking {
				call.addr = c.routes.lookup(call.slot())
			}
			byAddr[call.addr] = append(byAddr[call.addr], call)
		}
		calls = nil
		for addr, batch := range byAddr {
			calls = append(calls, c.exchange(addr, batch)...)
		}
	}
}

// exchange sends a batch to one node, and returns the calls that must go elsewhere.
func (c *clusterClient) exchange(addr string, batch []*call) (again []*call) {
	conn, err := c.connect(addr)
	if err != nil {
		for _, call := range batch {
			call.fail(err.Error())
			call.asking = false
			c.routes.addrs[call.slot()].Store(nil)
		}
		return batch
	}
	err = conn.SendRaw(c.encode(batch))
	for _, call := range batch {
		if err == nil && call.asking {
			_, err = conn.Receive()
		}
		if err == nil {
			call.reply, err = conn.Receive()
		}
		if err != nil {
			call.fail(unknownPrefix + err.Error())
		} else if c.redirect(call) {
			again = append(again, call)
		}
	}
	if err != nil {
		c.disconnect(addr)
	}
	return again
}

func (c *clusterClient) connect(addr string) (*respclient.Conn, error) {
	if c.conns[addr] == nil {
		conn, err := respclient.Dial(addr)
		if err != nil {
			return nil, err
		}
		conn.Timeout, c.conns[addr] = replyTimeout, conn
	}
	return c.conns[addr], nil
}

func (c *clusterClient) encode(batch []*call) []byte {
	c.request = c.request[:0]
	for _, call := range batch {
		if call.asking {
			c.request = respclient.AppendCommand(c.request, "ASKING")
		}
		c.request = respclient.AppendCommand(c.request, call.words...)
	}
	return c.request
}

// redirect records where a MOVED or ASK reply sends a call, and reports whether the reply is one of these.
func (c *clusterClient) redirect(call *call) bool {
	words := strings.Fields(call.reply.Str)
	if !call.reply.IsError() || len(words) != 3 || words[0] != "MOVED" && words[0] != "ASK" {
		return false
	}
	call.addr, call.asking = words[2], words[0] == "ASK"
	if !call.asking {
		c.routes.addrs[call.slot()].Store(&words[2])
	}
	return true
}
