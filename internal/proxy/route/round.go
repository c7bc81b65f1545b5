package route

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// A proxy that splits sends consecutive commands to their shards side by side, as one round. Each key keeps its order:
// one Table routes the whole round, a shard runs only a prefix of its parts, and nothing more is sent until all shards
// have answered.

// argsPerKey has the commands that are split by slot.
var argsPerKey = map[string]int{"mget": 1, "mset": 2, "del": 1, "unlink": 1, "exists": 1, "touch": 1}

// round has the commands of a job that have no reply yet.
type round struct {
	*job
	calls []splitCall
}

// splitCall is a command with a part for each of its slots.
type splitCall struct {
	spec  *command.Spec
	parts []part
	// partOfKey has an index into parts for each key, if there are several parts.
	partOfKey []uint16
	// answered counts the first parts that are known to have a reply.
	answered int
	writes   bool
}

type part struct {
	slot    int
	command []byte
	errand  *errand // is the latest attempt, or nil
}

// roundSlot returns the slot of a command that may be in a round, or command.CrossSlot if it is split there. It returns
// command.NoSlot for any other.
func (r *Router) roundSlot(now time.Time, c relay.Call) int {
	if !c.Simple() {
		return command.NoSlot
	}
	t := r.targetOf(c)
	switch {
	case t == noTarget, t.feedShard != "", is(c, "scan"):
		return command.NoSlot
	case t.slot == command.CrossSlot:
		if step := argsPerKey[c.Spec.Name]; step == 0 || (len(c.Args())-1)%step != 0 {
			return command.NoSlot
		}
	case len(r.missingScripts(now, run{shard: r.shardFor(t), scripts: appendScript(nil, c)})) > 0:
		return command.NoSlot
	}
	return t.slot
}

// needsRound reports whether the first commands must be split, or go to several shards.
func (r *Router) needsRound(now time.Time) bool {
	var shard Shard
	for c := range r.main.Pending {
		slot := r.roundSlot(now, c)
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

func startRound(j *job) {
	rd := &round{job: j}
	for c := range j.router.main.Pending {
		slot := j.router.roundSlot(j.now, c)
		if slot == command.NoSlot {
			break
		}
		call := splitCall{spec: c.Spec, writes: c.Writes()}
		if slot == command.CrossSlot {
			call.split(c.Args())
		} else {
			call.parts = []part{{slot: slot, command: bytes.Clone(c.Raw)}}
		}
		for _, p := range call.parts {
			j.bytes += len(p.command)
		}
		rd.calls = append(rd.calls, call)
	}
	j.emit = rd.answerReady
	rd.dispatch()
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

// unanswered yields the parts that have not run. No errand may be open.
func (rd *round) unanswered(yield func(*splitCall, *part) bool) {
	for i := range rd.calls {
		c := &rd.calls[i]
		for k := range c.parts {
			if p := &c.parts[k]; (p.errand == nil || p.errand.misrouted()) && !yield(c, p) {
				return
			}
		}
	}
}

func (rd *round) dispatch() {
	for c, p := range rd.unanswered {
		owner := rd.table().ownerOf(p.slot)
		p.errand = rd.send(owner.Shard, p.command)
		p.errand.id = owner.ID
		if c.writes {
			rd.router.legAt(owner.Shard).wrote = true
		}
	}
	rd.then(func() {
		if len(rd.calls) == 0 || rd.retry(rd.dispatch) {
			return
		}
		rd.router.main.RefuseRest(rd.now)
		for _, p := range rd.unanswered {
			p.errand.reply = p.errand.failure()
		}
	})
}

// answerReady answers the first commands, as far as all their parts have a reply.
func (rd *round) answerReady() {
	rd.awaited = nil
	for len(rd.calls) > 0 {
		c := &rd.calls[0]
		for ; c.answered < len(c.parts); c.answered++ {
			e := c.parts[c.answered].errand
			if !e.ended {
				rd.awaited = e.shard
			}
			if e.reply == nil {
				return
			}
		}
		rd.answer(c.reply())
		for _, p := range c.parts {
			rd.bytes -= len(p.command) + len(p.errand.reply)
		}
		*c = splitCall{}
		rd.calls = rd.calls[1:]
	}
}

func (c *splitCall) reply() relay.Reply {
	if len(c.parts) == 1 {
		return c.parts[0].errand.reply
	}
	errands := make([]*errand, len(c.parts))
	for i, p := range c.parts {
		errands[i] = p.errand
	}
	switch err := firstError(errands); {
	case c.writes:
		return outcomeOfWrite(errands, sum)
	case err != nil:
		return err
	case c.spec.Name == "mget":
		return c.valuesInOrder()
	}
	return sum(errands)
}

func (c *splitCall) valuesInOrder() relay.Reply {
	valuesOfPart := make([][][]byte, len(c.parts))
	for i, p := range c.parts {
		valuesOfPart[i] = p.errand.reply.Elements()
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
