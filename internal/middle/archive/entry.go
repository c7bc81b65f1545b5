package archive

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Entry is an entry of the Raft log as it was applied, so one that was made void is its stand-in.
type Entry struct {
	Index, Term uint64
	// Type is the raft.LogType. Only a TypeCommand has Data for the state machine.
	Type uint8
	Data []byte
}

// TypeCommand is raft.LogCommand.
const TypeCommand = 0

// Header returns the header and body of a command entry. ok is false for Raft's own entries, and for kinds that this
// build does not know.
func (e Entry) Header() (h fsm.EntryHeader, body []byte, ok bool) {
	if e.Type != TypeCommand {
		return h, nil, false
	}
	h, body, err := fsm.DecodeEntry(e.Data)
	return h, body, err == nil
}

// Time returns the entry's timestamp, or 0 if it has none.
func (e Entry) Time() int64 {
	h, _, _ := e.Header()
	return h.Time
}

// Mark returns a hash that identifies the entry, and with it the log up to it. Index and term would not, because a
// cluster that has forgotten a term uses it again. It is never 0, which stands for an unknown mark.
func (e Entry) Mark() uint64 {
	h := xxhash.New()
	_, _ = h.Write(append(binary.LittleEndian.AppendUint64(nil, e.Term), e.Type))
	_, _ = h.Write(e.Data)
	return max(h.Sum64(), 1)
}

// WithoutPassword returns the entry as it is archived. See fsm.EntryWithoutPassword.
func (e Entry) WithoutPassword() Entry {
	if e.Type == TypeCommand {
		e.Data = fsm.EntryWithoutPassword(e.Data)
	}
	return e
}

func marksAgree(a, b uint64) bool { return a == b || a == 0 || b == 0 }

// Units returns the encoded calls and transactions that the entry carries, for a command.UnitReader.
func (e Entry) Units() []byte {
	h, body, ok := e.Header()
	if !ok {
		return nil
	}
	switch h.Kind {
	case fsm.EntryCalls, fsm.EntryCallsOOM:
		return body
	case fsm.EntryForwarded:
		_, _, units, _ := fsm.SplitForwarded(body)
		return units
	case fsm.EntryImport:
		if step, n := binary.Uvarint(body); n > 0 && step <= uint64(len(body)-n) {
			return body[n+int(step):]
		}
	}
	return nil
}

// Cut returns the entry with only its first n units. ok is false if it has no more than that.
func (e Entry) Cut(n int) (_ Entry, ok bool) {
	units := e.Units()
	data := append([]byte(nil), e.Data[:len(e.Data)-len(units)]...)
	var r command.UnitReader
	r.Reset(units)
	for u := r.Next(); u != nil; u = r.Next() {
		switch n--; {
		case n < 0:
			e.Data = data
			return e, true
		case u.Txn:
			data = command.AppendTxn(u.Step.Append(data), u.Watches, u.Calls)
		default:
			data = command.AppendCall(u.Step.Append(data), u.Calls[0].DB, u.Calls[0].Args)
		}
	}
	return e, false
}

// Apply applies the entry as a node does.
func (e Entry) Apply(m *fsm.Machine) error {
	b := m.Begin()
	defer b.End()
	if e.Type != TypeCommand {
		b.Skip(e.Index)
		return nil
	}
	return b.Apply(e.Index, e.Data, nil)
}

// Point is the moment after an entry.
type Point struct {
	Index uint64 `json:"index"`
	Time  int64  `json:"time_ms"`
	Mark  uint64 `json:"-"`
}

// After returns the point after e, which follows p.
func (p Point) After(e Entry) Point { return Point{e.Index, max(p.Time, e.Time()), e.Mark()} }

// String returns the time in UTC and the index.
func (p Point) String() string { return fmt.Sprintf("%s (entry %d)", FormatTime(p.Time), p.Index) }

// FormatTime returns a log time in RFC 3339 and UTC.
func FormatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// Position names a command by the index of its entry and its number there, from 1. A transaction or a script counts as
// one command. Number 0 stands for the entry as a whole.
type Position struct {
	Index   uint64
	Command int
}

// String returns the form that ParsePosition takes.
func (p Position) String() string {
	if p.Command == 0 {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Command)
}

// ParsePosition parses INDEX or INDEX.NUMBER.
func ParsePosition(text string) (Position, error) {
	index, number, has := strings.Cut(text, ".")
	i, err1 := strconv.ParseUint(index, 10, 64)
	n, err2 := strconv.ParseUint(number, 10, 31)
	if err1 != nil || i == 0 || has && (err2 != nil || n == 0) {
		return Position{}, fmt.Errorf("%q is no position: give an entry and a command in it, as in 1234.2", text)
	}
	return Position{i, int(n)}, nil
}

// Digest is the hash of a node's state at an entry of kind fsm.EntryCompare.
type Digest struct {
	Index   uint64 `json:"index"`
	Sum     string `json:"sum"`     // see fsm.Snapshot.Digest
	Version string `json:"version"` // of the build that computed it
}
