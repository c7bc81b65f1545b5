package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

var transactionCommands = []commands.Entry[*conn]{
	commands.New("transactions", "multi", 1, commands.SessionFlags, "1.2.0", multi, "Starts a transaction.").
		As(effect.Multi),
	commands.New("transactions", "exec", 1, commands.Unscripted|command.SkipSlowlog, "1.2.0", exec,
		"Executes all commands of a transaction.").WithComplexity("Depends on commands in the transaction").
		As(effect.Exec),
	commands.New("transactions", "discard", 1, commands.SessionFlags, "2.0.0", discard, "Discards a transaction.").
		WithComplexity("O(N), when N is the number of queued commands").As(effect.Control),
	commands.New("transactions", "watch key...", -2, commands.SessionFlags, "2.2.0", watch,
		"Watches keys, so that EXEC fails if one of them changes.").WithComplexity("O(1) for every key.").
		WithKeys(command.KeySpec{Flags: command.RO, Index: 1, Last: -1, Step: 1}).As(effect.Control),
	commands.New("transactions", "unwatch", 1, commands.SessionFlags, "2.2.0", unwatch, "Stops watching all keys.").
		As(effect.Setting),
}

func multi(c *conn, w *wire.Writer, _ [][]byte) {
	if c.Txn.Open {
		w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.Txn.Open = true
	w.Simple("OK")
}

func discard(c *conn, w *wire.Writer, _ [][]byte) {
	if !c.Txn.Open {
		w.Error("ERR DISCARD without MULTI")
		return
	}
	c.endMulti()
	w.Simple("OK")
}

// endMulti drops the queue and the watched keys.
func (c *conn) endMulti() {
	c.Txn = transaction.Queue{}
	c.rd.SetQueued(0)
}

func watch(c *conn, w *wire.Writer, args [][]byte) {
	if c.Txn.Open {
		w.Error("ERR WATCH inside MULTI is not allowed")
		return
	}
	if !c.srv.backend.Leading() && !c.srv.reads.AcceptsStale(&c.Session) {
		// A follower catches up first, or a write that was acknowledged before WATCH would abort the transaction. If it
		// cannot, it watches older versions, which is safe. An error is not: EXEC may be on its way already.
		if _, err := c.confirm(); err != nil {
			c.outage.Word(reads.ErrorText(err)) // What follows must not wait as long again.
		}
	}
	c.srv.backend.QuorumMember().AwaitVouched() // The leader too may lack an acknowledged write.
	earlier := len(c.Txn.Watches)
	errText := c.Txn.Watch(c.srv.backend, c.srv.limits, c.DB, args[1:])
	if c.Capa.WatchGroups {
		c.srv.backend.WatchGroups(c.Txn.Watches[earlier:])
	}
	commands.ReplyOK(w, errText)
}

func unwatch(c *conn, w *wire.Writer, _ [][]byte) {
	c.Txn.Unwatch()
	w.Simple("OK")
}

// enqueue queues a command for EXEC. If the transaction has already failed, it only replies.
func (c *conn) enqueue(spec *command.Spec, args [][]byte) {
	if c.Txn.Dirty {
		c.srv.calls.Audit.Reject(&c.Session, spec, args, errExecRefused)
	} else {
		c.Txn.Add(spec, args)
		c.rd.SetQueued(c.Txn.Memory)
	}
	mark := c.w.Len()
	c.w.Simple("QUEUED")
	c.holdReply(mark)
	c.publishSession()
}

// exec answers an EXEC that has nothing to run. Any other becomes an item of the batch (process_txn.go).
func exec(c *conn, w *wire.Writer, _ [][]byte) {
	if !c.Txn.Open {
		w.Error("ERR EXEC without MULTI")
		return
	}
	c.srv.calls.Audit.BeginTxn(&c.Session, c.Txn.Calls).Failed("EXECABORT")
	c.endMulti()
	w.Error("EXECABORT Transaction discarded because of previous errors.")
}
