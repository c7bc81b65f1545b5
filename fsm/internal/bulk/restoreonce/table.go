// Package restoreonce keeps the records of restores, and has the commands that create a key and mark that in a record
// in one step (ADR 77). The records are replicated state outside the keys. Callers hold the machine's lock.
package restoreonce

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

const (
	pageBytes = 256
	pageSteps = pageBytes * restorerecord.StepsPerByte
)

// page is immutable, so snapshots share it. A nil page has no marks.
type page [pageBytes]byte

type record struct {
	restorerecord.Header
	pages []*page
}

func newRecord(h restorerecord.Header) *record {
	return &record{Header: h, pages: make([]*page, (h.Steps+pageSteps-1)/pageSteps)}
}

func (r *record) isWritten(step int) bool {
	p := r.pages[step/pageSteps]
	return p != nil && restorerecord.Marks(p[:]).At(step%pageSteps)&restorerecord.Written != 0
}

func (r *record) mark(step int, mark restorerecord.Mark) {
	var changed page
	if p := r.pages[step/pageSteps]; p != nil {
		changed = *p
	}
	restorerecord.Marks(changed[:]).Add(step%pageSteps, mark)
	r.pages[step/pageSteps] = &changed
}

func (r *record) marks() restorerecord.Marks {
	all := restorerecord.NewMarks(r.Steps)
	for i, p := range r.pages {
		if p != nil {
			copy(all[i*pageBytes:], p[:])
		}
	}
	return all
}

// Table has the records of a shard.
type Table struct {
	records     []*record // in the order in which they were last opened
	forgottenAt int64
}

// tableOf returns the shard's table. If there is none, it returns an empty one that is not part of the state.
func tableOf(d *engine.Data) *Table {
	if t, ok := d.RestoreRecords.(*Table); ok {
		return t
	}
	return new(Table)
}

// Backdate follows a correction of log time to now. It moves only the times that would lie in the future, since the
// others were noted before log time went wrong.
func Backdate(d *engine.Data, millis, now int64) {
	t := tableOf(d)
	if t.forgottenAt > now {
		t.forgottenAt = max(t.forgottenAt+millis, 0)
	}
	for _, r := range t.records {
		if r.OpenedAt > now {
			r.OpenedAt = max(r.OpenedAt+millis, 0)
		}
	}
}

// Erased implements engine.RestoreRecords.
func (t *Table) Erased(databases restorerecord.Databases) {
	for _, r := range t.records {
		r.Erased |= databases
	}
}

func (t *Table) find(id []byte) *record {
	for _, r := range t.records {
		if r.ID == string(id) {
			return r
		}
	}
	return nil
}

func (t *Table) openedBy(run []byte) *record {
	for _, r := range slices.Backward(t.records) {
		if r.Run == string(run) {
			return r
		}
	}
	return nil
}

func (t *Table) drop(id string) {
	t.records = slices.DeleteFunc(t.records, func(r *record) bool { return r.ID == id })
}

// put makes a record the newest, and forgets the oldest ones that exceed the limits.
func (t *Table) put(r *record) {
	t.drop(r.ID)
	t.records = append(t.records, r)
	for t.exceedsLimits() {
		t.forgottenAt = t.records[0].OpenedAt
		t.records = slices.Delete(t.records, 0, 1)
	}
}

func (t *Table) exceedsLimits() bool {
	steps := 0
	for _, r := range t.records {
		steps += r.Steps
	}
	return len(t.records) > restorerecord.RecordsMax || steps > restorerecord.StepsMax
}
