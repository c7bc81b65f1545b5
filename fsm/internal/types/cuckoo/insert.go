package cuckoo

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// outcome is what became of an item. The first three are the numbers in the reply of CF.INSERTNX.
type outcome int8

const (
	noRoom  outcome = -1
	present outcome = 0
	added   outcome = 1
	// refused means that the budget or the limit of work has ended the call, and that the error has been written.
	refused outcome = 2
)

// inserter adds the items of one call to a writable filter. Whether the filter must grow shows only when an item finds
// no room, but a call that is refused must change nothing. So the inserter records its edits, and can undo them.
type inserter struct {
	*filter
	tx *engine.Tx
	r  command.Reply

	edits []edit
	// editsPaid is how many edits the budget has been asked for, and copiedBytes how much of the filter.
	editsPaid, copiedBytes int
	steps                  int64
}

// edit is what a slot had before it was changed.
type edit struct {
	slot
	old byte
}

const (
	// editBytes is the size of an edit, with the spare capacity and the garbage of its slice.
	editBytes = 32
	// moveSteps is the work of moving one fingerprint, and perhaps of moving it back.
	moveSteps = 4 * sketch.CellSteps
)

// addAll adds items, or with unique set those that seem to be absent. If the call is refused, it leaves the filter as
// it was and returns false.
func (in *inserter) addAll(items [][]byte, unique bool) (outcomes []outcome, ok bool) {
	layers, count := len(in.layers), in.items
	outcomes = make([]outcome, len(items))
	for i, item := range items {
		outcomes[i] = in.add(tagOf(item), unique)
		if outcomes[i] != refused {
			continue
		}
		in.undo(0)
		for len(in.layers) > layers {
			in.pop()
		}
		in.items = count
		return nil, false
	}
	return outcomes, true
}

func (in *inserter) add(t tag, unique bool) outcome {
	if !in.prepare(1, 2*int64(len(in.layers))*in.layerSteps()) {
		return refused
	}
	if unique && in.has(t) {
		return present
	}
	if free, found := in.find(t, empty); found {
		in.put(free, t.fingerprint)
	} else if o := in.addToFull(t); o != added {
		return o
	}
	in.items++
	return added
}

// addToFull adds an item whose buckets are full in all layers.
func (in *inserter) addToFull(t tag) outcome {
	if !in.prepare(int(in.moves), 0) {
		return refused
	}
	if in.displace(t) {
		return added
	}
	l, ok := in.nextLayer()
	if !ok {
		return noRoom
	}
	if !in.tx.ReserveLazily(l.memory(), in.r) {
		return refused
	}
	in.push(l)
	free, _ := in.findInLayer(len(in.layers)-1, t, empty)
	in.put(free, t.fingerprint)
	return added
}

// displace puts a fingerprint into the last layer in place of another, which goes to its other bucket, and so on until
// one finds a free slot. If none does within the filter's number of moves, it changes nothing and returns false.
func (in *inserter) displace(t tag) bool {
	last, before := len(in.layers)-1, len(in.edits)
	l := &in.layers[last]
	for move := range in.moves {
		in.spend(moveSteps + int64(in.bucketSize)/sketch.StepBytes)
		victim := slot{int32(last), int32(in.bucketAt(l, t) + int(move%in.bucketSize))}
		t = tag{t.hash % l.buckets, in.put(victim, t.fingerprint)}.other()
		if at, found := in.findInBucket(l, t, empty); found {
			in.put(slot{int32(last), int32(at)}, t.fingerprint)
			return true
		}
	}
	in.undo(before)
	return false
}

// prepare charges for some steps, and asks for the memory of up to n more edits and of the pages that they copy.
func (in *inserter) prepare(n int, steps int64) bool {
	in.spend(steps)
	if in.steps > sketch.StepsMax {
		return sketch.Refuse(in.r, sketch.ErrWork)
	}
	if unpaid := len(in.edits) + n - in.editsPaid; unpaid > 0 {
		in.editsPaid += unpaid
		if !in.tx.Borrow(unpaid*editBytes, in.r) {
			return false
		}
	}
	copied := min(n*paged.PageBytes, in.bytes-in.copiedBytes)
	in.copiedBytes += copied
	return in.tx.Overwrite(copied, in.r)
}

func (in *inserter) spend(steps int64) {
	in.steps += steps
	in.tx.Spend(int(steps))
}

// put is like swap, and records the edit.
func (in *inserter) put(s slot, fingerprint byte) (old byte) {
	old = in.swap(s, fingerprint)
	in.edits = append(in.edits, edit{s, old})
	return old
}

// undo takes back all edits but the first n.
func (in *inserter) undo(n int) {
	for _, e := range slices.Backward(in.edits[n:]) {
		in.swap(e.slot, e.old)
	}
	in.edits = in.edits[:n]
}
