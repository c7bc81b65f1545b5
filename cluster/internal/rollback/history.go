package rollback

import (
	"slices"
	"sync"
)

// Mark identifies an entry more closely than its position, because both sides of a fork may use the same term.
type Mark struct {
	Position
	Sum uint32 `json:"sum,omitempty"` // of the start of the entry's data; 0 if unknown
}

// termsMax is how many terms a History remembers.
const termsMax = 64

// History is a sample of a node's committed entries that outlasts log compaction: the first one that it has noted in
// each term. It also lists the members whose committed entries contradict them. The zero value is empty.
type History struct {
	mu     sync.Mutex
	terms  []Position // oldest first
	forked []string   // node IDs; at most peersMax
}

// Note records a committed entry.
func (h *History) Note(p Position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.terms); p.Index > 0 && (n == 0 || p.Term > h.terms[n-1].Term) {
		h.terms = append(h.terms[max(0, n+1-termsMax):], p)
	}
}

// Terms returns the noted entries, to be saved and given to Note after a restart.
func (h *History) Terms() []Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.terms)
}

// Contradicts reports whether the entry m cannot be part of this history. known holds committed entries beyond the
// noted ones. It relies on terms never falling within a log.
func (h *History) Contradicts(m Mark, known ...Mark) bool {
	for _, p := range h.Terms() {
		known = append(known, Mark{Position: p})
	}
	return m.Index > 0 && slices.ContainsFunc(known, func(k Mark) bool {
		return k.Index > 0 && (k.Index <= m.Index && k.Term > m.Term || k.Index >= m.Index && k.Term < m.Term ||
			k.Index == m.Index && k.Sum != 0 && m.Sum != 0 && k.Sum != m.Sum)
	})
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
