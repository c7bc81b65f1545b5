package links

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// OpenCommand and SettleCommand exist only in the log. See link.OpenCall and link.SettleCall.
var (
	OpenCommand   = engine.Command{Spec: command.Spec{Name: link.CallOpen, Arity: 2, Flags: command.NoScript}, Run: open}
	SettleCommand = engine.Command{
		Spec: command.Spec{Name: link.CallSettle, Arity: 4, Flags: command.NoScript}, Run: settle,
	}
)

func open(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !tx.HasLevel(link.Level) {
		r.Error(link.ErrLevel)
		return
	}
	t := ensure(&tx.State.Data)
	userName := string(c.Args[1])
	if !t.makeRoom(userName) {
		r.Error(link.ErrFull)
		return
	}
	// The id of a link that has ended must not come back, or its late commands would run. An index alone could, after a
	// recovery that has lost entries.
	id := uint64(0)
	for id == 0 || t.byID[id] != nil {
		id = (tx.Rand() + tx.State.Index) & math.MaxInt64
	}
	t.add(userName, progress{id: id, settled: true, used: tx.State.Now})
	r.Int(int64(id))
}

// settle closes a batch, even one that has not arrived, and replies with the replies of the commands that have run.
func settle(tx *engine.Tx, c *command.Call, r command.Reply) {
	id, _ := command.ParseInt(c.Args[2])
	batch, _ := command.ParseInt(c.Args[3])
	t := of(&tx.State.Data)
	l := t.find(uint64(id), c.Args[1])
	if l == nil || uint64(batch) < l.batch {
		r.Error(link.ErrNoLink)
		return
	}
	if uint64(batch) > l.batch {
		t.beginBatch(tx, l, uint64(batch))
	}
	endWait(tx, l)
	l.settled = true
	l.touch(tx.State.Now)
	tx.State.Pops.SeeAll() // The reply may deliver a popped element, which must not be put back as well.
	t.counts.settles++
	r.Array(int(l.position))
	if tx.HasClient {
		t.counts.lostReplies += l.replies.replay(l.position, r)
	}
}
