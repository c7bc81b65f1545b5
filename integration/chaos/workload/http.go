package workload

import (
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
)

// overHTTP are the commands that may go to the HTTP API. The others wait, or need their connection.
var overHTTP = []string{"GET", "MGET", "SET", "DEL", "INCR", "INCRBY", "DECRBY", "APPEND", "RPUSH", "LRANGE", "PTTL", "EVAL"}

// usesHTTP decides whether an operation goes to the HTTP API, as half of those of a standalone client do if they can.
func (c *client) usesHTTP(cmds [][]string) bool {
	if c.o.HTTP == nil || !c.usesStandalonePort() {
		return false
	}
	if isTransaction(cmds) {
		cmds = cmds[1 : len(cmds)-1]
	}
	needsRESP := func(words []string) bool { return !slices.Contains(overHTTP, words[0]) }
	return !slices.ContainsFunc(cmds, needsRESP) && c.rng.IntN(2) == 0
}

func isTransaction(cmds [][]string) bool {
	return len(cmds) > 2 && cmds[0][0] == "MULTI" && cmds[len(cmds)-1][0] == "EXEC"
}

// exchangeHTTP is exchange over the HTTP API of the client's node. Of a transaction it returns only the reply to EXEC.
func (c *client) exchangeHTTP(cmds [][]string) ([]respclient.Value, check.Span, error) {
	if !c.connect(c.ctx, c.isLeader) {
		return nil, check.Span{}, errNotSent
	}
	if addr := c.o.HTTP(c.addr); c.web.Addr != addr {
		c.web.Close()
		c.web = httpcall.Client{Addr: addr, Token: "chaos", Timeout: c.timeout(), Dial: c.o.Dial}
		if c.o.User != "" {
			c.web.Token = c.o.User + ":" + c.o.Password
		}
	}
	send := c.web.Pipeline
	whole := isTransaction(cmds)
	if whole {
		send = c.web.Transaction
		cmds = cmds[1 : len(cmds)-1]
	}
	span := check.Span{Call: c.now()}
	v, err := send(cmds...)
	span.Return = c.now()
	if errors.Is(err, httpcall.ErrNotSent) {
		err = errNotSent
	}
	switch {
	case err != nil:
		c.disconnect()
		return nil, span, err
	case whole:
		return []respclient.Value{v}, span, nil
	case v.IsError():
		return slices.Repeat([]respclient.Value{v}, len(cmds)), span, nil
	}
	return v.Elems, span, nil
}
