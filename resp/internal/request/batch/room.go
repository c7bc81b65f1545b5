package batch

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// While memory is full, the writes that need memory are refused. The leader decides whether memory is full before it
// logs an entry, and that decision holds for the whole entry. So if one command frees memory, a write behind that
// command can use the room only if the write waits for the next entry.
//
// Each such wait costs a commit, and is in vain if memory stays full. A write therefore waits only behind the commands
// that are likely to make room. For example, while memory is full:
//
//	DEL big   SET a 1                     two entries, and SET runs if DEL has freed enough
//	LPOP q    RPUSH q x   LPOP q   ...    one entry, and each RPUSH is refused

// relief says how likely a command is to make room in memory. A higher value means more likely.
type relief uint8

const (
	// noRelief is for the commands that are not expected to make room:
	//
	//   - Reads. A tentative script is an exception if it may turn out to write, and then has maybeRelief.
	//   - Writes that need memory themselves, such as SET.
	//   - Pops. A pop frees only a little. If writes waited behind pops, a worker that pops and pushes in turn would
	//     pay a commit for each pop.
	noRelief relief = iota
	// maybeRelief is for the writes that may or may not free memory, such as LTRIM, XACK or a script.
	maybeRelief
	// keyRelief is for the commands that remove whole keys, such as DEL.
	keyRelief
)

// doubtfulWaitsMax limits how often writes wait behind commands that may or may not free memory (maybeRelief). Once the
// commands that have arrived together have waited this often, they wait only behind commands that remove whole keys
// (keyRelief). Without the limit, a pipeline in which XACK and XADD alternate would take one entry for each pair.
const doubtfulWaitsMax = 2

// reliefOf returns how likely an item is to free memory. A transaction gets the highest value among its calls, but
// noRelief if full memory would refuse one of those calls.
func reliefOf(it *Item) (most relief) {
	if it.StandsIn || it.Kind != Write && !(it.IsUnit() && it.RunsScript()) {
		return noRelief
	}
	for c := range it.Calls {
		switch name := c.Spec.Name; {
		case c.Spec.Is(command.DenyOOM): // Full memory refuses this call, and with it the whole transaction.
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

// roomWaits counts how often a connection's writes have waited for room in memory, so that doubtfulWaitsMax can limit
// those waits. The count is for all commands that have arrived together, such as one pipeline.
//
// The Batch may be emptied and filled several times while the connection works through one pipeline, so an empty Batch
// does not show that the pipeline has ended. Instead, input is the number of bytes that the connection had received at
// the last wait. If the connection has received more since then, new commands have arrived, and the count starts anew.
type roomWaits struct {
	input int64
	count int
}

// leastRelief returns the lowest relief that an earlier command must have for a write to wait behind it. input is the
// number of bytes that the connection has received so far.
func (w roomWaits) leastRelief(input int64) relief {
	if w.input == input && w.count >= doubtfulWaitsMax {
		return keyRelief
	}
	return maybeRelief
}

// NoteWaitForRoom records that a write has waited for earlier commands to make room. input is the number of bytes that
// the connection has received so far.
func (b *Batch) NoteWaitForRoom(input int64) {
	if b.waits.input != input {
		b.waits = roomWaits{input: input}
	}
	b.waits.count++
}

// MayMakeRoom reports whether the items of the Batch are likely enough to free memory. If so, a new write that finds
// memory full is not refused at once, but is checked again after those items have run. input is the number of bytes
// that the connection has received so far.
func (b *Batch) MayMakeRoom(input int64) bool {
	for ; b.judged < len(b.items); b.judged++ {
		b.relief = max(b.relief, reliefOf(&b.items[b.judged]))
	}
	return b.relief >= b.waits.leastRelief(input)
}

// waitsForRoom reports whether an item must wait for the next entry, because the item may need memory and the items
// already in the step may free some. Call it only while memory is full, and once for each item in order, because it
// also counts the item into p.relief.
func (p *planner) waitsForRoom(it *Item) bool {
	p.MakesRoom = p.relief >= p.leastRelief && it.IsUnit() && it.Has(MayNeedRoom)
	p.relief = max(p.relief, reliefOf(it))
	return p.MakesRoom
}
