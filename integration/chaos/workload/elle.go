package workload

import (
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
)

// elleHistory writes the transactions of the workload "append" in the list-append format of Elle, the checker of
// Jepsen (https://github.com/jepsen-io/elle). A transaction has two lines of EDN, an invocation and a completion:
//
//	{:index 0 :time 1200 :process 0 :type :invoke :f :txn :via :proxy :shared false :value [[:append 9 4] [:r 8 nil]]}
//	{:index 1 :time 3400 :process 0 :type :ok :f :txn :via :proxy :shared false :value [[:append 9 4] [:r 8 [1 3]]]}
//
// Elle takes the order of the lines for the order in real time. So the invocation must be written before the
// transaction is sent, and the completion after its reply has come. Elle ignores :via and :shared, which say how the
// transaction has reached the cluster.
//
// In Elle's model a process has one transaction in flight, and a transaction of unknown outcome stays in flight
// forever. So each transaction borrows an idle process, and gives that process back only if its outcome is known.
//
// The history keeps no transaction in memory, and is safe for concurrent use.
type elleHistory struct {
	out io.Writer // is nil if no history is wanted
	now func() int64

	mu        sync.Mutex // guards out and what follows
	lines     int
	processes int   // counts the processes that have ever been used
	idle      []int // has at most as many processes as transactions have been in flight at once
}

// elleCall is a transaction whose invocation has been written.
type elleCall struct {
	process, group int
	route          string // the fields :via and :shared
}

var elleTypes = map[check.Outcome]string{check.Acked: "ok", check.Refused: "fail", check.Unknown: "info"}

// invoke records that c is about to send ops, whose keys belong to group.
func (h *elleHistory) invoke(c *client, group int, ops []check.TxnOp) elleCall {
	if h.out == nil {
		return elleCall{}
	}
	call := elleCall{group: group, route: elleRoute(c)}
	value := elleValue(group, ops, false)
	h.mu.Lock()
	defer h.mu.Unlock()
	if last := len(h.idle) - 1; last >= 0 {
		call.process = h.idle[last]
		h.idle = h.idle[:last]
	} else {
		call.process = h.processes
		h.processes++
	}
	h.writeLine(call, "invoke", value)
	return call
}

// complete records the outcome of a call. ops are those of the invocation, with the lists that the reads have returned.
func (h *elleHistory) complete(call elleCall, outcome check.Outcome, ops []check.TxnOp) {
	if h.out == nil {
		return
	}
	value := elleValue(call.group, ops, outcome == check.Acked)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writeLine(call, elleTypes[outcome], value)
	if outcome != check.Unknown {
		h.idle = append(h.idle, call.process)
	}
}

// writeLine leaves errors to the owner of the writer; see Options.Elle.
func (h *elleHistory) writeLine(call elleCall, kind string, value []byte) {
	_, _ = fmt.Fprintf(h.out, "{:index %d :time %d :process %d :type :%s :f :txn %s :value [%s]}\n",
		h.lines, h.now(), call.process, kind, call.route, value)
	h.lines++
}

func elleRoute(c *client) string {
	via := "node"
	if c.usesProxy() {
		via = "proxy"
	} else if c.usesStandalonePort() {
		via = "standalone"
	}
	return fmt.Sprintf(":via :%s :shared %t", via, c.sharesConnection())
}

// elleValue formats the steps of a transaction. Keys are numbered through all groups. For Elle, nil stands both for a
// read that has no result and for an empty list.
func elleValue(group int, ops []check.TxnOp, answered bool) (text []byte) {
	for i, op := range ops {
		if i > 0 {
			text = append(text, ' ')
		}
		key := group*appendKeys + op.Key
		switch {
		case op.Append:
			text = fmt.Appendf(text, "[:append %d %d]", key, op.Value)
		case !answered || len(op.Read) == 0:
			text = fmt.Appendf(text, "[:r %d nil]", key)
		default:
			text = fmt.Appendf(text, "[:r %d [%d", key, op.Read[0])
			for _, element := range op.Read[1:] {
				text = strconv.AppendInt(append(text, ' '), int64(element), 10)
			}
			text = append(text, "]]"...)
		}
	}
	return text
}
