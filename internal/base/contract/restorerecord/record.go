// Package restorerecord defines the record that a shard keeps of a restore. The record lets an interrupted restore go
// on without repeating a write (ADR 77). The state machine stores the records (fsm/internal/bulk/restoreonce), and the
// tool reads them (internal/app/tools/pitr/keys_record.go). This package has the types and limits that both need, and
// no state.
//
// "redoubt restore --only-missing --as" brings back the old values of chosen keys. A key that is missing gets its old
// value. A key that exists is left alone, and its old value is put beside it under another name, as a copy. The package
// uses these words:
//
//   - A run is one execution of that command. If a run is interrupted, the operator starts another run of the same
//     restore.
//   - A step is one write that the restore may make. Each chosen key has two steps: to bring the key back, and to make
//     its copy. The steps have the same numbers in every run. To take a step is to attempt its write.
//   - A mark says what has become of a step. The mark is set by the log entry that takes the step, so a key is never
//     written without its mark.
//   - A record has the marks of one restore on one shard, and a Header. A run opens the record before it takes steps,
//     and from then on the shard refuses the steps of earlier runs.
//
// For example, the keys a and b are restored with --as 'old:*'. Key a is missing, and b exists. The first run is
// interrupted before it makes copies, and leaves these marks:
//
//	step  write           mark
//	0     bring a back    Written
//	1     create old:a    none
//	2     bring b back    Existed
//	3     create old:b    none
//
// The second run finds that both keys exist, and without the record would make a copy of each. The mark of step 0 shows
// that a exists only because the first run has brought it back. So the second run creates only old:b.
package restorerecord

const (
	// RecordsMax is the most records that a shard keeps, and StepsMax the most steps that those records may have
	// together. Beyond either limit, the shard forgets the records that were opened longest ago.
	RecordsMax = 32
	StepsMax   = 1 << 26
	// IDBytesMax limits the length of Header.ID and of Header.Run. NoteBytesMax limits the length of Header.Note.
	IDBytesMax   = 64
	NoteBytesMax = 64 << 10
)

// A shard refuses a step with one of these errors if the step's run may not use the record. A step that gets either
// error has changed neither a key nor a mark. ErrSuperseded is also the reply if the shard no longer has the record.
const (
	ErrSuperseded = "ERR another run has taken over the record of this restore"
	// ErrSlotsMoved is the reply if the shard has gained slots since the run opened the record. When a slot moves, its
	// keys go to the new shard, but their marks stay on the old shard. So the new shard cannot tell which of those
	// steps are written already, and might repeat a write. To go on, the run must open the record again, and read the
	// marks of all shards.
	ErrSlotsMoved = "ERR this shard has gained slots since the record of this restore was opened"
)

// Header is a record without its marks.
type Header struct {
	// ID names the restore, and is the same in all its runs.
	ID string `json:"id"`
	// Run names the run that has opened the record last. Only that run may take steps.
	Run string `json:"run"`
	// OpenedAt is when that run opened the record, in Unix milliseconds. It is the time that the log entry carries, and
	// so is the same on all nodes of the shard.
	OpenedAt int64 `json:"opened_ms"`
	// Epoch is the shard's epoch at the time of that opening. The epoch is a number that rises when the shard gains
	// slots. If the shard's epoch differs from Epoch, the shard refuses steps with ErrSlotsMoved.
	Epoch uint64 `json:"epoch"`
	// Steps is the number of steps of the whole restore, whether or not they have been taken.
	Steps int `json:"steps"`
	// Erased has the databases that were flushed, swapped or replaced by a backup since the record was created. In
	// those databases a key may be gone although its step is marked as Written.
	Erased Databases `json:"erased"`
	// Note is text that the tool keeps for its later runs. The shard does not interpret it.
	Note string `json:"note"`
}

// List is the reply of RESTORE-RECORD LIST, in JSON.
type List struct {
	Records []Header `json:"records"`
	// ForgottenAt says up to which time Records may be incomplete. To stay within RecordsMax and StepsMax, a shard
	// forgets the records that were opened longest ago. ForgottenAt is the OpenedAt of the record that was forgotten
	// most recently, or 0 if the shard has forgotten none. A restore whose record was last opened at or before that
	// time may be missing from Records.
	ForgottenAt int64 `json:"forgotten_ms"`
}

// Databases is a set of database numbers, with one bit for each number modulo 64. So a set that has database 1 also
// seems to have database 65.
type Databases uint64

// AllDatabases has every database.
const AllDatabases = ^Databases(0)

// Database returns the set that has only the database db.
func Database(db int) Databases { return 1 << (db % 64) }

// Mark says what the attempts at a step have found or done. It is a set of the two bits Written and Existed.
//
// The mark is 0 for a step that nobody has tried. It also stays 0 if an attempt finds the key missing but does not
// create it, for example because the old value has expired by then.
//
// A mark can have both bits. For example, one attempt finds the key, a client then deletes the key, and a later attempt
// creates it. Such a step counts as written.
type Mark byte

const (
	// Written means that the step has created its key. A shard that has this mark never repeats the step's write.
	Written Mark = 1 << iota
	// Existed means that an attempt found the key already there, and wrote nothing.
	Existed
)

// StepsPerByte is the number of marks in one byte of Marks.
const StepsPerByte = 4

// Marks has the marks of all steps of a record, in two bits each. Step 0 is in the lowest two bits of the first byte.
type Marks []byte

// NewMarks returns the marks for the given number of steps, none of which has been tried.
func NewMarks(steps int) Marks { return make(Marks, (steps+StepsPerByte-1)/StepsPerByte) }

// At returns the mark of a step.
func (m Marks) At(step int) Mark {
	return Mark(m[step/StepsPerByte]>>shift(step)) & (Written | Existed)
}

// Add sets bits in the mark of a step.
func (m Marks) Add(step int, mark Mark) { m[step/StepsPerByte] |= byte(mark) << shift(step) }

// Merge adds to m the marks that another shard has for the same restore. A step is marked only on the shard that took
// it, so a run needs the marks of all shards together.
func (m Marks) Merge(other Marks) {
	for i := range min(len(m), len(other)) {
		m[i] |= other[i]
	}
}

func shift(step int) int { return step % StepsPerByte * 2 }
