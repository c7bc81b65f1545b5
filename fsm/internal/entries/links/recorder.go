package links

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A reply is recorded as the calls of command.Reply that made it, so that the encoding of the protocols stays in one
// place. Each call is a method u8, a number varint, and a text with a uvarint length. Records never leave the process.
type method byte

const (
	methodLost method = iota
	methodSimple
	methodError
	methodInt
	methodBulk
	methodNull
	methodNullArray
	methodArray
	methodMap
	methodPairs
	methodPair
	methodEntries
	methodEntry
	methodSet
	methodPush
	methodDouble
	methodDecimal
	methodBigNumber
	methodBool
	methodVerbatim
	methodElement // stands for an element of a transaction's reply, and has the number of the element's own record
)

func appendCall(record []byte, m method, n int64, text string) []byte {
	record = binary.AppendVarint(append(record, byte(m)), n)
	return store.AppendString(record, text)
}

// span is the place of an element in the record of a transaction.
type span struct{ from, to int }

const (
	// elementBytesMin is the size from which an element of a transaction's reply is kept apart.
	elementBytesMin = 256
	// reusedSpansMax is the longest list of elements that a recorder keeps for the next reply.
	reusedSpansMax = 1 << 12
)

// recorder records the reply to one numbered unit, and passes it on to the client, which is command.Discard on all
// nodes but one. It has the optional methods of a command.Reply that the client may have.
type recorder struct {
	client command.Reply
	flags  link.Flags
	buf    []byte
	// tooLarge is set once the reply has exceeded bytesMax. Nothing is recorded then.
	bytesMax  int
	tooLarge  bool
	call, txn mark // at the last BeginCall and BeginTxn

	// inTxn is set if the unit is a transaction, and inCall between BeginCall and EndCall.
	inTxn, inCall bool
	// elements has the transaction's elements of at least elementBytesMin. lostElement is set if one has exceeded
	// bytesMax.
	elements    []span
	lostElement bool
}

var (
	_ command.Publisher   = (*recorder)(nil)
	_ command.Asker       = (*recorder)(nil)
	_ command.CallCounter = (*recorder)(nil)
	_ command.Appender    = (*recorder)(nil)
	_ command.Bounded     = (*recorder)(nil)
	_ command.Rewinder    = (*recorder)(nil)
	_ acl.DenialRecorder  = (*recorder)(nil)
)

// mark is a state of a recorder to which it can go back.
type mark struct {
	bytes, elements int
	tooLarge        bool
}

func (r *recorder) mark() mark { return mark{len(r.buf), len(r.elements), r.tooLarge} }

func (r *recorder) rewind(to mark) {
	r.buf = r.buf[:to.bytes]
	r.elements = r.elements[:to.elements]
	r.tooLarge = to.tooLarge
}

func (r *recorder) begin(client command.Reply, flags link.Flags, bytesMax int) {
	if cap(r.elements) > reusedSpansMax {
		r.elements = nil
	}
	*r = recorder{bytesMax: bytesMax, client: client, flags: flags, buf: r.buf[:0], elements: r.elements[:0]}
}

// end returns the record, or nil if the reply is too large. A record of up to link.ReplyBytesMax is valid until the
// next begin. A larger one belongs to the caller.
func (r *recorder) end() []byte {
	record := r.buf
	r.client = nil
	if len(record) > link.ReplyBytesMax || cap(record) > 2*link.ReplyBytesMax {
		r.buf = nil
	}
	if r.tooLarge {
		return nil
	}
	return record
}

// record records a call, and returns the client, on which the caller repeats it.
func (r *recorder) record(m method, n int64, text string) command.Reply {
	if r.fits(len(text)) {
		r.buf = appendCall(r.buf, m, n, text)
	}
	return r.client
}

func (r *recorder) fits(bytes int) bool {
	r.tooLarge = r.tooLarge || len(r.buf)+bytes > r.bytesMax
	return !r.tooLarge
}

