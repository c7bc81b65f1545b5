// Package restorerecord has what the state machine and the tools both know of the record of a restore, which lets an
// interrupted restore go on without repeating a write (ADR 77).
package restorerecord

import "github.com/redoubtdb/redoubt/internal/base/release"

const (
	// Level is the cluster level from which there are records.
	Level = release.Level070
	// RecordsMax is the number of records that a shard keeps, and StepsMax that of their steps together.
	RecordsMax = 32
	StepsMax   = 1 << 26
	// IDBytesMax limits the names of a record and of a run, and NoteBytesMax what the tool keeps in a record.
	IDBytesMax   = 64
	NoteBytesMax = 64 << 10
)

// These errors refuse a step, which has then changed nothing.
const (
	ErrSuperseded = "ERR another run has taken over the record of this restore"
	ErrSlotsMoved = "ERR this shard has gained slots since the record of this restore was opened"
)

// Header is a record without its marks.
type Header struct {
	ID string `json:"id"`
	// Run has opened the record last, at the log time OpenedAt and the shard's Epoch. No other may take steps.
	Run      string `json:"run"`
	OpenedAt int64  `json:"opened_ms"`
	Epoch    uint64 `json:"epoch"`
	Steps    int    `json:"steps"`
	// Erased has the databases that were flushed, swapped or replaced since the record began.
	Erased Databases `json:"erased"`
	Note   string    `json:"note"`
}

// List is the reply of RESTORE-RECORD LIST, in JSON.
type List struct {
	Records []Header `json:"records"`
	// ForgottenAt is the latest OpenedAt of a record that had to make room, or 0.
	ForgottenAt int64 `json:"forgotten_ms"`
}

// Databases is a set of databases. It does not tell those apart whose numbers differ by a multiple of 64.
type Databases uint64

// AllDatabases has every database.
const AllDatabases = ^Databases(0)

// Database returns the set of one database.
func Database(db int) Databases { return 1 << (db % 64) }

// Mark says what the attempts at a step have met. A step that has both bits was written.
type Mark byte

const (
	// Written means that the step has created its key, and will never do so again.
	Written Mark = 1 << iota
	// Existed means that the key was there.
	Existed
)

// StepsPerByte is the density of Marks.
const StepsPerByte = 4

// Marks has two bits for each step, the lowest first.
type Marks []byte

// NewMarks returns those of steps that nobody has tried.
func NewMarks(steps int) Marks { return make(Marks, (steps+StepsPerByte-1)/StepsPerByte) }

// At returns the mark of a step.
func (m Marks) At(step int) Mark {
	return Mark(m[step/StepsPerByte]>>shift(step)) & (Written | Existed)
}

// Add sets bits in the mark of a step.
func (m Marks) Add(step int, mark Mark) { m[step/StepsPerByte] |= byte(mark) << shift(step) }

// Merge adds the marks of another shard.
func (m Marks) Merge(other Marks) {
	for i := range min(len(m), len(other)) {
		m[i] |= other[i]
	}
}

func shift(step int) int { return step % StepsPerByte * 2 }
