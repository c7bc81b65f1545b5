// Package datafiles is the vocabulary between a data directory, which can find damage in its files, and the node that
// repairs them.
package datafiles

// DamageKind says what a damaged file holds, and thereby how it is replaced.
type DamageKind string

// The kinds of damage.
const (
	DamagedSnapshot DamageKind = "snapshot"
	DamagedLog      DamageKind = "log"
	// DamagedOther is one of the small files without which a node does not start. Nothing replaces it.
	DamagedOther DamageKind = "other"
)

// Damage is a file that does not read back as it was written. It may also be missing, short or unreadable.
type Damage struct {
	Kind DamageKind
	Path string // of the file, or of the snapshot's folder
	// Entry is the log entry that could not be read, or 0 if only the file is known.
	Entry uint64
	Cause string
}

// Files finds damage in an open data directory, and takes damaged files out of it (docs/adr/0061). Its methods are safe
// for concurrent use.
type Files interface {
	// OnDamage sets the function that is told of damage, perhaps repeatedly and on any goroutine. That function must
	// neither block nor use the directory. Its result matters if the log was asked for a damaged entry: true makes the
	// entry count as compacted, and false fails the directory.
	OnDamage(found func(Damage) (dispensable bool))
	// ReadBack reads the newest snapshot and the log from the disk, and reports their damage to that function. It calls
	// pause with the size of each read, and stops when that returns false.
	ReadBack(pause func(bytes int) bool)
	// CheckOthers returns the damage of the kind DamagedOther. present is false if the directory itself is gone or has
	// failed, so that nothing in it can be repaired.
	CheckOthers() (damage []Damage, present bool)
	// LogEnd returns the entry up to which the log must be compacted to be rid of the damage, or 0 if it is rid of it.
	// If the damaged file is still being appended to, it ends with the next append.
	LogEnd(Damage) uint64
	// RemoveSnapshot removes a damaged snapshot.
	RemoveSnapshot(Damage)
	// Keep saves a damaged file for inspection in place of the last one of its kind, and returns the folder. It makes
	// a hard link if it can, and otherwise a copy of at most copyBytesMax.
	Keep(d Damage, copyBytesMax int64) (folder string, err error)
	// KeptBytes returns the size of what Keep has saved, and DropKept deletes that.
	KeptBytes() int64
	DropKept() error
}
