package links

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// OpenCommand and SettleCommand are the internal commands that open a link and settle a batch. A proxy sends REDOUBT
// LINK OPEN or REDOUBT LINK SETTLE to a node, and the node then puts a call of the matching internal command into the
// log. link.OpenCall and link.SettleCall build the arguments of those calls. No client can call the internal commands
// by their own names.
var (
	OpenCommand   = engine.Command{Spec: command.Spec{Name: link.CallOpen, Arity: 2, Flags: command.NoScript}, Run: open}
	SettleCommand = engine.Command{
		Spec: command.Spec{Name: link.CallSettle, Arity: 4, Flags: command.NoScript}, Run: settle,
	}
)

// open creates a link for a user, and replies with the link's id.
func open(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !tx.HasLevel(release.LevelLinks) {
		r.Error(link.ErrLevel)
		return
	}
	t := ensure(&tx.State.Data)
	userName := string(c.Args[1])
	if !t.makeRoom(userName) {
		r.Error(link.ErrFull)
		return
	}
	// A new link must not get the id of an earlier link. Otherwise a delayed command of the earlier link could run as a
	// command of the new link. The index of this log entry looks like a unique id, but is not always one: a cluster
	// that is recovered after a disaster may have lost its last entries, and then uses their indexes again. So a random
	// number is added to the index. tx.Rand gives the same number on every node.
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
	l.flags &^= link.PutBack // The proxy may deliver these replies, so only the proxy may have them put back.
	t.counts.settles++
	r.Array(int(l.position))
	if tx.HasClient {
		t.counts.lostReplies += l.replies.replay(l.position, r)
	}
}
