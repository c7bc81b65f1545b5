package main

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// client is the operator's connection to Redis, or to the main port of the leader.
type client struct {
	t    testcluster.T
	conn *respclient.Conn
}

func newClient(t testcluster.T, conn *respclient.Conn) *client {
	conn.Timeout = patience
	t.Cleanup(func() { _ = conn.Close() })
	return &client{t, conn}
}

// try returns an error reply like any other.
func (c *client) try(args ...string) respclient.Value {
	reply, err := c.conn.Do(args...)
	must(c.t, err)
	return reply
}

// do repeats a command until it succeeds, since a long script makes a server refuse others for a while.
func (c *client) do(args ...string) (reply respclient.Value) {
	testcluster.AwaitWithin(c.t, patience, args[0]+" succeeds", func() bool {
		reply = c.try(args...)
		if strings.HasPrefix(reply.Str, "MOVED") {
			c.t.Fatal("the leader has changed")
		}
		return !reply.IsError()
	}, func() string { return reply.Str })
	return reply
}

// pipeline accepts UNKNOWN, which a busy machine can cause. The caller must check what has arrived.
func (c *client) pipeline(commands [][]string) {
	var requests []byte
	for _, command := range commands {
		requests = respclient.AppendCommand(requests, command...)
	}
	must(c.t, c.conn.SendRaw(requests))
	for _, command := range commands {
		reply, err := c.conn.Receive()
		must(c.t, err)
		if reply.IsError() && !strings.HasPrefix(reply.Str, "UNKNOWN") {
			c.t.Fatalf("%s %s: %s", command[0], command[1], reply.Str)
		}
	}
}

// memory returns a field of INFO memory.
func (c *client) memory(field string) int {
	value, err := strconv.Atoi(respclient.ParseInfo(c.do("INFO", "memory").Str)[field])
	must(c.t, err)
	return value
}

func (c *client) isFull() bool { return strings.HasPrefix(c.try("SET", "probe", "1").Str, "OOM") }

func must(t testcluster.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
