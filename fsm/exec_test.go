package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// halfReplies are what an executor may have written when it panics.
var halfReplies = map[string]func(r command.Reply){
	"nothing":       func(command.Reply) {},
	"a header":      func(r command.Reply) { r.Array(3) },
	"half an array": func(r command.Reply) { r.Array(3); r.Int(1); r.Null() },
	"nested headers": func(r command.Reply) {
		r.Array(2)
		r.Int(1)
		r.Map(2)
		r.Bulk(nil)
		r.Set(2)
		r.Double(1)
	},
	"a whole reply": func(r command.Reply) { r.BulkString("done") },
	"an array too":  func(r command.Reply) { r.Array(2); r.Int(1); r.Int(2) },
	"two replies":   func(r command.Reply) { r.Int(1); r.Array(1); r.Null() },
	"an error":      func(r command.Reply) { r.Error("WRONGTYPE no") },
}

// replaceExecutor swaps the executor of a command until the test ends.
func replaceExecutor(t *testing.T, name string, run engine.Executor) {
	c := engine.CommandOf(engine.Table.Get(name))
	was := c.Run
	t.Cleanup(func() { c.Run = was })
	c.Run = run
}

// Whatever an executor wrote before panicking is replaced by one error, and the replicas agree on the resulting state.
func TestPanicRetractsPartialReply(t *testing.T) {
	const single, txn = "(error) " + command.ErrInternal, "[OK, DEFERRED, (error) " + command.ErrInternal + ", DEFERRED, 2]"
	for name, half := range halfReplies {
		t.Run(name, func(t *testing.T) {
			replaceExecutor(t, "append", func(tx *engine.Tx, _ *command.Call, r command.Reply) {
				half(r)
				tx.Set([]byte("trace"), store.TextValue("left"), 0)
				panic("on purpose")
			})
			r := newReplicas(t)
			p := command.NewProposal(nil)
			bad, set, incr := callOf("APPEND", "k", "x"), callOf("SET", "k", "1"), callOf("INCR", "k")
			p.AddCall(0, set.Args)
			p.AddCall(0, bad.Args)
			p.AddTxn(nil, []command.Call{set, {}, bad, {}, incr})
			p.AddCall(0, incr.Args)
			got := r.apply(EntryCalls, p.Body, p.Units)
			if texts := rendered(got); len(texts) != 4 || texts[1] != single || texts[2] != txn || texts[3] != "(integer) 3" {
				t.Errorf("%q", texts)
			}
			for i, m := range r.m {
				if m.TakePanic() != "command append: on purpose" {
					t.Errorf("replica %d does not report the panic", i)
				}
			}
			r.expect("GET trace", "left")
			r.agree()
		})
	}
}

// A panic also becomes one error in a View and in a read-only transaction.
func TestPanicOfARead(t *testing.T) {
	for name, half := range halfReplies {
		t.Run(name, func(t *testing.T) {
			replaceExecutor(t, "strlen", func(_ *engine.Tx, _ *command.Call, r command.Reply) { half(r); panic("on purpose") })
			m := newMachine()
			calls := []command.Call{callOf("GET", "k"), callOf("STRLEN", "k"), callOf("EXISTS", "k")}
			rec := &replytest.Recorder{Proto: 3}
			if !m.View(calls, command.ReadOptions{}, rec) || !m.ViewTxn(nil, calls, command.ReadOptions{}, rec) {
				t.Fatal("late")
			}
			got, ok := rec.Take()
			want := "(error) " + command.ErrInternal
			texts := rendered(got)
			if !ok || len(texts) != 4 || texts[1] != want || texts[2] != "(integer) 0" ||
				texts[3] != "[(nil), "+want+", 0]" {
				t.Errorf("%q, whole: %t", texts, ok)
			}
		})
	}
}
