package workload

import (
	"context"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	bankAccounts = 10
	bankInitial  = 100
	bankAmount   = 20 // the largest transfer
)

// bank transfers money between accounts, and reads all of them atomically on the leader and on arbitrary nodes.
type bank struct {
	*run
	accounts []string

	mu      sync.Mutex
	checker check.Bank
	opened  bool
}

func newBank(r *run) Workload {
	return &bank{run: r, accounts: r.firstKeys(bankAccounts), checker: check.Bank{Accounts: bankAccounts, Initial: bankInitial}}
}

// Run implements Workload.
func (w *bank) Run(ctx context.Context) {
	open := []string{"MSETNX"} // idempotent, so it can be retried
	for _, key := range w.accounts {
		open = append(open, key, strconv.Itoa(bankInitial))
	}
	if w.writeUntilAcked(ctx, open...) != nil {
		return // the run was over before the cluster took a write
	}
	w.opened = true
	w.drive(ctx, func(c *client) {
		for c.begin() {
			switch n := c.rng.IntN(10); {
			case n < 5:
				w.transfer(c)
			case n < 8:
				w.readLeader(c)
			default:
				if v, span, node, ok := c.queryAnywhere(append([]string{"MGET"}, w.accounts...)...); ok {
					w.checkRead(check.BankRead{Client: c.id, Node: node, Balances: w.balances(v.Elems), Span: span})
				}
			}
		}
	})
}

// transfer moves money, and uses WATCH to avoid an overdraft.
func (w *bank) transfer(c *client) {
	from := c.rng.IntN(bankAccounts)
	to := (from + 1 + c.rng.IntN(bankAccounts-1)) % bankAccounts
	v, _, ok := c.watch(w.accounts[from])
	if !ok {
		return
	}
	t := check.BankTransfer{From: from, To: to, Amount: 1 + c.rng.Int64N(bankAmount)}
	if has := w.balances([]respclient.Value{v})[0]; has < t.Amount {
		c.unwatch()
		return
	}
	amount := strconv.FormatInt(t.Amount, 10)
	_, _, t.Outcome, _ = c.txn([]string{"DECRBY", w.accounts[from], amount}, []string{"INCRBY", w.accounts[to], amount})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checker.Transfer(t)
}

// readLeader reads all accounts with MGET or with a transaction of GETs.
func (w *bank) readLeader(c *client) {
	r := check.BankRead{Client: c.id, Node: c.addr, Linearizable: !c.o.StaleReads}
	if c.rng.IntN(2) == 0 {
		v, span, ok := c.query(append([]string{"MGET"}, w.accounts...)...)
		if !ok {
			return
		}
		r.Balances, r.Span = w.balances(v.Elems), span
		w.checkRead(r)
		return
	}
	var gets [][]string
	for _, key := range w.accounts {
		gets = append(gets, []string{"GET", key})
	}
	replies, executed, _, span := c.txn(gets...)
	if executed {
		r.Linearizable, r.Balances, r.Span = true, w.balances(replies), span
		w.checkRead(r)
	}
}

func (w *bank) balances(values []respclient.Value) []int64 {
	out := make([]int64, len(values))
	for i, v := range values {
		out[i] = w.number("an account", v)
		if v.IsNull() {
			out[i] = check.Absent
		}
	}
	return out
}

func (w *bank) checkRead(r check.BankRead) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checker.Read(r)
}

// Final implements Workload.
func (w *bank) Final(ctx context.Context) error {
	if !w.opened {
		return nil
	}
	call := w.now()
	return w.readOnAllNodes(ctx, w.accounts, func(node string, _ int, values []respclient.Value) {
		w.checker.Final(check.BankRead{
			Client: w.o.Clients, Node: node, Linearizable: true,
			Balances: w.balances(values), Span: check.Span{Call: call, Return: w.now()},
		})
	})
}

// Check implements Workload.
func (w *bank) Check() Report { return w.result(w.checker.Violations()...) }
