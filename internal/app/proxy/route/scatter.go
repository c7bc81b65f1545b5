package route

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// If the proxy has to keep the order of commands only within each slot, it sends consecutive commands to their shards
// at the same time, as one scatter. The commands for one key still run in their order, even while slots move, for three
// reasons:
//
//   - One Table routes all commands of an attempt, so the commands for a key all go to the same shard.
//   - Once a shard has answered a command with ELSEWHERE, the later commands for that shard count as misrouted too.
//     None of their writes runs, and they are all sent again in their order.
//   - Nothing more is sent until all shards have answered.
//
// A transaction runs at its EXEC or not at all, so a misrouted transaction is sent again from MULTI on. The application
// gets none of a transaction's replies until EXEC has its reply, and then gets them all at once. If the reply to MULTI
// were passed on earlier, the application's Session would consider a transaction open. But that transaction would be
// open only on a helper's connection, where the Session could not go on with it.

// scatter is a fan-out for many commands. Its field calls has an element for each unit whose replies the application
// has not got yet, in the order of the pipeline.
type scatter struct {
	*fanOut
	calls []splitCall
	// neutralSlot is the slot of the first unit that has one. The scatter's neutral commands, such as PING and TIME,
	// all go to the owner of that slot. So several TIME commands read the same clock, and their results are in order.
	neutralSlot int
	// publishing is set once all units but the PUBLISH commands have ended, so that those may now be sent.
	publishing bool
}

// splitCall is a unit of a scatter, divided into parts that each become a subrequest. A plain command has one part. A
// command that is split, such as MGET, has a part for each slot of its keys. A transaction has a part for each of its
// commands. A splitCall is reset to the zero value once the application has its replies.
type splitCall struct {
	kind  unitKind
	spec  *command.Spec
	parts []part
	// scripts are the scripts that the unit calls with EVALSHA or EVALSHA_RO.
	scripts []scriptID
	// partOfKey is set for a command that is split. It has, for each key in the command's order, the index of the part
	// that has the key.
	partOfKey []uint16
	// answered counts the first parts that are known to have a reply, so that answerReady need not check them again.
	answered int
	writes   bool
	choice   cachingChoice
	// invalidations are pushes that the application gets a second time, after the replies of this call, because the first
	// copies may have overtaken those replies (see Router.invalidate).
	invalidations []byte
}

// partBytes is roughly the memory of the structs part and subrequest, without the bytes of the command and the reply.
const partBytes = 256

type part struct {
	slot       int
	command    []byte
	subrequest *subrequest // is the latest attempt, or nil
}

func startScatter(f *fanOut) {
	sc := &scatter{fanOut: f}
	for u := range f.router.units(f.now) {
		call := newSplitCall(u)
		if len(sc.calls) == 0 && !call.choice.pending {
			call.choice.command = f.router.main.Caching()
		}
		for _, p := range call.parts {
			f.bytes += partBytes + len(p.command)
		}
		sc.calls = append(sc.calls, call)
	}
	for _, c := range sc.calls {
		if slot := c.parts[0].slot; slot != command.NoSlot {
			sc.neutralSlot = slot
			break
		}
	}
	f.emit = sc.answerReady
	sc.dispatch()
}

