package engine

import "github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"

// RestoreRecords says which keys the restores have written (ADR 77). Package fsm/internal/bulk/restoreonce implements
// it.
type RestoreRecords interface {
	Erased(restorerecord.Databases)
}

// NoteErased tells the records that databases lose all their keys. A rollback leaves the note, which errs on the safe
// side: the tool then refuses to rely on the record.
func (d *Data) NoteErased(databases restorerecord.Databases) {
	if d.RestoreRecords != nil {
		d.RestoreRecords.Erased(databases)
	}
}
