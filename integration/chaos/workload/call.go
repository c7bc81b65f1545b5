package workload

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// refusals are the prefixes of errors which guarantee that a write is never applied. An unrecognized error is a
// violation, because a client could not know its outcome.
var refusals = []string{
	"READONLY ", "CLUSTERDOWN ", "TRYAGAIN ", "NOREPLICAS ", "LOADING ", "MASTERDOWN ", "OOM ", "MISCONF ", "MOVED ",
	"EXECABORT ", "FEEDFULL ", "FEEDPENDING ", "UNBLOCKED ", "NOTAPPLIED ",
	"NOAUTH ", "ERR max number of clients reached", "ERR the command was not executed",
}

const unknownPrefix = "UNKNOWN "

// outcomeOf classifies the reply to a write.
func (c *client) outcomeOf(v respclient.Value, words []string) check.Outcome {
	if !v.IsError() {
		return check.Acked
	}
	if strings.HasPrefix(v.Str, unknownPrefix) {
		return check.Unknown
	}
	for _, p := range refusals {
		if strings.HasPrefix(v.Str, p) {
			return check.Refused
		}
	}
	c.addViolations(fmt.Sprintf("%s: %.100q was answered by an error that says nothing of the outcome: %s", c.name, words, v.Str))
	return check.Unknown
}

// errNotSent means that the run ended before the client could connect.
var errNotSent = errors.New("not sent")

// exchange pipelines commands and returns their replies. It closes the connection if a reply is missing.
func (c *client) exchange(cmds ...[]string) ([]respclient.Value, check.Span, error) {
	if !c.connect(c.ctx, c.isLeader) {
		return nil, check.Span{}, errNotSent
	}
	var raw []byte
	for _, words := range cmds {
		raw = respclient.AppendCommand(raw, words...)
	}
	s := check.Span{Call: c.now()}
	err := c.conn.SendRaw(raw)
	var out []respclient.Value
	if err == nil {
		out, err = c.receive(len(cmds))
	}
	s.Return = c.now()
	if c.usesStandalonePort() {
		if breach := breachOfStandaloneRules(cmds, out); breach != "" {
			c.addViolations(c.name + ": " + breach)
		}
	}
	if err != nil {
		c.disconnect()
	}
	return out, s, err
}