func (r *recorder) Simple(s string)     { r.record(methodSimple, 0, s).Simple(s) }
func (r *recorder) Error(text string)   { r.record(methodError, 0, text).Error(text) }
func (r *recorder) Int(n int64)         { r.record(methodInt, n, "").Int(n) }
func (r *recorder) Bulk(b []byte)       { r.record(methodBulk, 0, store.UnsafeString(b)).Bulk(b) }
func (r *recorder) BulkString(s string) { r.record(methodBulk, 0, s).BulkString(s) }
func (r *recorder) Null()               { r.record(methodNull, 0, "").Null() }
func (r *recorder) NullArray()          { r.record(methodNullArray, 0, "").NullArray() }
func (r *recorder) Array(n int)         { r.record(methodArray, int64(n), "").Array(n) }
func (r *recorder) Map(n int)           { r.record(methodMap, int64(n), "").Map(n) }
func (r *recorder) Pairs(n int)         { r.record(methodPairs, int64(n), "").Pairs(n) }
func (r *recorder) Pair()               { r.record(methodPair, 0, "").Pair() }
func (r *recorder) Entries(n int)       { r.record(methodEntries, int64(n), "").Entries(n) }
func (r *recorder) Entry()              { r.record(methodEntry, 0, "").Entry() }
func (r *recorder) Set(n int)           { r.record(methodSet, int64(n), "").Set(n) }
func (r *recorder) Push(n int)          { r.record(methodPush, int64(n), "").Push(n) }
func (r *recorder) Double(f float64) {
	r.record(methodDouble, int64(math.Float64bits(f)), "").Double(f)
}
func (r *recorder) Decimal(text string) { r.record(methodDecimal, 0, text).Decimal(text) }
func (r *recorder) BigNumber(s string)  { r.record(methodBigNumber, 0, s).BigNumber(s) }

func (r *recorder) Bool(b bool) {
	n := int64(0)
	if b {
		n = 1
	}
	r.record(methodBool, n, "").Bool(b)
}

func (r *recorder) Verbatim(format, s string) {
	r.record(methodVerbatim, int64(len(format)), format+s).Verbatim(format, s)
}

// Deferred records an error, because only the client's connection could make the reply.
func (r *recorder) Deferred() { r.record(methodError, 0, link.ErrLocalReplyLost).Deferred() }

// Published records no receivers, because only the client's node counts them.
func (r *recorder) Published() {
	if client, ok := r.record(methodInt, 0, "").(command.Publisher); ok {
		client.Published()
		return
	}
	r.client.Int(0)
}

func (r *recorder) Repeated(text string) {
	if client, ok := r.record(methodError, 0, text).(command.CallCounter); ok {
		client.Repeated(text)
		return
	}
	r.client.Error(text)
}

// BulkAppend spares the nodes without a client a copy of a string that is too large to keep.
func (r *recorder) BulkAppend(n int, appendTo func([]byte) []byte) {
	if client, ok := r.client.(command.Appender); ok && !r.fits(n) {
		client.BulkAppend(n, appendTo)
		return
	}
	r.Bulk(appendTo(nil))
}

func (r *recorder) BeginCall() {
	r.call = r.mark()
	r.inCall = true
	r.client.BeginCall()
}

func (r *recorder) EndCall() {
	if r.inTxn && r.inCall {
		r.endElement()
	}
	r.inCall = false
	r.client.EndCall()
}

// endElement follows each call of a transaction. An element that is too large is lost alone, so that the transaction's
// other elements are still recorded.
func (r *recorder) endElement() {
	switch {
	case r.tooLarge:
		r.rewind(r.call)
		r.buf = appendCall(r.buf, methodLost, 0, "")
		r.lostElement = true
	case len(r.buf)-r.call.bytes >= elementBytesMin:
		r.elements = append(r.elements, span{r.call.bytes, len(r.buf)})
	}
}

