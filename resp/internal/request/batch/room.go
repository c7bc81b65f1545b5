package batch

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// The leader decides for a whole entry whether memory is full, before it logs the entry. So a write gets the room that
// an earlier command has made only if the write waits for the next entry. Each wait costs a commit, and is in vain if
// memory stays full. A write therefore waits only behind the commands that are likely to make room:
//
//	DEL big   SET a 1                     two entries, and SET runs
//	LPOP q    RPUSH q x   LPOP q   ...    one entry, and each RPUSH is refused

// relief says how likely a command is to make room.
type relief uint8

const (
	noRelief    relief = iota // It reads, needs room itself, or pops, which is how a queue drains step by step.
	maybeRelief               // It is any other write, such as LTRIM, XACK or a script.
	keyRelief                 // It removes whole keys.
)

// doubtfulWaitsMax is how often the commands that have arrived together wait, if only for maybeRelief. Workers that
// acknowledge their jobs, or that are scripts, would otherwise take an entry each.
const doubtfulWaitsMax = 2

func reliefOf(it *Item) (most relief) {
	if it.StandsIn || it.Kind != Write && !(it.IsUnit() && it.RunsScript()) {
		return noRelief
	}
	for c := range it.Calls {
		switch name := c.Spec.Name; {
		case c.Spec.Is(command.DenyOOM): // Its whole transaction is refused.
			return noRelief
		case name == "del", name == "unlink", name == "getdel", name == "flushdb", name == "flushall":
			most = keyRelief
		case mayRunWrites(c.Spec), c.Spec.Is(command.Write) && !strings.Contains(name, "pop"):
			most = max(most, maybeRelief)
		}
	}
	return most
}

func mayRunWrites(spec *command.Spec) bool { return spec.RunsScript() && !spec.Is(command.ReadOnly) }

// MayNeedRoom reports whether full memory may refuse a command.
func MayNeedRoom(spec *command.Spec) bool { return spec.Is(command.DenyOOM) || mayRunWrites(spec) }

// roomWaits counts how often the commands of one piece of input have waited for room. Such a piece may span several
// batches. The input that has arrived, in bytes, tells the pieces apart.
type roomWaits struct {
	input int64
	count int
}

// leastRelief returns the relief for which a write still waits.
func (w roomWaits) leastRelief(input int64) relief {
	if w.input == input && w.count >= doubtfulWaitsMax {
		return keyRelief
	}
	return maybeRelief
}

// NoteWaitForRoom records that a write has waited for room. input is how much of the connection's input has arrived.
func (b *Batch) NoteWaitForRoom(input int64) {
	if b.waits.input != input {
		b.waits = roomWaits{input: input}
	}
	b.waits.count++
}

// MayMakeRoom reports whether a write that full memory refuses should wait for the items, and then be checked again.
func (b *Batch) MayMakeRoom(input int64) bool {
	for ; b.judged < len(b.items); b.judged++ {
		b.relief = max(b.relief, reliefOf(&b.items[b.judged]))
	}
	return b.relief >= b.waits.leastRelief(input)
}

// waitsForRoom reports whether an item belongs into the next entry, because memory is full and the step may make room.
func (p *planner) waitsForRoom(it *Item) bool {
	p.MakesRoom = p.relief >= p.leastRelief && it.IsUnit() && it.Has(MayNeedRoom)
	p.relief = max(p.relief, reliefOf(it))
	return p.MakesRoom
}
