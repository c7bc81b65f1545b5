package restoreonce

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// Field is the snapshot's field for the records. It is a sequence of items that begin with a tag. Numbers are uvarints.
const Field = "redoubt-restore-records"

const (
	tagTable  = iota // forgotten at
	tagRecord        // id  run  note  opened at  epoch  erased  steps
	tagPage          // number  marks, of the preceding record
)

// Save returns a copy of the table for a snapshot, or nil if no record was ever opened.
func Save(d *engine.Data) *Table {
	t, ok := d.RestoreRecords.(*Table)
	if !ok {
		return nil
	}
	saved := &Table{forgottenAt: t.forgottenAt}
	for _, r := range t.records {
		saved.records = append(saved.records, &record{r.Header, slices.Clone(r.pages)})
	}
	return saved
}

// Write writes the result of Save.
func (t *Table) Write(w *rdb.Writer) {
	if t == nil {
		return
	}
	f := snapfile.NewField(w, Field)
	f.Buf = binary.AppendUvarint(append(f.Buf, tagTable), uint64(t.forgottenAt))
	for _, r := range t.records {
		f.Buf = append(f.Buf, tagRecord)
		for _, text := range []string{r.ID, r.Run, r.Note} {
			f.Buf = store.AppendString(f.Buf, text)
		}
		for _, n := range []uint64{uint64(r.OpenedAt), r.Epoch, uint64(r.Erased), uint64(r.Steps)} {
			f.Buf = binary.AppendUvarint(f.Buf, n)
		}
		f.FlushIfFull()
		for i, p := range r.pages {
			if p != nil {
				f.Buf = binary.AppendUvarint(append(f.Buf, tagPage), uint64(i))
				f.Buf = store.AppendString(f.Buf, store.UnsafeString(p[:]))
				f.FlushIfFull()
			}
		}
	}
	f.Flush()
}

// Load reads one Field.
func Load(data *engine.Data, field []byte) error {
	t := tableOf(data)
	data.RestoreRecords = t
	for d := (store.Decoder{Rest: field}); len(d.Rest) > 0; {
		if !t.loadItem(&d) || d.Bad {
			return snapfile.Corrupt("the record of a restore is malformed")
		}
	}
	return nil
}

func (t *Table) loadItem(d *store.Decoder) (ok bool) {
	switch d.Byte() {
	case tagTable:
		t.forgottenAt = int64(d.Uvarint())
		return true
	case tagRecord:
		return t.loadRecord(d)
	case tagPage:
		return len(t.records) > 0 && t.records[len(t.records)-1].loadPage(d)
	}
	return false
}

func (t *Table) loadRecord(d *store.Decoder) (ok bool) {
	h := restorerecord.Header{
		ID: string(d.Bytes()), Run: string(d.Bytes()), Note: string(d.Bytes()),
		OpenedAt: int64(d.Uvarint()), Epoch: d.Uvarint(), Erased: restorerecord.Databases(d.Uvarint()),
		Steps: int(min(d.Uvarint(), restorerecord.StepsMax+1)),
	}
	t.records = append(t.records, newRecord(h))
	return !t.exceedsLimits()
}

func (r *record) loadPage(d *store.Decoder) (ok bool) {
	number, marks := d.Uvarint(), d.Bytes()
	if number >= uint64(len(r.pages)) || len(marks) != pageBytes {
		return false
	}
	r.pages[number] = new(page(marks))
	return true
}