func newSplitCall(u unit) splitCall {
	call := splitCall{kind: u.kind, spec: u.calls.First().Spec, parts: make([]part, 0, u.calls.Len())}
	if u.choice.Len() > 0 {
		call.choice = cachingChoice{command: bytes.Clone(u.choice.First().Raw), pending: true}
	}
	for c := range u.calls.All {
		// Each turn of the loop overwrites call.writes, so the unit counts as a write if its last command does. A
		// transaction's last command is EXEC, which always counts as a write.
		call.writes = c.Writes()
		call.scripts = appendScript(call.scripts, c)
		if u.kind == unitSplit {
			call.split(c.Args())
		} else {
			call.parts = append(call.parts, part{slot: u.slot, command: bytes.Clone(c.Raw)})
		}
	}
	return call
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

// unanswered yields the parts that need sending, because they have not been sent yet or were misrouted. It leaves out
// PUBLISH until all other units have ended. It must not be called while a subrequest still awaits its reply, because
// such a subrequest looks misrouted.
func (sc *scatter) unanswered(yield func(*splitCall, *part) bool) {
	for i := range sc.calls {
		c := &sc.calls[i]
		if c.kind == unitPublish && !sc.publishing {
			continue
		}
		for k := range c.parts {
			if p := &c.parts[k]; (p.subrequest == nil || p.subrequest.misrouted()) && !yield(c, p) {
				return
			}
		}
	}
}

// destination returns the shard that gets a part. id is that shard's id, which is needed only for the error of a split
// command, and so is empty for neutral commands and PUBLISH.
func (sc *scatter) destination(c *splitCall, p *part) (_ Shard, id string) {
	switch c.kind {
	case unitPublish:
		return sc.table().Home, ""
	case unitNeutral:
		return sc.table().shardOf(sc.neutralSlot), ""
	}
	owner := sc.table().ownerOf(p.slot)
	return owner.Shard, owner.ID
}

func (sc *scatter) dispatch() {
	for c, p := range sc.unanswered {
		// Since the scatter began, a slot may have moved to a shard that lacks a script. The script is then loaded
		// there first, and dispatch runs again.
		shard, _ := sc.destination(c, p)
		next := run{shard: shard, scripts: c.scripts}
		if missing := sc.router.missingScripts(sc.now, next); len(missing) > 0 {
			provideScript(sc.fanOut, missing[0], sc.dispatch)
			return
		}
	}
	for c, p := range sc.unanswered {
		shard, id := sc.destination(c, p)
		if c.choice.command != nil && (c.kind != unitTransaction || p == &c.parts[0]) {
			c.choice.subrequest = sc.send(shard, c.choice.command)
		}
		p.subrequest = sc.send(shard, p.command)
		p.subrequest.id = id
		p.subrequest.call = c
		if c.writes {
			sc.router.upstreamAt(shard).wrote = true
		}
	}
	sc.then(sc.review)
}

// review is the step after all subrequests have ended. If parts were misrouted, it has them sent again, or refuses them
// once the time is up. When no other part is left, it goes on to the PUBLISH commands.
func (sc *scatter) review() {
	if slices.ContainsFunc(sc.calls, splitCall.misrouted) {
		if sc.retry(sc.dispatch) {
			sc.rewindTransactions()
			return
		}
		sc.router.main.RefuseRest(sc.now)
		sc.refuse(relay.ErrorReply(relay.ErrNoOwner))
	}
	if !sc.publishing {
		sc.publish()
	}
}

// publish sends the scatter's PUBLISH commands. They come last, because a message often announces an earlier write, and
// its receivers expect to find the written data.
//
// The proxy may have given up on a write since the scatter began, which means that it has stopped waiting for a shard
// and answered with an error. A message could then announce a write that has not happened. So in that case publish
// refuses the PUBLISH commands instead.
func (sc *scatter) publish() {
	sc.publishing = true
	if refusal := sc.router.main.RefusalOfRest(sc.began); refusal != nil {
		sc.refuse(refusal)
	} else {
		sc.dispatch()
	}
}

// refuse gives the error reply to all parts that still need sending, instead of sending them.
func (sc *scatter) refuse(reply relay.Reply) {
	for c, p := range sc.unanswered {
		shard, id := sc.destination(c, p)
		p.subrequest = &subrequest{shard: shard, id: id, ended: true, reply: reply}
		sc.bytes += len(reply)
	}
}

// misrouted reports whether any part of the call was misrouted. It must not be called while a subrequest still awaits
// its reply, because such a subrequest looks misrouted.
func (c splitCall) misrouted() bool {
	return slices.ContainsFunc(c.parts, func(p part) bool { return p.subrequest != nil && p.subrequest.misrouted() })
}

// rewindTransactions forgets all replies of each misrouted transaction, so that dispatch sends it again from MULTI on.
// The exception is a transaction whose MULTI the node has refused. Its other commands have then run one by one, outside
// any transaction, and those that have a reply must not run again.
func (sc *scatter) rewindTransactions() {
	for i := range sc.calls {
		c := &sc.calls[i]
		if c.kind != unitTransaction || !c.misrouted() || c.parts[0].subrequest.reply.IsError() {
			continue
		}
		c.answered = 0
		for k := range c.parts {
			sc.bytes -= len(c.parts[k].subrequest.reply)
			c.parts[k].subrequest = nil
		}
	}
}

// answerReady gives the application the replies that are ready, in the order of the pipeline. It stops at the first
// call that has a part without a reply.
func (sc *scatter) answerReady() {
	sc.awaited = nil
	for len(sc.calls) > 0 {
		c := &sc.calls[0]
		for ; c.answered < len(c.parts); c.answered++ {
			e := c.parts[c.answered].subrequest
			if e == nil { // The part has not been sent yet.
				return
			}
			if !e.ended {
				sc.awaited = e.shard
			}
			if e.reply == nil {
				return
			}
		}
		sc.forwardChoice(c)
		sc.forward(c)
		sc.repeatInvalidations(c)
		for _, p := range c.parts {
			sc.bytes -= partBytes + len(p.command) + len(p.subrequest.reply)
		}
		*c = splitCall{}
		sc.calls = sc.calls[1:]
	}
}

// forward gives the application the replies of a call.
func (sc *scatter) forward(c *splitCall) {
	if c.kind == unitSplit {
		sc.answer(c.mergedReply())
		return
	}
	for _, p := range c.parts {
		sc.checkLogin(p.subrequest.reply)
		sc.router.main.PassPop(p.subrequest.pop)
		sc.router.main.Forward(sc.now, p.subrequest.reply)
	}
}

func (c *splitCall) mergedReply() relay.Reply {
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
