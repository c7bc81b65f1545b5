package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/popledger"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// This file puts back the elements of a pop whose reply has reached no client (docs/adr/0017).

func init() {
	spec := command.Spec{Name: receipt.CallPutBack, Arity: 4, Flags: command.Write | command.NoScript}
	logTable.Add(engine.Bind(&engine.Command{Spec: spec, Run: execPutBack, Delegates: true}))
}

// OnOrphanedPops names the receiver for the receipts of pops that the process origin has proposed, and for which no
// client waits any more. take is called under the machine's lock, and must not block.
func (m *machine) OnOrphanedPops(origin uint64, take func(receipt.Receipt)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Orphans = engine.Orphans{Origin: origin, Take: take}
}

// SettledPops returns the receipts of the pops in a settled batch, from the position from on. ran counts the units of
// the batch that have run, and is -1 if the link no longer tells. lost counts the units whose replies this node lacks.
func (m *machine) SettledPops(from link.Step) (pops []receipt.Receipt, ran, lost int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return links.SettledPops(&m.core.Data, from)
}

// execPutBack replies 1 if it has put the elements back, and 0 if they must stay away or are back already. It has no
// DenyOOM flag and carries no user, because it only restores acknowledged data.
func execPutBack(tx *engine.Tx, c *command.Call, r command.Reply) {
	h, _, valid := receipt.CutHeader(c.Args[2])
	elements, scores, complete := receipt.Split(h.Source, c.Args[3])
	if !valid || !complete {
		r.Error(command.ErrSyntax)
		return
	}
	p := putBack{tx: tx, key: c.Args[1], Header: h}
	if !p.admit() {
		r.Int(0)
		return
	}
	machineOf(tx).feeds().SetCause(feed.CausePutBack)
	tx.Attempt = engine.AttemptNone // The pops that make room in a list get no receipts.
	returned := popledger.Return{Number: h.Number}
	if h.Source == receipt.SortedSet {
		p.addMembers(elements, scores)
	} else {
		returned.Count, returned.AtBack = uint64(len(elements)), h.Source == receipt.ListBack
		returned.Innermost = tx.State.Hash.Sum(elements[len(elements)-1])
		p.pushElements(elements)
	}
	if p.deadline != 0 && p.item().ExpireAt() == 0 {
		p.run("PEXPIREAT", strconv.AppendInt(nil, p.deadline, 10))
	}
	tx.State.Pops.NoteReturn(p.record, returned)
	r.Int(1)
}

// putBack is one call of execPutBack. It changes the key only through ordinary commands, so that replicas, feeds and
// moves of slots need not know it.
type putBack struct {
	receipt.Header
	tx       *engine.Tx
	key      []byte
	record   *popledger.Record
	deadline int64 // is the one that the key must have afterwards, or 0
}

func (p *putBack) item() *store.Item { return p.tx.Keyspace.Get(p.tx.HashOf(p.key), p.key) }

func (p *putBack) run(name string, args ...[]byte) {
	args = slices.Concat([][]byte{[]byte(name), p.key}, args)
	p.tx.Execute(&command.Call{Spec: engine.Table.Lookup(args), DB: p.tx.DB, Args: args}, command.Discard)
}

// admit reports whether the elements go back. If so, no SETTLE can deliver them any more.
func (p *putBack) admit() bool {
	tx := p.tx
	if !tx.State.Pops.Any() {
		return false
	}
	if p.record, p.deadline = tx.State.Pops.Owed(tx.PopKey(p.key), p.Number, tx.Now); p.record == nil {
		return false
	}
	if it := p.item(); it != nil {
		kind := store.KindList
		if p.Source == receipt.SortedSet {
			kind = store.KindZSet
		}
		if it.Kind() != kind || !tx.Present(it) {
			return false
		}
		p.deadline = it.ExpireAt()
	}
	return p.Link == 0 || links.TakeBack(&tx.State.Data, p.Header)
}

func (p *putBack) addMembers(members [][]byte, scores []float64) {
	args := [][]byte{[]byte("NX")} // A member that was added since keeps its score.
	for i, member := range members {
		args = append(args, strconv.AppendFloat(nil, scores[i], 'g', -1, 64), member)
	}
	p.run("ZADD", args...)
}

// pushElements inserts the elements, which are in the order of their removal, behind those of earlier pops that have
// gone back already.
func (p *putBack) pushElements(elements [][]byte) {
	pop, push := "LPOP", "LPUSH"
	if p.Source == receipt.ListBack {
		pop, push = "RPOP", "RPUSH"
	}
	earlier := p.earlierElements()
	if len(earlier) > 0 {
		p.run(pop, strconv.AppendInt(nil, int64(len(earlier)), 10))
	}
	all := slices.Concat(earlier, elements)
	slices.Reverse(all)
	p.run(push, all...)
}

// orderedReturnsMax limits the work of one put-back. Behind more returns than this, the elements go to the list's end.
const orderedReturnsMax = 1024

// earlierElements returns copies of the elements that were popped before this pop's, have gone back, and are still at
// the end of the list. They are in the order in which they would be popped.
//
// Other workers may have taken some of them since. So each earlier return is looked for where it would end: its
// innermost element must come within as many places as it had elements.
func (p *putBack) earlierElements() (elements [][]byte) {
	it := p.item()
	if it == nil {
		return nil
	}
	list, atBack := it.Value().Obj.(*store.List), p.Source == receipt.ListBack
	at := func(depth int) []byte {
		if atBack {
			depth = list.Size() - 1 - depth
		}
		return list.Elems.At(depth)
	}
	depth, found := 0, 0
	for i := 0; i < len(p.record.Returns) && p.record.Returns[i].Number < p.Number; i++ {
		e := &p.record.Returns[i]
		if e.AtBack != atBack || e.Count == 0 {
			continue
		}
		e.Count = min(e.Count, uint64(list.Size()-depth))
		for e.Count > 0 && p.tx.State.Hash.Sum(at(depth+int(e.Count)-1)) != e.Innermost {
			e.Count--
		}
		depth += int(e.Count)
		if found += int(min(e.Count, 1)); found > orderedReturnsMax {
			return nil
		}
	}
	for i := range depth {
		elements = append(elements, bytes.Clone(at(i)))
	}
	return elements
}

// encodePops returns the ledger in parts of about the size of a snapshot's field.
func encodePops(ledger *popledger.Ledger) (parts [][]byte) {
	ledger.Each(func(record []byte) {
		if len(parts) == 0 || len(parts[len(parts)-1]) >= snapfile.FieldBytesGoal {
			parts = append(parts, nil)
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], record...)
	})
	return parts
}

func writePops(w *rdb.Writer, parts [][]byte) {
	field := snapfile.NewField(w, fieldPops)
	for _, part := range parts {
		field.Buf = append(field.Buf, part...)
		field.Flush()
	}
}

// applyPutBackEntry applies an EntryPutBack, with which releases up to 1.2.0 put elements back. Its body is an index
// (u64) and units, and it takes effect only at the index after that one.
func (m *machine) applyPutBackEntry(index uint64, body []byte, h EntryHeader) error {
	const indexBytes = 8
	if len(body) < indexBytes {
		return ErrEntryCorrupt
	}
	if index != binary.LittleEndian.Uint64(body)+1 {
		return nil
	}
	m.feeds().SetCause(feed.CausePutBack)
	return m.applyUnits(body[indexBytes:], h, nil)
}
