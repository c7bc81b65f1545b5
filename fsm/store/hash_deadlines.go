package store

import "iter"

// LogRules gives hash operations the log time and the encoding limit. engine.Tx implements it.
type LogRules interface {
	// IsExpired reports whether a deadline has passed in log time; 0 is no deadline.
	IsExpired(at int64) bool
	// HashSmallFieldsMax is how many fields a small hash may have.
	HashSmallFieldsMax() int
}

// FieldDeadlineMax is the latest field deadline that Redis 7.4 allows, in Unix milliseconds.
const FieldDeadlineMax = 1<<46 - 1

// Deadline returns a field's deadline, or 0 if it has none.
func (h *Hash) Deadline(field string) int64 {
	if h.Deadlines == nil {
		return 0
	}
	return h.Deadlines.get(field)
}

// SetDeadline sets the deadline of an existing field.
func (h *Hash) SetDeadline(field string, at int64) {
	h.EnableDeadlines()
	h.Deadlines.fit(h.Size())
	h.Deadlines.set(field, at)
}

// EnableDeadlines prepares the hash for field deadlines.
func (h *Hash) EnableDeadlines() {
	if h.Deadlines == nil {
		h.Deadlines = &fieldDeadlines{}
	}
}

// ClearDeadline removes a field's deadline and returns it, or 0 if there was none.
func (h *Hash) ClearDeadline(field string) int64 {
	if h.Deadlines == nil {
		return 0
	}
	return h.Deadlines.clear(field)
}

// FirstDeadline returns the earliest field deadline, or 0 if there is none.
func (h *Hash) FirstDeadline() int64 {
	if h.Deadlines == nil {
		return 0
	}
	return h.Deadlines.first().at
}

// lastDeadline returns when the last field expires, or 0 if some field never does.
func (h *Hash) lastDeadline() int64 {
	if h.Deadlines == nil || h.Deadlines.Len() < h.Size() {
		return 0
	}
	return h.Deadlines.last()
}

// Expired counts the fields that have expired in log time but have not been removed yet.
func (h *Hash) Expired(l LogRules) (n int) {
	if h.Deadlines == nil {
		return 0
	}
	for d := range h.Deadlines.ascend {
		if !l.IsExpired(d.at) {
			break
		}
		n++
	}
	return n
}

// removeExpired removes the field if it has expired, so that setting it again counts as adding it.
func (h *Hash) removeExpired(l LogRules, field string) {
	if at := h.Deadline(field); at != 0 && l.IsExpired(at) {
		h.Deadlines.clear(field)
		h.drop(field)
	}
}

// due counts the fields whose deadline is at or before clock, up to limit.
func (h *Hash) due(clock int64, limit int) int {
	n := 0
	if h.Deadlines != nil {
		for d := range h.Deadlines.ascend {
			if d.at > clock || n == limit {
				break
			}
			n++
		}
	}
	return n
}

// ExpiredFields yields the fields whose deadline is at or before now. The hash must have had deadlines.
func (h *Hash) ExpiredFields(now int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		h.Deadlines.ascend(func(d fieldDeadline) bool { return d.at <= now && yield(d.field) })
	}
}

// Expire removes fields whose deadline is at or before now, limit at most, and returns their names.
func (h *Hash) Expire(now int64, limit int) (removed []string) {
	for len(removed) < limit && h.Deadlines.Len() > 0 {
		d := h.Deadlines.first()
		if d.at > now {
			break
		}
		h.Deadlines.clear(d.field)
		h.drop(d.field)
		removed = append(removed, d.field)
	}
	return removed
}

// FieldsDue counts the fields of an item whose deadline is at or before clock.
func (it *Item) FieldsDue(clock int64) int {
	if h := UnpackedHash(it); h != nil {
		return h.due(clock, h.Size())
	}
	return 0
}

// SetValue changes an item's value in place and reports whether that was possible.
func (ks *Keyspace) SetValue(hash uint64, it *Item, v Value) bool {
	was, held, modules := it.IndexedFieldDeadline(), it.counted(), it.moduleKeys()
	formerLabels, series := it.labels(), it.seriesKeys()
	if !it.SetValue(v) {
		return false
	}
	if it.Big() != nil { // The length of the old string would be a cache miss, so only the new one counts.
		itemsOf(ks).noteTurnover(it)
	}
	if now := it.moduleKeys(); modules+now > 0 {
		ks.ModuleKeys += now - modules
		ks.SeriesKeys += it.seriesKeys() - series
		ks.labels.Update(it.Key(), formerLabels, it.labels())
	}
	ks.recount(hash, it, held)
	ks.indexFields(hash, it, was)
	return true
}

// DueFields counts the fields of visible keys whose deadline is at or before clock, up to limit.
func (ks *Keyspace) DueFields(clock int64, limit int) (n int) {
	for d := range ks.Fields.Due(clock) {
		if n >= limit {
			break
		}
		n += UnpackedHash(ks.Get(d.Hash, UnsafeBytes(d.Key))).due(clock, limit-n)
	}
	return n
}
