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

// method names a method of command.Reply in a record.
//
// A record is the stored form of one reply. It does not hold RESP, but lists the calls of command.Reply's methods that
// made the reply. To send the reply, replay makes the same calls again, so this package need not know how RESP2 and
// RESP3 are encoded. Each call is stored as the method in one byte, a number as a varint, and a text with a uvarint
// length. For example, the reply to BLPOP is stored as (methodArray, 2, ""), (methodBulk, 0, key), (methodBulk, 0,
// value).
//
// Records never leave the process, so this format may change freely.
type method byte

const (
	methodLost method = iota // stands for an element of a transaction's reply that was too large to record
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
	// methodElement stands for an element of a transaction's reply that is kept in a record of its own. The varint that is
	// stored with methodElement is the number of that record.
	methodElement
	// methodPop is no part of the reply. It says that the reply's last strings are popped elements. Its number is their
	// count, and its text has a receipt.Header, the database as a uvarint, and the key.
	methodPop
)

func appendCall(record []byte, m method, n int64, text string) []byte {
	record = binary.AppendVarint(append(record, byte(m)), n)
	return store.AppendString(record, text)
}

func cutCall(record []byte) (m method, n int64, text, rest []byte) {
	n, width := binary.Varint(record[1:])
	d := store.Decoder{Rest: record[1+width:]}
	text = d.Bytes()
	return method(record[0]), n, text, d.Rest
}

// span is the range of bytes that one element takes in the record of a transaction. An element is the reply to one of
// the transaction's commands.
type span struct{ from, to int }

const (
	// elementBytesMin is the size from which an element of a transaction's reply gets a record of its own (see
	// replyStore.keepTxn).
	elementBytesMin = 256
	// reusedSpansMax is the largest capacity of recorder.elements that is reused for the next reply.
	reusedSpansMax = 1 << 12
)

// recorder is a command.Reply that records the reply to one numbered unit, and also passes the reply on to the Reply in
// the field client. Every node executes the unit, but only the node to which the proxy has sent the unit has a
// connection to answer. On all other nodes, client is command.Discard.
//
// The code of a command may look for optional interfaces on its Reply, such as command.Publisher. recorder implements
// those interfaces too (see the var block after this type). It passes a call of such a method on if client implements
// the same interface.
type recorder struct {
	client command.Reply
	flags  link.Flags
	buf    []byte
	// bytesMax is the size limit of the record that is being built in buf.
	bytesMax int
	// tooLarge is set once the record would exceed bytesMax. Nothing more is recorded while tooLarge is set.
	tooLarge  bool
	call, txn mark // the recorder's states at the last BeginCall and the last BeginTxn

	// inTxn is set if the unit is a transaction. inCall is set while the reply to one command is being written, which
	// is from BeginCall to EndCall.
	inTxn, inCall bool
	// elements says where in buf the long elements of a transaction's reply are. An element is long if it takes at
	// least elementBytesMin bytes.
	elements []span
	// lostElement is set if an element of a transaction's reply was left out of the record, because the record would
	// have exceeded bytesMax.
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

// mark is a saved state of a recorder. rewind goes back to that state when part of a reply is withdrawn.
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

// end finishes the recording. It returns the record of the reply, or nil if the reply was too large.
//
// The size of the record decides who owns its memory. If the record has at most link.ReplyBytesMax bytes, the recorder
// may reuse the memory at the next call of begin, so a caller who keeps the record must copy it. If the record is
// larger, the recorder does not use the memory again, so the caller may keep the record without a copy.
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

// record appends one call of a method to the record. It returns the client, so that the caller can call the same method
// on the client.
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

// Deferred leaves a gap in a transaction's reply, for a command such as PING that the state machine does not execute.
// The client's connection fills the gap after the log entry has been applied. The state machine never sees that answer,
// so the record gets an error in its place.
func (r *recorder) Deferred() { r.record(methodError, 0, link.ErrLocalReplyLost).Deferred() }

// Published writes the reply to PUBLISH, which is the number of receivers. Only the client's node counts the receivers,
// so the record always has 0.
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

// BulkAppend writes a string of n bytes that appendTo produces. Usually BulkAppend builds the string, in order to
// record it. But if the string is too large to record and client is a command.Appender, the call is just passed on to
// client. On a node without the proxy's connection, client is command.Discard, an Appender that ignores the call. So
// those nodes never build a string that is too large to record.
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

// endElement is called after each command of a transaction. If the command's reply has made the record too large, that
// element alone is replaced by methodLost, so that the transaction's other elements can still be recorded.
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

// Protocol returns the version of RESP for which the reply is made (see command.IsRESP3). The step's flags have the
// version at the time of the proposal, but HELLO inside a transaction can change it. So Protocol asks the client, and
// uses the flags only if the client cannot tell, as on a node without the proxy's connection.
func (r *recorder) Protocol() int {
	if client, ok := r.client.(interface{ Protocol() int }); ok {
		return client.Protocol()
	}
	if r.flags&link.RESP3 != 0 {
		return 3
	}
	return 2
}

// Modern tells command.IsModern whether the client may get the fields that replies have gained since Redis 7.0. The
// answer comes from the flag link.Modern that the command has carried into the log, so every node records the same
// reply.
func (r *recorder) Modern() bool { return r.flags&link.Modern != 0 }

// replay writes a recorded reply to r. recorded is nil if the reply is lost, and r then gets an error. byNumber has the
// records of the elements that are kept apart from their transaction's reply. replay returns how many replies or
// elements it has replaced by errors because they are lost.
func replay(recorded []byte, byNumber map[int64][]byte, r command.Reply) (lost uint64) {
	if recorded == nil {
		r.Error(link.ErrReplyLost)
		return 1
	}
	for len(recorded) > 0 {
		m, n, text, rest := cutCall(recorded)
		replayCall(m, n, string(text), r)
		recorded = rest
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
