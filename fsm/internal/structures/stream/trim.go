package stream

// Trim selects the oldest entries for removal: all but MaxLen of them or, with ByID, those below MinID.
type Trim struct {
	MaxLen int64
	MinID  ID
	ByID   bool
	// Approx removes only whole nodes.
	Approx bool
	// Limit caps the entries removed, unless it is 0. It is checked per node and requires Approx.
	Limit int64
}

// Trim removes entries and returns how many.
func (l *Log) Trim(t Trim) (removed int) {
	for {
		n := l.head()
		if n == nil || t.satisfied(l.n) || t.Limit > 0 && int64(removed+n.Count) > t.Limit {
			return removed
		}
		if t.coversNode(n, l.n) {
			l.n -= n.Count
			removed += n.Count
			l.remove(n.Base)
			continue
		}
		if !t.Approx {
			removed += l.trimNode(*n, t)
		}
		return removed
	}
}

// TrimIf trims only entries with an ID <= upTo for which removable returns true. As in Redis, it ignores Approx and
// stops after the first node that t does not cover entirely. It returns the number of entries removed, and the IDs of
// those that came after a kept entry.
func (l *Log) TrimIf(t Trim, upTo ID, removable func(ID) bool) (removed int, holes []ID) {
	return l.TrimWhile(t, upTo, func(id ID) (remove, more bool) { return removable(id), true })
}

// TrimWhile is like TrimIf, but decide can also end the trim before an entry.
func (l *Log) TrimWhile(t Trim, upTo ID, decide func(ID) (remove, more bool)) (removed int, holes []ID) {
	kept := false
	l.ascend(ID{}, func(n *Node) bool {
		if t.Limit > 0 && int64(removed+n.Count) > t.Limit {
			return false
		}
		whole := t.coversNode(n, l.n-removed)
		for e := range n.Entries() {
			if t.satisfied(l.n-removed) || t.ByID && e.ID.Compare(t.MinID) >= 0 || e.ID.Compare(upTo) > 0 {
				return false
			}
			switch remove, more := decide(e.ID); {
			case !more:
				return false
			case remove:
				removed++
				if kept {
					holes = append(holes, e.ID)
				}
			default:
				kept = true
			}
		}
		return whole
	})
	length := l.n - removed
	for _, id := range holes {
		l.Delete(id)
	}
	l.Trim(Trim{MaxLen: int64(length)})
	return removed, holes
}

// satisfied reports whether a log of this length already satisfies MaxLen.
func (t *Trim) satisfied(length int) bool { return !t.ByID && int64(length) <= t.MaxLen }

// coversNode reports whether t covers all of the first node n. With ByID, that includes its deleted entries.
func (t *Trim) coversNode(n *Node, length int) bool {
	if t.ByID {
		return n.Last.Compare(t.MinID) < 0
	}
	return int64(length-n.Count) >= t.MaxLen
}

// trimNode removes leading entries from the first node. If its last entries were deleted earlier, the node can end up
// empty. It then stays until it is trimmed as a whole, as in Redis.
func (l *Log) trimNode(n Node, t Trim) (removed int) {
	cut := 0
	n.all(func(e Entry, from, _ int) bool {
		cut = from
		if t.satisfied(l.n-removed) || t.ByID && e.ID.Compare(t.MinID) >= 0 {
			return false
		}
		removed++
		cut = len(n.Packed) // The next entry, if any, overwrites this.
		return true
	})
	if removed > 0 {
		n.Packed = n.Packed[cut:]
		n.Count -= removed
		l.n -= removed
		l.set(n)
	}
	return removed
}