func (r *recorder) Retract() {
	r.rewind(r.call)
	r.client.Retract()
}

func (r *recorder) BeginTxn() {
	r.txn = r.mark()
	if client, ok := r.client.(command.Rewinder); ok {
		client.BeginTxn()
	}
}

func (r *recorder) RewindTxn() {
	r.rewind(r.txn)
	if client, ok := r.client.(command.Rewinder); ok {
		client.RewindTxn()
	}
}

func (r *recorder) BeginBounded() {
	if client, ok := r.client.(command.Bounded); ok {
		client.BeginBounded()
	}
}

func (r *recorder) EndBounded() (overflowed bool) {
	client, ok := r.client.(command.Bounded)
	return ok && client.EndBounded()
}

func (r *recorder) Called(spec *command.Spec, errText string, rejected bool) {
	if client, ok := r.client.(command.CallCounter); ok {
		client.Called(spec, errText, rejected)
	}
}

func (r *recorder) Unanswered(script *command.Call, question [][]byte, stopped bool) {
	if client, ok := r.client.(command.Asker); ok {
		client.Unanswered(script, question, stopped)
	}
}

func (r *recorder) Denied(d acl.Denial) {
	if client, ok := r.client.(acl.DenialRecorder); ok {
		client.Denied(d)
	}
}

// Notes implements callnotes.Keeper, for the audit trail of the client's node.
func (r *recorder) Notes() *callnotes.Notes {
	if client, ok := r.client.(callnotes.Keeper); ok {
		return client.Notes()
	}
	return new(callnotes.Notes)
}

// Protocol is for command.IsRESP3. A client knows better than the step, because a transaction can change its protocol.
func (r *recorder) Protocol() int {
	if client, ok := r.client.(interface{ Protocol() int }); ok {
		return client.Protocol()
	}
	if r.flags&link.RESP3 != 0 {
		return 3
	}
	return 2
}

// Modern is for command.IsModern.
func (r *recorder) Modern() bool { return r.flags&link.Modern != 0 }

// replay writes a recorded reply to r, and returns how many replies or elements are lost. recorded is nil for a lost
// reply. byNumber has the records of the elements.
func replay(recorded []byte, byNumber map[int64][]byte, r command.Reply) (lost uint64) {
	if recorded == nil {
		r.Error(link.ErrReplyLost)
		return 1
	}
	for len(recorded) > 0 {
		m := method(recorded[0])
		n, width := binary.Varint(recorded[1:])
		d := store.Decoder{Rest: recorded[1+width:]}
		replayCall(m, n, string(d.Bytes()), r)
		recorded = d.Rest
		switch m {
		case methodLost:
			lost++
		case methodElement:
			lost += replay(byNumber[n], nil, r)
		}
	}
	return lost
}

func replayCall(m method, n int64, text string, r command.Reply) {
	switch m {
	case methodLost:
		r.Error(link.ErrReplyLost)
	case methodSimple:
		r.Simple(text)
	case methodError:
		r.Error(text)
	case methodInt:
		r.Int(n)
	case methodBulk:
		r.BulkString(text)
	case methodNull:
		r.Null()
	case methodNullArray:
		r.NullArray()
	case methodArray:
		r.Array(int(n))
	case methodMap:
		r.Map(int(n))
	case methodPairs:
		r.Pairs(int(n))
	case methodPair:
		r.Pair()
	case methodEntries:
		r.Entries(int(n))
	case methodEntry:
		r.Entry()
	case methodSet:
		r.Set(int(n))
	case methodPush:
		r.Push(int(n))
	case methodDouble:
		r.Double(math.Float64frombits(uint64(n)))
	case methodDecimal:
		r.Decimal(text)
	case methodBigNumber:
		r.BigNumber(text)
	case methodBool:
		r.Bool(n != 0)
	case methodVerbatim:
		r.Verbatim(text[:n], text[n:])
	}
}