// receive returns the next count replies, or those that have come before an error.
func (c *client) receive(count int) (replies []respclient.Value, err error) {
	for range count {
		v, err := c.conn.Receive()
		if err != nil {
			return replies, err
		}
		if isRedirection(v) && c.usesProxy() {
			c.addViolations(c.name + ": the proxy has passed on " + v.Str)
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// write sends a write. The reply is valid only if the outcome is Acked.
func (c *client) write(words ...string) (respclient.Value, check.Outcome, check.Span) {
	replies, outcome, span := c.commit([][]string{words})
	if outcome != check.Acked {
		return respclient.Value{}, outcome, span
	}
	return replies[0], outcome, span
}

// txn runs commands in MULTI/EXEC and returns the replies of EXEC. executed is true only if the outcome is Acked. A
// transaction that WATCH aborted counts as Refused.
func (c *client) txn(cmds ...[]string) (replies []respclient.Value, executed bool, outcome check.Outcome, span check.Span) {
	out, outcome, span := c.commit(inMulti(cmds))
	if outcome == check.Acked {
		replies, outcome = c.resultsOfExec(out[len(out)-1], cmds)
	}
	return replies, outcome == check.Acked, outcome, span
}

func inMulti(cmds [][]string) [][]string {
	return slices.Concat([][]string{{"MULTI"}}, cmds, [][]string{{"EXEC"}})
}

// resultsOfExec returns the replies to cmds from the reply of an EXEC that has run. A missing reply or an error among
// them is a violation, and makes the outcome Unknown.
func (c *client) resultsOfExec(exec respclient.Value, cmds [][]string) ([]respclient.Value, check.Outcome) {
	for i, v := range exec.Elems {
		if v.IsError() {
			c.addViolations(c.name + ": " + strings.Join(cmds[i], " ") + " failed within EXEC: " + v.Str)
			return nil, check.Unknown
		}
	}
	if len(exec.Elems) != len(cmds) {
		c.addViolations(c.name + ": EXEC answered too few replies: " + exec.Text())
		return nil, check.Unknown
	}
	return exec.Elems, check.Acked
}

// commit sends commands as one operation, whose outcome is determined by the last reply.
func (c *client) commit(cmds [][]string) (replies []respclient.Value, outcome check.Outcome, span check.Span) {
	begin := c.now()
	for {
		var err error
		replies, span, err = c.roundTrip(cmds...)
		if errors.Is(err, errNotSent) {
			return nil, check.Refused, span
		}
		span.Call = begin
		if err == nil {
			outcome = c.finishWrite(replies[len(replies)-1], cmds[len(cmds)-1])
		} else {
			outcome = c.outcomeOfEnd(cmds, err)
		}
		if outcome != check.Unknown || !c.o.RetryUnknown {
			c.count(cmds, outcome)
			return replies, outcome, span
		}
	}
}

// outcomeOfEnd returns the outcome of commands whose connection has failed before their last reply.
func (c *client) outcomeOfEnd(cmds [][]string, err error) check.Outcome {
	if c.proxyLives() && endProvesRefusal(cmds, err) {
		return check.Refused
	}
	return check.Unknown
}

// endProvesRefusal reports whether a connection to the proxy has ended in a way that is reserved for what has not run.
// Only a worker is closed while its command is in doubt, because it would not survive UNKNOWN.
func endProvesRefusal(cmds [][]string, err error) bool {
	blocks := cmds[0][0] == "BLPOP" || cmds[0][0] == "BLMOVE"
	return !blocks && !errors.Is(err, os.ErrDeadlineExceeded)
}

// finishWrite returns the outcome of an answered write. After an error it disconnects, because the leader may have
// changed or the node may be about to close the connection.
func (c *client) finishWrite(last respclient.Value, words []string) check.Outcome {
	if last.IsNull() && words[0] == "EXEC" {
		return check.Refused // a watched key had changed
	}
	outcome := c.outcomeOf(last, words)
	if outcome != check.Acked {
		c.disconnect()
	}
	if outcome == check.Refused {
		sleep(c.ctx, retryPause)
	}
	return outcome
}

// readOnly is the set of commands that do not write.
var readOnly = map[string]bool{"GET": true, "MGET": true, "LRANGE": true, "PTTL": true, "MULTI": true, "EXEC": true}

func (c *client) count(cmds [][]string, o check.Outcome) {
	if slices.ContainsFunc(cmds, func(words []string) bool { return !readOnly[words[0]] }) {
		c.countWrite(o)
		return
	}
	c.countRead(o == check.Acked)
}

// unwatch abandons a transaction before MULTI.
func (c *client) unwatch() {
	if v, _, err := c.roundTrip([]string{"UNWATCH"}); err == nil && v[0].IsError() {
		c.disconnect()
	}
}

// query sends a read that must be linearizable.
func (c *client) query(words ...string) (respclient.Value, check.Span, bool) {
	if c.o.StaleReads {
		v, span, _, ok := c.queryAnywhere(words...)
		return v, span, ok
	}
	replies, span, err := c.roundTrip(words)
	return c.finishRead(replies, span, err, words, c.disconnect)
}

// watch sends WATCH and GET on the connection that the following transaction will use.
func (c *client) watch(key string) (respclient.Value, check.Span, bool) {
	get := []string{"GET", key}
	replies, span, err := c.roundTrip([]string{"WATCH", key}, get)
	if err == nil && !replies[0].IsError() {
		replies = replies[1:] // Otherwise the error of WATCH is the result.
	}
	v, span, ok := c.finishRead(replies, span, err, get, c.disconnect)
	c.watching = ok
	return v, span, ok
}

// queryAnywhere sends a read to a random node. The result may be stale.
func (c *client) queryAnywhere(words ...string) (v respclient.Value, span check.Span, addr string, ok bool) {
	nodes := c.o.Nodes()
	if len(nodes) == 0 {
		return v, span, "", false
	}
	addr = nodes[c.rng.IntN(len(nodes))]
	conn := c.peers[addr]
	if conn == nil {
		var err error
		if conn, err = c.dialLocal(c.ctx, addr, c.timeout()); err != nil {
			return v, span, addr, false
		}
		c.peers[addr] = conn
	}
	span.Call = c.now()
	v, err := conn.Do(words...)
	span.Return = c.now()
	v, span, ok = c.finishRead([]respclient.Value{v}, span, err, words, func() {
		_ = conn.Close()
		delete(c.peers, addr)
	})
	return v, span, addr, ok
}

// finishRead counts a read and returns its reply. It disconnects if the read failed.
func (c *client) finishRead(
	replies []respclient.Value, s check.Span, err error, words []string, leave func(),
) (respclient.Value, check.Span, bool) {
	ok := err == nil && !replies[0].IsError()
	c.countRead(ok)
	if ok {
		return replies[0], s, true
	}
	if err == nil {
		c.outcomeOf(replies[0], words) // Report unrecognized errors.
		sleep(c.ctx, retryPause)
	}
	leave()
	return respclient.Value{}, s, false
}
