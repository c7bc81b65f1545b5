package rollback

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// Mark identifies an entry more closely than its position, because both sides of a fork may use the same term.
type Mark struct {
	Position
	Sum uint32 `json:"sum,omitempty"` // of the start of a command's data; 0 for other entries, or if unknown
}

// Conflicts reports whether two entries cannot be in one log. It relies on terms never falling within a log.
func (m Mark) Conflicts(k Mark) bool {
	if m.Index == 0 || k.Index == 0 { // The zero Mark stands for an entry that is not known.
		return false
	}
	laterTermTooEarly := k.Index <= m.Index && k.Term > m.Term
	earlierTermTooLate := k.Index >= m.Index && k.Term < m.Term
	bothSummed := k.Sum != 0 && m.Sum != 0
	otherCommand := k.Index == m.Index && bothSummed && k.Sum != m.Sum
	return laterTermTooEarly || earlierTermTooLate || otherCommand
}

// contradict reports whether an entry of one list cannot be in one log with an entry of the other.
func contradict(ours, theirs []Mark) bool {
	return slices.ContainsFunc(ours, func(m Mark) bool { return slices.ContainsFunc(theirs, m.Conflicts) })
}

const (
	// marksMax is how many of the newest entries a History remembers: three for each of 64 terms.
	marksMax = 3 * 64
	// keptTerms is how many older terms it remembers for each member, from the one in which that member was last seen.
	keptTerms = 4
)

// forgets reports whether an outline has dropped the term of a committed entry, and so proves nothing about that entry.
func forgets(outline []Mark, m Mark) bool {
	return m.Index > 0 && len(outline) >= marksMax && m.Term < outline[len(outline)-marksMax].Term &&
		!slices.ContainsFunc(outline, func(k Mark) bool { return k.Term == m.Term })
}

// History is an outline of a node's committed entries that outlasts log compaction. For each term it has the first and
// the last entry, and the first one with a sum, which tells two uses of one term apart. Two logs with the same outline
// are the same up to the end of the shorter one, since one leader wrote each term.
//
// It also lists the members whose committed entries contradict it. The zero value is empty.
type History struct {
	mu    sync.Mutex
	marks []Mark // by index
	// shared has, for each member, the last index up to which its committed entries were seen to be these.
	shared map[string]uint64
	forked []string // node IDs; at most peersMax
}

// Note records committed entries, except those after index.
func (h *History) Note(index uint64, marks ...Mark) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range marks {
		i, known := slices.BinarySearchFunc(h.marks, m, func(a, b Mark) int { return cmp.Compare(a.Index, b.Index) })
		if !known && m.Index > 0 && m.Index <= index {
			h.marks = slices.Insert(h.marks, i, m)
		}
	}
	h.trim()
}

// trim drops whole terms, because a term without its first command could be mistaken for another use of its number.
func (h *History) trim() {
	if len(h.marks) <= marksMax {
		return
	}
	kept := make(map[uint64]bool)
	for _, index := range h.shared {
		from := max(slices.IndexFunc(h.marks, func(m Mark) bool { return m.Index >= index }), 0)
		terms := make(map[uint64]bool)
		for i := from; i < len(h.marks) && len(terms) < keptTerms && h.marks[from].Index >= index; i++ {
			terms[h.marks[i].Term] = true
		}
		maps.Copy(kept, terms)
	}
	oldest := h.marks[len(h.marks)-marksMax].Term
	h.marks = slices.DeleteFunc(h.marks, func(m Mark) bool { return m.Term < oldest && !kept[m.Term] })
}

// NoteShared records how far some members' committed entries are known to be those of this history.
func (h *History) NoteShared(indexes map[string]uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.shared == nil {
		h.shared = make(map[string]uint64)
	}
	for id, index := range indexes {
		if index > h.shared[id] && (h.shared[id] > 0 || len(h.shared) < peersMax) {
			h.shared[id] = index
		}
	}
}

// Shared returns what NoteShared has recorded.
func (h *History) Shared() map[string]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.shared)
}

// KeepShared forgets what NoteShared has recorded of other nodes than these.
func (h *History) KeepShared(members []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.shared, func(id string, _ uint64) bool { return len(members) > 0 && !slices.Contains(members, id) })
}

// Marks returns the noted entries, oldest first.
func (h *History) Marks() []Mark {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.marks)
}

func (h *History) has(index uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.marks, func(m Mark) bool { return m.Index == index })
}

func (h *History) newest() (m Mark) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.marks); n > 0 {
		m = h.marks[n-1]
	}
	return m
}

// Extend outlines the log up to the committed entry last. snapshot returns the entry after which the log begins. at
// returns a committed entry, or the zero Mark if it is gone. They are only called if there is something new.
func (h *History) Extend(last Mark, snapshot func() Position, at func(index uint64) Mark) {
	for {
		from := h.newest()
		isNew := func(m Mark) bool {
			firstCommand := from.Sum == 0 && m.Sum != 0 // of a term that is noted without one so far
			return m.Term > from.Term || firstCommand
		}
		if last.Index <= from.Index || !isNew(last) {
			return
		}
		base := snapshot()
		if base.Index > from.Index && base.Term > from.Term { // The start of that term is unknown.
			h.Note(base.Index, Mark{Position: base})
			continue
		}
		// A binary search: low is not new, and next is. A term's first command is looked for entry by entry, because
		// configurations between the commands would mislead the search, and all nodes must note the same one.
		low, next := max(from.Index, base.Index), last
		for low+1 < next.Index {
			step := (next.Index - low) / 2
			if from.Sum == 0 {
				step = 1
			}
			switch m := at(low + step); {
			case m.Index == 0:
				return
			case isNew(m):
				next = m
			default:
				low = m.Index
			}
		}
		if next.Term > from.Term {
			h.Note(low, Mark{Position: Position{Term: from.Term, Index: low}})
		}
		h.Note(next.Index, next)
	}
}

// SetForked records whether a member's history contradicts this one, and reports whether that is news.
func (h *History) SetForked(id string, forked bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch i := slices.Index(h.forked, id); {
	case forked && i < 0 && len(h.forked) < peersMax:
		h.forked = append(h.forked, id)
	case !forked && i >= 0:
		h.forked = slices.Delete(h.forked, i, i+1)
	default:
		return false
	}
	return true
}

// Forked reports whether a member's history contradicted this one at their last exchange.
func (h *History) Forked(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.forked, id)
}
