package resp

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/limits/clientmem"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// While memory or disk is full, a queue must drain, so a refused write should not hold up the commands around it.
//
// A proxy's command that stays outside the log takes no position, and the writes behind it are skipped (docs/adr/0064).
// So a stand-in enters the log in place of a refused write. The stand-in takes the write's position, and changes
// nothing. Its reply on every node is OOM, which is what the proxy gets if it has to settle the batch. Otherwise this
// node puts the write's own refusal in place of that reply.

// standInArgs is a call that can only fail. Every cluster that has links knows it, so a stand-in needs no new level.
var standInArgs = [][]byte{[]byte("FEED"), []byte("_OOM")}

// memoryState has the budget of the clients' buffers, and what the node knows about the memory of the data.
type memoryState struct {
	*clientmem.Budget
	// leaderLacks is set from an OOM for a forwarded write until a write that needs memory succeeds.
	leaderLacks atomic.Bool
}

// memoryIsFull reports whether the leader would refuse writes that need memory. A follower can only guess that, from
// its own copy of the data and from the leader's last refusal. The result decides where a step ends, and never what an
// entry does.
func (s *Server) memoryIsFull() bool {
	return s.memory.leaderLacks.Load() || s.backend.OutOfMemory() || s.backend.MemoryIsFull()
}

// noteLeaderMemory is told of items whose results have just been recorded. It serves a follower whose own
// maxmemory is not the leader's, as after a CONFIG SET that has reached only the leader.
func (c *conn) noteLeaderMemory(items []batch.Item) {
	lacks := &c.srv.memory.leaderLacks
	if c.prop.Forwarded && slices.ContainsFunc(c.results, func(r wire.CallResult) bool { return r.Code == "OOM" }) {
		lacks.Store(true)
	} else if lacks.Load() && hasLogged(items, batch.MayNeedRoom) {
		lacks.Store(false)
	}
}

// hasLogged reports whether f holds for a call that one of the items has put into the log.
func hasLogged(items []batch.Item, f func(*command.Spec) bool) bool {
	return slices.ContainsFunc(items, func(it batch.Item) bool { return it.Logged && it.Has(f) })
}

// refusesAtOnce reports whether a refusal for memory is final, because the batch is unlikely to make room.
func (c *conn) refusesAtOnce(refusal string) bool {
	return refusal == command.ErrOOM && !c.batch.MayMakeRoom(c.sock.BytesIn.Load())
}

// addStandIn is holdReply for a refusal that needs a stand-in.
func (c *conn) addStandIn(mark int) {
	it := c.add(batch.Write, nil, nil)
	it.Number = c.link.Take()
	c.makeStandIn(it, string(c.w.Bytes()[mark:]))
	c.dropReplies(mark)
}

// makeStandIn turns an item into a stand-in. refusal is the encoded reply, which must already count in the statistics.
func (c *conn) makeStandIn(it *batch.Item, refusal string) {
	*it = batch.Item{
		Call: command.Call{Spec: c.srv.table.Lookup(standInArgs), Args: standInArgs},
		Kind: batch.Write, Number: it.Number, Text: refusal, StandsIn: true, Monitored: true,
	}
}

// restoreRefusal replaces the reply of a stand-in, which begins at mark. A stand-in that has not taken its position
// keeps its reply, such as SKIPPED, because the proxy must send the write again.
func (c *conn) restoreRefusal(it *batch.Item, mark int) {
	if c.w.ErrorAt(mark) == command.ErrOOM {
		c.w.Truncate(mark)
		c.w.Raw([]byte(it.Text))
	}
}

// diskCulprit selects the commands for which a full disk has refused a whole proposal. The other writes are proposed
// again, since they may be another caller's attempt to make room.
func diskCulprit(items []batch.Item) func(*command.Spec) bool {
	for _, culprit := range []func(*command.Spec) bool{stores, (*command.Spec).RunsScript} {
		if slices.ContainsFunc(items, func(it batch.Item) bool { return it.IsUnit() && it.Has(culprit) }) {
			return culprit
		}
	}
	return anyCommand
}

func anyCommand(*command.Spec) bool { return true }

// stores reports whether a command needs room. HEXPIRE and its like do, although Redis does not flag them so.
func stores(spec *command.Spec) bool {
	expiresFields := spec.Group == "hash" && spec.Is(command.Write) && strings.Contains(spec.Name, "expire")
	return spec.Is(command.DenyOOM) || expiresFields
}

// isDiskRefusal reports whether a proposal has certainly not been applied, because a disk is full.
func isDiskRefusal(p *command.Proposal) bool {
	return p.Outcome == command.Refused && errors.Is(p.Err, command.ErrDiskFull)
}

// keepPositions prepares a proxy's items for the next proposal, after a full disk has refused them. Up to the last
// write that is no culprit, each item must take its position, so the culprits get stand-ins. keepPositions returns the
// items behind that write.
//
// The refusal of a stand-in has no seal. A proxy takes a sealed MISCONF to mean that no later write has run, and may
// send those writes to another node. Without the seal, the proxy settles the batch before it does so.
func (c *conn) keepPositions(items []batch.Item, culprit func(*command.Spec) bool, text string) (rest []batch.Item) {
	spared := 0
	for i, it := range c.batch.Items() {
		if it.Number != 0 && it.Kind == batch.Write && !it.StandsIn && !it.Has(culprit) {
			spared = min(i+1, len(items))
		}
	}
	code := wire.ErrorCode(text)
	for i := range items[:spared] {
		it := &items[i]
		it.Logged = false
		switch {
		case !it.IsUnit() || !it.Has(culprit):
		case it.Kind == batch.Read: // It is a script, which now runs outside the log.
			it.Sharing = batch.Apart
		default:
			c.recordRefusal(it, code)
			c.makeStandIn(it, "-"+text+"\r\n")
		}
	}
	return items[spared:]
}

// recordRefusal enters an item that will not run into the statistics and the audit trail.
func (c *conn) recordRefusal(it *batch.Item, code string) {
	c.recordRejected(it.Spec, code)
	if it.Txn != nil {
		it.Txn.Audited.Failed(code)
	} else {
		c.srv.calls.Audit.Reject(&c.Session, it.Spec, it.Args, code)
	}
}

// noteRoomOnDisk is told of items that have been applied. If one has stored something, the disk is no longer full.
func (c *conn) noteRoomOnDisk(items []batch.Item) {
	if c.outage.KnowsFullDisk() && hasLogged(items, stores) {
		c.outage.ForgetFullDisk()
	}
}
