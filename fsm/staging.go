package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A write that is too large for one entry is staged: its encoded units pass through the log in parts, and a last entry
// applies them. All steps are calls that exist only in the log, so they are batched, forwarded and answered like any
// write, and only the last one can have an unknown outcome (docs/adr/0049).
//
//	stage ID TOTAL OFFSET BYTES   adds a part
//	staged ID                     stands for the next unit of a complete write; one entry has them all
//	unstage ID                    drops a write that will not be applied
const (
	callStage   = "stage"
	callStaged  = "staged"
	callUnstage = "unstage"

	// WriteBytesMax limits the encoded units of a staged write. It is Redis's default client-query-buffer-limit.
	WriteBytesMax = 1 << 30
	// stagingBytesMax and stagingWritesMax limit all staged writes together.
	stagingBytesMax  = 2 * WriteBytesMax
	stagingWritesMax = 1024
	// stagingIdleMillis is how long, in log time, a write is kept without a new part. Its node has died by then.
	stagingIdleMillis = 60_000
	// stagingCopies is how often a write is in the memory of its client's node: read, encoded, staged and stored.
	stagingCopies = 4

	fieldStaging = "redoubt-staging"

	errStagingFull = "TRYAGAIN too many large writes are under way; nothing was done"
	errStagingLost = "TRYAGAIN the parts of this large write were dropped before it was complete; nothing was done"
)

// StageCall returns the call that adds the bytes of body from offset to end to the staged write id.
func StageCall(id string, body []byte, offset, end int) [][]byte {
	return [][]byte{[]byte(callStage), []byte(id), []byte(strconv.Itoa(len(body))), []byte(strconv.Itoa(offset)), body[offset:end]}
}

// StagedCall returns the call that stands for one unit of the staged write id.
func StagedCall(id string) [][]byte { return [][]byte{[]byte(callStaged), []byte(id)} }

// UnstageCall returns the call that drops the staged write id.
func UnstageCall(id string) [][]byte { return [][]byte{[]byte(callUnstage), []byte(id)} }

func init() {
	for _, c := range []engine.Command{
		{Spec: command.Spec{Name: callStage, Arity: 5, Flags: command.NoScript | command.DenyOOM}, Run: execStage},
		{Spec: command.Spec{Name: callStaged, Arity: 2, Flags: command.NoScript}, Run: execStagedLost},
		{Spec: command.Spec{Name: callUnstage, Arity: 2, Flags: command.NoScript}, Run: execUnstage},
	} {
		logTable.Add(engine.Bind(&c))
	}
}

// stagedWrite only grows at the end of body, so a copy of the struct is a snapshot of it.
type stagedWrite struct {
	id      string
	touched int64  // the log time of the last part
	body    []byte // its capacity is the length of the complete write
}

// staging lists the staged writes, oldest first.
type staging []stagedWrite

func (s staging) find(id []byte) int {
	return slices.IndexFunc(s, func(w stagedWrite) bool { return w.id == string(id) })
}

// bytes returns the memory that the writes hold.
func (s staging) bytes() (n int64) {
	for _, w := range s {
		n += int64(cap(w.body))
	}
	return n
}

func (s staging) hasRoom(total int) bool {
	return len(s) < stagingWritesMax && s.bytes()+int64(total) <= stagingBytesMax
}

func (s *staging) drop(id []byte) {
	if i := s.find(id); i >= 0 {
		*s = slices.Delete(*s, i, i+1)
	}
}

func (s *staging) dropIdle(now int64) {
	*s = slices.DeleteFunc(*s, func(w stagedWrite) bool { return now-w.touched > stagingIdleMillis })
}

// add appends a part to write i, and reports whether it continues that write.
func (s staging) add(i, total, offset int, part []byte, now int64) bool {
	if i < 0 || cap(s[i].body) != total || len(s[i].body) != offset || len(part) > total-offset {
		return false
	}
	s[i].body, s[i].touched = append(s[i].body, part...), now
	return true
}

func execStage(tx *engine.Tx, c *command.Call, r command.Reply) {
	m, id := machineOf(tx), c.Args[1]
	total, err1 := strconv.Atoi(string(c.Args[2]))
	offset, err2 := strconv.Atoi(string(c.Args[3]))
	if err1 != nil || err2 != nil || total <= 0 || total > WriteBytesMax {
		r.Error(command.ErrSyntax)
		return
	}
	if offset == 0 && m.staging.find(id) < 0 {
		switch {
		case !m.staging.hasRoom(total):
			r.Error(errStagingFull)
			return
		case int64(total)*stagingCopies > tx.Room():
			tx.Refuse(r)
			return
		}
		m.staging = append(m.staging, stagedWrite{id: string(id), body: make([]byte, 0, total)})
		tx.LimitMemory(m.memoryLimit(), nil)
	}
	if !m.staging.add(m.staging.find(id), total, offset, c.Args[4], tx.State.Now) {
		r.Error(errStagingLost)
		return
	}
	r.Simple("OK")
}

// execStagedLost runs only if stagedUnits.resolve has found no complete write.
func execStagedLost(_ *engine.Tx, _ *command.Call, r command.Reply) { r.Error(errStagingLost) }

func execUnstage(tx *engine.Tx, c *command.Call, r command.Reply) {
	machineOf(tx).staging.drop(c.Args[1])
	r.Simple("OK")
}

// stagedUnits reads the staged write that an entry is applying. The zero value is ready.
type stagedUnits struct {
	id    string
	units command.UnitReader
}

// reset lets go of the write.
func (r *stagedUnits) reset() {
	if r.id != "" {
		*r = stagedUnits{}
	}
}

// resolve returns the unit that u stands for, which is u itself unless it is a call of staged. It takes the write out
// of s.
func (r *stagedUnits) resolve(u *command.Unit, s *staging) *command.Unit {
	if u.Txn || len(u.Calls[0].Args) != 2 || !bytes.Equal(u.Calls[0].Args[0], []byte(callStaged)) {
		return u
	}
	id := u.Calls[0].Args[1]
	if i := s.find(id); i >= 0 && len((*s)[i].body) == cap((*s)[i].body) {
		r.id = string(id)
		r.units.Reset((*s)[i].body)
		s.drop(id)
	}
	if r.id == string(id) {
		if next := r.units.Next(); next != nil {
			return next
		}
	}
	return u
}

// write stores each write in fields of: 0  id  touched uvarint  total uvarint  offset uvarint  part.
func (s staging) write(w *rdb.Writer) {
	a := newAux(w, fieldStaging)
	for _, sw := range s {
		for offset := 0; offset == 0 || offset < len(sw.body); offset += fieldBytesGoal {
			a.buf = store.AppendString(a.buf, sw.id)
			for _, n := range []int64{sw.touched, int64(cap(sw.body)), int64(offset)} {
				a.buf = binary.AppendUvarint(a.buf, uint64(n))
			}
			a.buf = append(a.buf, sw.body[offset:min(offset+fieldBytesGoal, len(sw.body))]...)
			a.flush()
		}
	}
}

// load reads one such field, and reports whether it is well formed.
func (s *staging) load(field []byte) bool {
	d := store.Decoder{Rest: field}
	id, touched, total, offset := d.Bytes(), d.Uvarint(), d.Uvarint(), d.Uvarint()
	if d.Bad || total > WriteBytesMax || offset > total {
		return false
	}
	if offset == 0 && s.find(id) < 0 && s.hasRoom(int(total)) {
		*s = append(*s, stagedWrite{id: string(id), body: make([]byte, 0, total)})
	}
	return s.add(s.find(id), int(total), int(offset), d.Rest, int64(touched))
}
