package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
)

// QueuePush is the push of a unique element.
type QueuePush struct {
	Client, Element int
	Outcome         Outcome
	Span
}

func (o QueuePush) String() string {
	return fmt.Sprintf("client %d pushed %d, %s %s", o.Client, o.Element, o.Outcome, o.Span)
}

// QueueTake is the result of one blocking pop.
type QueueTake struct {
	Client int
	// Element is the element received, or 0.
	Element int
	// InDoubt means that the reply was lost, so the pop may have consumed one element pushed during the span.
	InDoubt bool
	Span
}

func (o QueueTake) String() string {
	return fmt.Sprintf("client %d was given %d %s", o.Client, o.Element, o.Span)
}

// Queue checks that each acknowledged element was either popped or remains, and that none appears twice. left holds the
// elements that remain at the end, including those moved to another list.
func Queue(key string, pushes []QueuePush, takes []QueueTake, left []int) []string {
	var f findings
	pushed := make(map[int]*QueuePush, len(pushes))
	for i := range pushes {
		pushed[pushes[i].Element] = &pushes[i]
	}
	found := make(map[int]string, len(pushes))
	see := func(element int, where string) {
		push := pushed[element]
		switch {
		case push == nil:
			f.add("queue %s: %s: nobody has pushed it", key, where)
		case push.Outcome == Refused:
			f.add("queue %s: %s, although its push was refused: %s", key, where, push)
		case found[element] != "":
			f.add("queue %s: GIVEN TWICE: %s, and %s", key, found[element], where)
		}
		found[element] = where
	}
	var doubts []QueueTake
	for _, take := range takes {
		if take.Element != 0 {
			see(take.Element, take.String())
		} else if take.InDoubt {
			doubts = append(doubts, take)
		}
	}
	for _, element := range left {
		see(element, fmt.Sprintf("%d is left", element))
	}
	var missing []*QueuePush
	for i := range pushes {
		if pushes[i].Outcome == Acked && found[pushes[i].Element] == "" {
			missing = append(missing, &pushes[i])
		}
	}
	for _, push := range unexplained(missing, doubts) {
		f.add("queue %s: LOST: no worker has it, and it is not left: %s", key, push)
	}
	return f.list
}

// QueueLook is an operation that found elements in a queue.
type QueueLook struct {
	Client   int
	Elements []int
	// Deleted is set if the operation then removed the queue.
	Deleted bool
	Span
}

// QueueReturns checks that no element is found in a queue after a DEL. A read may see an element vanish and return.
func QueueReturns(key string, pushes []QueuePush, looks []QueueLook) []string {
	var f findings
	looks = slices.Clone(looks)
	slices.SortFunc(looks, func(a, b QueueLook) int { return cmp.Compare(a.Call, b.Call) })
	last := make(map[int]QueueLook) // the last look that found each element
	for _, l := range looks {
		for _, element := range l.Elements {
			last[element] = l
		}
	}
	for _, push := range pushes {
		found, ok := last[push.Element]
		if !ok || push.Outcome != Acked {
			continue
		}
		next := sort.Search(len(looks), func(i int) bool { return push.before(looks[i].Span) })
		for _, l := range looks[next:] {
			if l.Call >= found.Call {
				break
			}
			if l.Deleted && l.before(found.Span) {
				f.add("queue %s: CAME BACK: %s; it was deleted by client %d %s, and there for client %d %s",
					key, push, l.Client, l.Span, found.Client, found.Span)
				break
			}
		}
	}
	return f.list
}

// QueueMoves checks that the elements that were seen to be moved are in the destination at the end.
func QueueMoves(key string, moved, destination []int) []string {
	var f findings
	stayed := make(map[int]bool, len(destination))
	for _, element := range destination {
		stayed[element] = true
	}
	for _, element := range moved {
		if !stayed[element] {
			f.add("queue %s: MOVE UNDONE: %d was seen in the destination, and is no longer there", key, element)
			stayed[element] = true // Report it once.
		}
	}
	return f.list
}

// unexplained returns the missing elements that remain after a maximum matching with the pops in doubt, each of which
// can explain one.
func unexplained(missing []*QueuePush, doubts []QueueTake) (out []*QueuePush) {
	owner := make([]int, len(doubts)) // the 1-based index of the element that each pop explains
	var tried []bool
	var explain func(i int) bool
	explain = func(i int) bool {
		for d, take := range doubts {
			if tried[d] || missing[i].before(take.Span) || take.before(missing[i].Span) {
				continue
			}
			tried[d] = true
			if owner[d] == 0 || explain(owner[d]-1) {
				owner[d] = i + 1
				return true
			}
		}
		return false
	}
	slices.SortFunc(missing, func(a, b *QueuePush) int { return cmp.Compare(a.Call, b.Call) })
	for i := range missing {
		tried = make([]bool, len(doubts))
		if !explain(i) {
			out = append(out, missing[i])
		}
	}
	return out
}
