package workload

import (
	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Some clients of the workload "append" stand for many callers that share one connection, as they do with ioredis or
// Lettuce. Such a client runs a burst of transactions at a time, and sends new ones while earlier ones are unanswered.
// The callers count as concurrent. That a connection keeps its order is checked by the workload "shared".
const (
	appendBurstTxns  = 16 // transactions in a burst
	appendCallersMax = 8  // transactions in flight on a connection; the search of check.Append grows with this
)

// sharesConnection selects every other group of three clients: 3 to 5, 9 to 11, and so on. Three clients in a row take
// the three ways into the cluster, so six clients give each way a shared and a plain connection. The client of the
// final reads, whose id is Options.Clients, shares nothing.
func (c *client) sharesConnection() bool { return c.id < c.o.Clients && c.id/standaloneEvery%2 == 1 }

// burst is a series of transactions on a shared connection.
type burst struct {
	w     *listAppend
	c     *client
	group int

	txns     []check.Txn
	calls    []elleCall // has one element for each of txns
	finished int        // counts the txns that have their outcome
	troubled bool       // is set once a transaction has not been acknowledged
	movedTo  string     // is the address of the last redirection
}

// share runs a burst. The client stays on its connection after an error reply, because the other callers would.
func (w *listAppend) share(c *client, group int) []check.Txn {
	if !c.connect(c.ctx, c.isLeader) {
		return nil
	}
	b := &burst{w: w, c: c, group: group}
	callers := 2 + c.rng.IntN(appendCallersMax-1)
	var err error
	for err == nil && b.finished < appendBurstTxns {
		err = b.send(min(callers-b.inFlight(), appendBurstTxns-len(b.txns)))
		if err != nil {
			_ = b.receive(b.inFlight()) // Some replies may have come before the failure.
		} else {
			err = b.receive(1 + c.rng.IntN(b.inFlight()))
		}
	}
	if (err != nil || b.troubled) && !c.follow(b.movedTo) {
		c.disconnect()
		sleep(c.ctx, retryPause)
	}
	for range len(b.txns) - 1 { // The client has waited for one turn before the burst.
		w.pace.wait(c.ctx)
	}
	return b.txns
}

func (b *burst) inFlight() int { return len(b.txns) - b.finished }

// commands returns a transaction of one step as a plain command, which takes other paths through a node than MULTI.
func (b *burst) commands(t *check.Txn) [][]string {
	cmds := b.w.commands(b.group, t.Ops)
	if len(cmds) == 1 {
		return cmds
	}
	return inMulti(cmds)
}

func (b *burst) send(count int) error {
	var requests []byte
	for range count {
		t := check.Txn{Client: b.c.id, Span: check.Span{Call: b.c.now()}, Ops: b.w.steps(b.c)}
		b.txns = append(b.txns, t)
		b.calls = append(b.calls, b.w.elle.invoke(b.c, b.group, t.Ops))
		for _, words := range b.commands(&t) {
			requests = respclient.AppendCommand(requests, words...)
		}
	}
	return b.c.conn.SendRaw(requests)
}

// receive finishes count transactions, or all of them if the connection fails.
func (b *burst) receive(count int) error {
	for range count {
		t := &b.txns[b.finished]
		cmds := b.commands(t)
		replies, err := b.c.receive(len(cmds))
		if err != nil {
			for b.inFlight() > 0 {
				b.finish(b.c.outcomeOfEnd(cmds, err))
			}
			return err
		}
		b.finish(b.interpret(t, cmds, replies))
	}
	return nil
}

// interpret returns the outcome of t, and fills in its results.
func (b *burst) interpret(t *check.Txn, cmds [][]string, replies []respclient.Value) check.Outcome {
	if addr := movedTo(replies); addr != "" {
		b.movedTo = addr
	}
	last := len(cmds) - 1
	outcome := b.c.outcomeOf(replies[last], cmds[last])
	if outcome == check.Acked && isTransaction(cmds) {
		replies, outcome = b.c.resultsOfExec(replies[last], cmds[1:last])
	}
	if outcome == check.Acked {
		b.w.fillIn(b.group, t.Ops, replies)
	}
	return outcome
}

// finish gives the oldest transaction in flight its outcome.
func (b *burst) finish(outcome check.Outcome) {
	t := &b.txns[b.finished]
	t.Outcome = outcome
	t.Return = b.c.now()
	b.w.elle.complete(b.calls[b.finished], outcome, t.Ops)
	b.c.count(b.commands(t), outcome)
	b.troubled = b.troubled || outcome != check.Acked
	b.finished++
}
