// Package staging holds the writes that are too large for one entry. Their encoded units pass through the log in parts,
// and a last entry applies them. All steps are calls that exist only in the log, so they are batched, forwarded and
// answered like any write, and only the last one can have an unknown outcome (ADR 49).
//
//	stage ID TOTAL OFFSET BYTES   adds a part
//	stage-freeing ...             does the same for a write that may free memory, and so works when that is full
//	staged ID                     stands for the next unit of a complete write; one entry has them all
//	unstage ID                    drops a write that will not be applied
//
// The machine's lock guards everything here.
package staging

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The calls, their limits and errors, and the field of a snapshot.
const (
	CallStage        = "stage"
	CallStageFreeing = "stage-freeing"
	CallStaged       = "staged"
	CallUnstage      = "unstage"

	// WriteBytesMax limits the encoded units of a staged write. It is Redis's default client-query-buffer-limit.
	WriteBytesMax = 1 << 30
	// bytesMax and writesMax limit all staged writes together.
	bytesMax  = 2 * WriteBytesMax
	writesMax = 1024
	// idleMillis is how long, in log time, a write is kept without a new part. Its node has died by then.
	idleMillis = 60_000
	// copies is how often a write is in the memory of its client's node: read, encoded, staged and stored.
	copies = 4
	// reserveShare keeps the copies of the reserve within half of what the data may take.
	reserveShare = 2 * copies
	// reserveBytesMax is what a leader takes in one entry without asking the budget.
	reserveBytesMax = 32 << 20

	Field = "redoubt-staging"

	errFull = "TRYAGAIN too many large writes are under way; nothing was done"
	ErrLost = "TRYAGAIN the parts of this large write were dropped before it was complete; nothing was done"
)

// write only grows at the end of body, so a copy of the struct is a snapshot of it.
type write struct {
	id      string
	touched int64  // the log time of the last part
	body    []byte // its capacity is the length of the complete write
}

// Writes lists the staged writes, oldest first.
type Writes []write

func (s Writes) find(id []byte) int {
	return slices.IndexFunc(s, func(w write) bool { return w.id == string(id) })
}

// Bytes returns the memory that the writes hold.
func (s Writes) Bytes() (n int64) {
	for _, w := range s {
		n += int64(cap(w.body))
	}
	return n
}

func (s Writes) hasRoom(total int) bool {
	return len(s) < writesMax && s.Bytes()+int64(total) <= bytesMax
}

// add appends a part to write i, and reports whether it continues that write.
func (s Writes) add(i, total, offset int, part []byte, now int64) bool {
	if i < 0 || cap(s[i].body) != total || len(s[i].body) != offset || len(part) > total-offset {
		return false
	}
	s[i].body, s[i].touched = append(s[i].body, part...), now
	return true
}

// Drop removes a write if it exists.
func (s *Writes) Drop(id []byte) {
	if i := s.find(id); i >= 0 {
		*s = slices.Delete(*s, i, i+1)
	}
}

// DropIdle removes the writes whose nodes have died.
func (s *Writes) DropIdle(now int64) {
	*s = slices.DeleteFunc(*s, func(w write) bool { return now-w.touched > idleMillis })
}

// ShiftTimes follows a correction of log time.
func (s Writes) ShiftTimes(millis int64) {
	for i := range s {
		s[i].touched = max(s[i].touched+millis, 0)
	}
}

// Reserve returns how many bytes of writes that may free memory are staged although the budget has no room. dataBound
// is the budget's bound for the data.
func Reserve(dataBound int64) int64 { return min(dataBound/reserveShare, reserveBytesMax) }

// Stage executes a call of stage, and reports whether it has begun a write, which takes memory from the budget. If that
// has no room, all staged writes together must fit into reserve.
func (s *Writes) Stage(tx *engine.Tx, c *command.Call, reserve int64, r command.Reply) (begun bool) {
	id := c.Args[1]
	total, err1 := strconv.Atoi(string(c.Args[2]))
	offset, err2 := strconv.Atoi(string(c.Args[3]))
	if err1 != nil || err2 != nil || total <= 0 || total > WriteBytesMax {
		r.Error(command.ErrSyntax)
		return begun
	}
	if offset == 0 && s.find(id) < 0 {
		switch {
		case !s.hasRoom(total):
			r.Error(errFull)
			return begun
		case int64(total)*copies <= tx.Room():
		case int64(total) > reserve:
			tx.Refuse(r)
			return begun
		case s.Bytes()+int64(total) > reserve:
			r.Error(errFull)
			return begun
		}
		*s = append(*s, write{id: string(id), body: make([]byte, 0, total)})
		begun = true
	}
	if !s.add(s.find(id), total, offset, c.Args[4], tx.State.Now) {
		r.Error(ErrLost)
		return begun
	}
	r.Simple("OK")
	return begun
}

// Units reads the staged write that an entry is applying. The zero value is ready.
type Units struct {
	id    string
	units command.UnitReader
}

// Active reports whether a write is being read.
func (r *Units) Active() bool { return r.id != "" }

// Reset lets go of the write.
func (r *Units) Reset() {
	if r.id != "" {
		*r = Units{}
	}
}

// Resolve returns the unit that u stands for, which is u itself unless it is a call of staged. It takes the write out
// of s.
func (r *Units) Resolve(u *command.Unit, s *Writes) *command.Unit {
	if u.Txn || len(u.Calls[0].Args) != 2 || !bytes.Equal(u.Calls[0].Args[0], []byte(CallStaged)) {
		return u
	}
	id := u.Calls[0].Args[1]
	if i := s.find(id); i >= 0 && len((*s)[i].body) == cap((*s)[i].body) {
		r.id = string(id)
		r.units.Reset((*s)[i].body)
		s.Drop(id)
	}
	if r.id == string(id) {
		if next := r.units.Next(); next != nil {
			return next
		}
	}
	return u
}

// Write stores each write in fields of: 0  id  touched uvarint  total uvarint  offset uvarint  part.
func (s Writes) Write(w *rdb.Writer) {
	a := snapfile.NewField(w, Field)
	for _, sw := range s {
		for offset := 0; offset == 0 || offset < len(sw.body); offset += snapfile.FieldBytesGoal {
			a.Buf = store.AppendString(a.Buf, sw.id)
			for _, n := range []int64{sw.touched, int64(cap(sw.body)), int64(offset)} {
				a.Buf = binary.AppendUvarint(a.Buf, uint64(n))
			}
			a.Buf = append(a.Buf, sw.body[offset:min(offset+snapfile.FieldBytesGoal, len(sw.body))]...)
			a.Flush()
		}
	}
}

// Load reads one such field, and reports whether it is well formed.
func (s *Writes) Load(field []byte) bool {
	d := store.Decoder{Rest: field}
	id, touched, total, offset := d.Bytes(), d.Uvarint(), d.Uvarint(), d.Uvarint()
	if d.Bad || total > WriteBytesMax || offset > total {
		return false
	}
	if offset == 0 && s.find(id) < 0 && s.hasRoom(int(total)) {
		*s = append(*s, write{id: string(id), body: make([]byte, 0, total)})
	}
	return s.add(s.find(id), int(total), int(offset), d.Rest, int64(touched))
}
