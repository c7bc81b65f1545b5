package links

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// OpenCommand and SettleCommand are the calls that a node logs for REDOUBT LINK OPEN and REDOUBT LINK SETTLE. No client
// can send these calls directly. link.OpenCall and link.SettleCall build their arguments.
var (
	OpenCommand   = engine.Command{Spec: command.Spec{Name: link.CallOpen, Arity: 2, Flags: command.NoScript}, Run: open}
	SettleCommand = engine.Command{
		Spec: command.Spec{Name: link.CallSettle, Arity: 4, Flags: command.NoScript}, Run: settle,
	}
)

// open creates a link for a user, and replies with the link's id.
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
	// A new link must not get the id of an earlier link, or late commands of the earlier link could run. The entry's
	// index alone would not do as an id, because indexes are used again after a recovery that has lost entries. So a
	// random number is added.
	id := uint64(0)
	for id == 0 || t.byID[id] != nil {
		id = (tx.Rand() + tx.State.Index) & math.MaxInt64
	}
	t.add(userName, progress{id: id, settled: true, used: tx.State.Now})
	r.Int(int64(id))
}

// settle closes a batch, so that no more of its commands can run. The reply is an array with the replies of the
// commands that have run. If no command of the batch has reached the log yet, the batch is closed all the same, and the
// array is empty. settle fails if the user has no such link, or if the link has already begun a later batch.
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
	// The reply may deliver a popped element to the proxy. If a put-back also returned that element to its key, the
	// element would be delivered twice. A put-back works only for a pop that is not marked as seen by a client, so all
	// pops so far, of any client, get that mark here.
	tx.State.Pops.SeeAll()
	t.counts.settles++
	r.Array(int(l.position))
	if tx.HasClient {
		t.counts.lostReplies += l.replies.replay(l.position, r)
	}
}
