package route

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// A proxy that keeps only the order of each slot sends consecutive commands to their shards side by side, as one
// scatter. Each key keeps its order: one Table routes the whole scatter, a shard runs only a prefix of its parts, and
// nothing more is sent until all shards have answered.

// argsPerKey has the commands that are split by slot.
var argsPerKey = map[string]int{"mget": 1, "mset": 2, "del": 1, "unlink": 1, "exists": 1, "touch": 1}

// scatter has the commands of a fan-out that have no reply yet.
type scatter struct {
	*fanOut
	calls []splitCall
}

// splitCall is a command with a part for each of its slots.
type splitCall struct {
	spec  *command.Spec
	parts []part
	// scripts has the script that it calls by its digest, if there is one.
	scripts []scriptID
	// partOfKey has an index into parts for each key, if there are several parts.
	partOfKey []uint16
	// answered counts the first parts that are known to have a reply.
	answered int
	writes   bool
}

// partBytes is about the memory of a part and its subrequest, without their bytes.
const partBytes = 256

type part struct {
	slot       int
	command    []byte
	subrequest *subrequest // is the latest attempt, or nil
}

// scatterSlot returns the slot of a command that may be scattered, or command.CrossSlot if it is split there. It
// returns command.NoSlot for any other.
func (r *Router) scatterSlot(now time.Time, c relay.Call) int {
	if !c.Simple() {
		return command.NoSlot
	}
	t := r.targetOf(c)
	switch {
	case t == noTarget, t.feedShard != "", is(c, "scan"):
		return command.NoSlot
	case t.slot == command.CrossSlot:
		step := argsPerKey[c.Spec.Name]
		if r.cluster.Shared.Order != relay.Split || step == 0 || (len(c.Args())-1)%step != 0 {
			return command.NoSlot
		}
	case r.mayLackScript(now, r.shardFor(t), c): // Its reply depends on its order with an EVAL at another shard.
		return command.NoSlot
	}
	return t.slot
}

// needsScatter reports whether the first commands must be split, or go to several shards.
func (r *Router) needsScatter(now time.Time) bool {
	var shard Shard
	for c := range r.main.Pending {
		slot := r.scatterSlot(now, c)
		if slot < 0 {
			return slot == command.CrossSlot
		}
		if shard != nil && shard != r.table.shardOf(slot) {
			return true
		}
		shard = r.table.shardOf(slot)
	}
	return false
}

func startScatter(f *fanOut) {
	sc := &scatter{fanOut: f}
	for c := range f.router.main.Pending {
		slot := f.router.scatterSlot(f.now, c)
		if slot == command.NoSlot {
			break
		}
		call := splitCall{spec: c.Spec, writes: c.Writes(), scripts: appendScript(nil, c)}
		if slot == command.CrossSlot {
			call.split(c.Args())
		} else {
			call.parts = []part{{slot: slot, command: bytes.Clone(c.Raw)}}
		}
		for _, p := range call.parts {
			f.bytes += partBytes + len(p.command)
		}
		sc.calls = append(sc.calls, call)
	}
	f.emit = sc.answerReady
	sc.dispatch()
}

func (c *splitCall) split(args [][]byte) {
	var argsOfPart [][][]byte
	partOfSlot := make(map[int]int)
	for entry := range slices.Chunk(args[1:], argsPerKey[c.spec.Name]) {
		slot := slots.Of(entry[0])
		i, exists := partOfSlot[slot]
		if !exists {
			i = len(c.parts)
			partOfSlot[slot] = i
			c.parts = append(c.parts, part{slot: slot})
			argsOfPart = append(argsOfPart, [][]byte{args[0]})
		}
		argsOfPart[i] = append(argsOfPart[i], entry...)
		c.partOfKey = append(c.partOfKey, uint16(i))
	}
	for i := range c.parts {
		c.parts[i].command = respclient.AppendCommand(nil, argsOfPart[i]...)
	}
}

// unanswered yields the parts that have not run. No subrequest may be open.
func (sc *scatter) unanswered(yield func(*splitCall, *part) bool) {
	for i := range sc.calls {
		c := &sc.calls[i]
		for k := range c.parts {
			if p := &c.parts[k]; (p.subrequest == nil || p.subrequest.misrouted()) && !yield(c, p) {
				return
			}
		}
	}
}

func (sc *scatter) dispatch() {
	for c, p := range sc.unanswered { // A slot may have moved to a shard that lacks its script.
		next := run{shard: sc.table().shardOf(p.slot), scripts: c.scripts}
		if missing := sc.router.missingScripts(sc.now, next); len(missing) > 0 {
			provideScript(sc.fanOut, missing[0], sc.dispatch)
			return
		}
	}
	for c, p := range sc.unanswered {
		owner := sc.table().ownerOf(p.slot)
		p.subrequest = sc.send(owner.Shard, p.command)
		p.subrequest.id = owner.ID
		if c.writes {
			sc.router.upstreamAt(owner.Shard).wrote = true
		}
	}
	sc.then(func() {
		if len(sc.calls) == 0 || sc.retry(sc.dispatch) {
			return
		}
		sc.router.main.RefuseRest(sc.now)
		for _, p := range sc.unanswered {
			p.subrequest.reply = p.subrequest.failure()
		}
	})
}

// answerReady answers the first commands, as far as all their parts have a reply.
func (sc *scatter) answerReady() {
	sc.awaited = nil
	for len(sc.calls) > 0 {
		c := &sc.calls[0]
		for ; c.answered < len(c.parts); c.answered++ {
			e := c.parts[c.answered].subrequest
			if e == nil { // Its script is being looked for.
				return
			}
			if !e.ended {
				sc.awaited = e.shard
			}
			if e.reply == nil {
				return
			}
		}
		sc.answer(c.reply())
		for _, p := range c.parts {
			sc.bytes -= partBytes + len(p.command) + len(p.subrequest.reply)
		}
		*c = splitCall{}
		sc.calls = sc.calls[1:]
	}
}

func (c *splitCall) reply() relay.Reply {
	if len(c.parts) == 1 {
		return c.parts[0].subrequest.reply
	}
	subrequests := make([]*subrequest, len(c.parts))
	for i, p := range c.parts {
		subrequests[i] = p.subrequest
	}
	switch err := firstError(subrequests); {
	case c.writes:
		return outcomeOfWrite(subrequests, sum)
	case err != nil:
		return err
	case c.spec.Name == "mget":
		return c.valuesInOrder()
	}
	return sum(subrequests)
}

func (c *splitCall) valuesInOrder() relay.Reply {
	valuesOfPart := make([][][]byte, len(c.parts))
	for i, p := range c.parts {
		valuesOfPart[i] = p.subrequest.reply.Elements()
	}
	values := make([][]byte, 0, len(c.partOfKey))
	for _, i := range c.partOfKey {
		if len(valuesOfPart[i]) == 0 {
			return relay.ErrorReply("ERR a shard has answered MGET with too few values")
		}
		values = append(values, valuesOfPart[i][0])
		valuesOfPart[i] = valuesOfPart[i][1:]
	}
	return array(values)
}
