package nodesim

import (
	"fmt"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A leader answers a write that changes nothing without the log (docs/adr/0094). These clients would notice if a leader
// did so from a state that is out of date.

// caller sends one command, and returns its reply, which is unknown if the connection fails.
type caller func(args ...string) respclient.Value

// claimRegister sends SET NX GET, which reads a register that has a value, and otherwise writes that register. holds
// reports whether the cluster still has the history to which the register belongs.
func (w *world) claimRegister(do caller, client int, key, value string, holds func() bool) {
	call := w.history.Begin()
	switch reply := do("SET", key, value, "NX", "GET"); {
	case isUnknown(reply, nil), !reply.IsError() && !holds():
		w.history.Wrote(client, key, value, call, true)
	case reply.IsNull():
		w.history.Wrote(client, key, value, call, false)
	case !reply.IsError():
		w.history.Read(client, key, reply.Str, call)
	}
}

// polledQueue is a list with any number of producers and one worker, who polls.
type polledQueue struct {
	key string
	// pushed counts the acknowledged pushes.
	pushed atomic.Int64
	// taken counts the polls that may have got a job. Only the worker uses it.
	taken int64
}

func (q *polledQueue) push(do caller) {
	if !do("LPUSH", q.key, "job").IsError() {
		q.pushed.Add(1)
	}
}

// poll returns a violation, or "".
func (q *polledQueue) poll(do caller) string {
	pushed := q.pushed.Load()
	switch reply := do("RPOP", q.key); {
	case reply.IsNull() && pushed > q.taken:
		return fmt.Sprintf("a poll has missed a job: %s is empty after %d pushes and %d pops", q.key, pushed, q.taken)
	case isUnknown(reply, nil), !reply.IsError() && !reply.IsNull():
		q.taken++
	}
	return ""
}

// atLeader returns a caller for a machine whose node says that it leads, or nil. The caller makes a new connection for
// each command.
func (w *world) atLeader(m *machine) caller {
	if n := w.nodeOf(m); n == nil || !n.Leading() {
		return nil
	}
	return func(args ...string) respclient.Value {
		c, _ := w.dial(m)
		if c == nil {
			return respclient.Value{Kind: respclient.Error, Str: "CLUSTERDOWN the command was not sent"}
		}
		defer c.Close()
		reply, err := c.Do(args...)
		if err != nil {
			return unknown
		}
		return reply
	}
}
