package cluster_test

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Transactions move money between a few accounts that start with equal balances.
const (
	accounts       = 4
	openingBalance = 100
)

func account(i int) string { return fmt.Sprint("account", i) }

func (w *workload) openAccounts() {
	words := []string{"MSET"}
	for i := range accounts {
		words = append(words, account(i), strconv.Itoa(openingBalance))
	}
	w.s.MustWrite(words...)
}

// transfer moves money in one transaction.
func (w *workload) transfer() {
	amount := strconv.Itoa(1 + w.s.Rand(50))
	w.countOutcome(w.member().ProposeTxn(nil,
		simtest.Call("DECRBY", account(w.s.Rand(accounts)), amount),
		simtest.Call("INCRBY", account(w.s.Rand(accounts)), amount),
	).Wait())
}

// audit reads all accounts on any node. Their sum must be constant even in a stale state.
func (w *workload) audit() {
	words := []string{"MGET"}
	for i := range accounts {
		words = append(words, account(i))
	}
	how := w.reads[w.s.Rand(len(w.reads))]
	got, err := w.member().Read(how, words...)
	if err != nil {
		return
	}
	exists := func(value string) bool { return value != "_" }
	if how == simtest.Stale && !slices.ContainsFunc(got[1:], exists) {
		return // The node lags or has just restarted, and has not applied the opening yet.
	}
	sum := 0
	for _, v := range got[1:] {
		n, err := strconv.Atoi(v[1:])
		if err != nil {
			w.s.Violation("accounts hold %v", got)
			return
		}
		sum += n
	}
	if sum != accounts*openingBalance {
		w.s.Violation("accounts hold %v, which is not %d", got, accounts*openingBalance)
	}
}

// compareAndSwap increments a counter with WATCH, GET and MULTI/SET. If EXEC misses a conflicting write, the counter
// ends up too low.
func (w *workload) compareAndSwap() {
	m := w.member()
	n := m.Node()
	if n == nil {
		return
	}
	ws := n.Machine().Watch(0, [][]byte{[]byte("swapped")}, 0)
	got, err := m.Read(simtest.Strong, "GET", "swapped")
	if err != nil {
		return
	}
	value := 0
	if got[0] != "_" {
		value, _ = strconv.Atoi(got[0][1:])
	}
	end := m.ProposeTxn(ws, simtest.Call("SET", "swapped", strconv.Itoa(value+1))).Wait()
	w.countOutcome(end)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case end.Outcome == command.Unknown:
		w.swapsUnknown++
	case end.Outcome == command.Applied && end.Replies[0] == "*1":
		w.swaps++
	}
}
