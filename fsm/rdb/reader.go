package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"
	"strings"
)

// Reader reads a file or a payload. After Next returns a Key record, the caller must consume the entire value with the
// method for its Kind. Strings are valid until the next read. An error stops every iterator and is returned by Next and
// Err.
type Reader struct {
	input
	// OnUnsupported, if set, is called for each value of an unsupported type, which is then skipped. Otherwise such a
	// value fails with ErrForeign. rec is valid only during the call.
	OnUnsupported func(rec *Record, what string)
	// KnowsModule, if set, reports whether the caller reads a module's type. Any other is unsupported. OpenPayload
	// resets it.
	KnowsModule func(ModuleID) bool
	// OnModuleAux, if set, gets the record that the module type ModuleAuxName has beside the keys, with the version of
	// its encoding. A field is a uint64, a float64 or a string, or nil for any other kind.
	OnModuleAux   func(version int, fields []any)
	ModuleAuxName string
	// KeepsActiveTimes tells the caller's decoder of streams to keep Consumer.Active. OpenPayload resets it.
	KeepsActiveTimes bool
	// ShortBackLengths accepts the listpacks of Redis 8.8.0 and Valkey 9.1.0 too, which differ for three sizes of
	// elements. NewReader and OpenPayloadV15 set it.
	ShortBackLengths bool
	// KnowsNewest accepts the hash templates of Redis 8.10, and what Redis 8.12, Valkey 9.2 and KeyDB have added.
	// NewReader and OpenPayloadV17 set it.
	KnowsNewest bool
	// Ambiguous is set when an element of such a size has been decoded, in either form. Next clears it.
	Ambiguous bool

	module    ModuleID // of the current value
	version   int
	valkey    bool // written by Valkey, whose types differ from Redis's from 22 up
	newer     bool // opened by OpenNewerPayload
	typ       Type
	templates templates
	scratch   scratch
}

// scratch is reused for each key.
type scratch struct {
	recordName  []byte // backs Record.Name
	name        []byte // holds a field name or member while its value is read
	pack        pack
	value       []byte    // holds a field value while its deadline is read
	bitmapBytes uint64    // the length of the current Bitmap's string
	payload     []byte    // backs the last value that was returned as a payload
	recording   recording // reused for each such value
}

// Op is the kind of a Record.
type Op byte

// The record kinds, each with the Record fields that it sets.
const (
	End      Op = iota // Summed
	Aux                // Name and Value
	Database           // DB
	Size               // Keys and Expires, as a hint
	Function           // Value is a library's source
	Key                // Name, Type, Deadline, Idle, Frequency and Protected; its value comes next
)

// Record is one record of a file. Name is valid until the next call of Next, and Value until any further read.
type Record struct {
	Op            Op
	Name, Value   []byte
	DB            uint64
	Keys, Expires uint64
	Type          Type
	Deadline      int64 // Unix milliseconds, or 0 for no expiry
	Idle          int64 // seconds, or -1 if absent
	Frequency     int   // the LFU counter, or -1 if absent
	// Protected reports that the key must not be evicted, as after BLESS of Redis 8.12.
	Protected bool
	// HasChecksum reports that the file had a checksum and that it matched. Redis can be configured to omit it.
	HasChecksum bool
}

// NewReader reads the header of an RDB file.
func NewReader(src io.Reader) (*Reader, error) {
	r := &Reader{input: input{src: src, buf: make([]byte, 0, bufferBytes)}, ShortBackLengths: true, KnowsNewest: true}
	r.parseHeader(string(r.bytes(headBytes)))
	return r, r.err
}

const (
	headBytes   = 9
	magicRedis  = "REDIS"
	magicValkey = "VALKEY" // from version 80 on, Valkey 9
)

// IsFile reports whether head starts with the magic string of an RDB file. That includes a file which Valkey has
// compressed as a whole, and which NewReader refuses.
func IsFile(head []byte) bool {
	return bytes.HasPrefix(head, []byte(magicRedis)) || bytes.HasPrefix(head, []byte(magicValkey)) ||
		bytes.HasPrefix(head, []byte(magicCompressed))
}

// parseHeader parses the header. It accepts any version, so a newer server's file loads unless it uses an unknown type.
func (r *Reader) parseHeader(head string) {
	digits, redis := strings.CutPrefix(head, magicRedis)
	if !redis {
		digits, r.valkey = strings.CutPrefix(head, magicValkey)
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	switch {
	case r.err != nil:
	case strings.HasPrefix(head, magicCompressed):
		r.fail(ErrUnknown, "%s", compressedAdvice)
	case !redis && !r.valkey:
		r.corrupt("no RDB")
	case err != nil || version == 0:
		r.corrupt("no version")
	}
	r.version = int(version)
}

// Err returns the first error encountered.
func (r *Reader) Err() error { return r.err }

// Reject fails the reader with ErrCorrupt, for a value that the caller finds invalid.
func (r *Reader) Reject(why string) { r.corrupt("%s", why) }

// Unsupported fails the reader with ErrUnsupported, for a valid value that is beyond the caller's limits.
// RESTORE replies with why, which a script can store, so a new wording needs a cluster level.
func (r *Reader) Unsupported(why string) {
	r.fail(lackingError{what: why}, "%s", why)
}

// Lacking describes the unsupported value at which the reader has failed. It is "" after any other error.
func (r *Reader) Lacking() string {
	if r.err == nil {
		return ""
	}
	var lacking lackingError
	errors.As(r.err, &lacking)
	return lacking.what
}

// Type returns the type of the current value.
func (r *Reader) Type() Type { return r.typ }

// Next returns the next record. The last one is End.
func (r *Reader) Next() (Record, error) {
	r.Ambiguous = false
	rec := Record{Idle: -1, Frequency: -1}
	for r.err == nil {
		switch op := r.byte(); op {
		case opEOF:
			rec.HasChecksum = r.verifyChecksum()
			return rec, r.err
		case opAux:
			rec.Op, rec.Name = Aux, retain(&r.scratch.recordName, r.text())
			rec.Value = r.text()
			return rec, r.err
		case opSelectDB:
			rec.Op, rec.DB = Database, r.number()
			return rec, r.err
		case opResizeDB:
			rec.Op, rec.Keys, rec.Expires = Size, r.number(), r.number()
			return rec, r.err
		case opFunction:
			rec.Op, rec.Value = Function, r.text()
			return rec, r.err
		case opExpireMillis:
			rec.Deadline = r.millis()
		case opExpireSeconds:
			rec.Deadline = int64(int32(littleInt(r.fixed(4)))) * 1000
		case opIdle:
			rec.Idle = int64(min(r.number(), math.MaxInt64))
		case opFrequency:
			rec.Frequency = int(r.byte())
		case opModuleAux:
			r.moduleAux()
		case opSlotInfo:
			skipper{r, 0}.lengths(3)
		case opKeyMeta:
			r.skipKeyMeta()
		default:
			if r.newerOpcode(op, &rec) {
				continue
			}
			rec.Op, rec.Type = Key, r.typeOf(op)
			if !r.key(&rec) {
				return rec, r.err
			}
			rec = Record{Idle: -1, Frequency: -1}
		}
	}
	return rec, r.err
}

// newerOpcode reads the record of an opcode whose meaning depends on the server. It returns false for any other.
func (r *Reader) newerOpcode(op byte, rec *Record) bool {
	switch {
	case !r.KnowsNewest:
		return false
	case op == opHashTemplate && r.valkey && r.version >= versionValkey92:
		r.fail(ErrUnknown, "the file is a replica's first copy, with writes between its keys: have the server write another")
	case op == opHashTemplate && !r.valkey && r.version >= versionRedis810:
		r.templateRecord()
	case op == opProtected && !r.valkey && r.version > versionRedis810:
		rec.Protected = true
	default:
		return false
	}
	return true
}

// retain copies text into a scratch buffer so that it survives further reads.
func retain(to *[]byte, text []byte) []byte {
	if cap(*to) > scratchBytesMax {
		*to = nil
	}
	*to = append((*to)[:0], text...)
	return *to
}

// typeOf maps a type byte to a Type, allowing for Valkey's numbering.
func (r *Reader) typeOf(op byte) Type {
	switch t := Type(op); {
	case op >= opcodeMin:
		r.fail(ErrUnknown, "opcode %d, %s", op, r.origin())
	case r.valkey && op == byte(HashFieldsOld):
		return HashFieldsValkey
	case r.KnowsNewest && r.valkey && r.version >= versionValkey92 && t == pathHash&^0x80:
		return pathHash
	case r.KnowsNewest && !r.valkey && t.isNewestIn(r.version):
	case r.valkey && t > HashFieldsOld, t > array, t.Kind() == 0 && !t.unsupported():
		return typeUnknown
	}
	return Type(op)
}

// isNewestIn reports whether t is one of the types that need Reader.KnowsNewest, and exists in that version of Redis.
func (t Type) isNewestIn(version int) bool {
	switch t {
	case Bitmap, setExpiringPack, setExpiring:
		return version > versionRedis810
	case cronJob:
		return version == versionKeyDB
	}
	return t.hasTemplate() && version >= versionRedis810
}

const (
	// opcodeMin is the lowest byte that is treated as an opcode rather than a type.
	opcodeMin   = 0xF0
	typeUnknown = 0xFF
)

// origin describes the server that wrote the file, for error messages.
func (r *Reader) origin() string {
	magic := magicRedis
	if r.valkey {
		magic = magicValkey
	}
	return fmt.Sprintf("which a newer server has written (%s, version %d)", magic, r.version)
}

// key reads a key name. If the value has an unsupported type and may be skipped, it skips it and returns true.
func (r *Reader) key(rec *Record) (skipped bool) {
	rec.Name = retain(&r.scratch.recordName, r.text())
	if r.typ = rec.Type; r.typ == typeUnknown {
		r.fail(ErrUnknown, "a value of a type, %s", r.origin())
	}
	if r.err != nil {
		return false
	}
	what := r.openValue()
	if what == "" {
		return false
	}
	if r.OnUnsupported == nil || r.typ == moduleOld { // The old module format cannot be skipped.
		r.fail(ErrUnsupported, "%s", what)
		return false
	}
	skipper{r, 0}.value()
	if r.err == nil {
		left := *rec // Without the copy, every record would escape to the heap.
		r.OnUnsupported(&left, what)
	}
	return r.err == nil
}

func (t Type) unsupported() bool { return t == Module || t == moduleOld || t == array }

// skipKeyMeta skips the module metadata of the next key.
func (r *Reader) skipKeyMeta() {
	if r.valkey {
		r.fail(ErrUnknown, "slots were on their way to this server when it wrote the file: once they are there, have it write another")
	}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		r.fixed(4)
		skipper{r, 0}.moduleData()
	}
}

func (r *Reader) verifyChecksum() bool {
	if r.version < versionChecksum {
		return false
	}
	r.updateChecksum()
	sum := r.sum
	stored := r.u64()
	if stored != sum && stored != 0 {
		r.corrupt("the checksum is wrong")
	}
	return r.err == nil && stored == sum
}

// AtEnd reports whether the input is exhausted.
func (r *Reader) AtEnd() bool { return r.at == len(r.buf) && !r.fill(1) && r.err == nil }

// String reads a string value. A long one is returned in pieces, all of which must be consumed.
func (r *Reader) String() (whole []byte, size int, pieces iter.Seq[[]byte]) {
	if r.typ == Bitmap {
		return nil, r.size(r.scratch.bitmapBytes), r.bitmapPieces
	}
	return r.textOrPieces()
}

// Elements iterates over the elements of a list or of a set.
func (r *Reader) Elements() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		switch r.typ {
		case List, Set:
			for n := r.collectionSize(); n > 0; n-- {
				if elem := r.text(); r.err != nil || !yield(elem) {
					return
				}
			}
		case ListListpacks:
			for n := r.collectionSize(); n > 0 && r.node(yield); n-- {
			}
		case ListZiplists:
			for n := r.collectionSize(); n > 0 && r.each(openZiplist(r.text()), yield); n-- {
			}
		case ListZiplist:
			r.each(openZiplist(r.text()), yield)
		case SetListpack:
			r.each(r.listpack(new(pack)), yield)
		case SetInts:
			r.intset(yield)
		default:
			r.corrupt("type %d is no list and no set", r.typ)
		}
	}
}

// collectionSize reads the size of a collection, which must not be empty.
func (r *Reader) collectionSize() uint64 {
	n := r.number()
	if n == 0 {
		r.failEmpty()
	}
	return n
}

func (r *Reader) failEmpty() { r.fail(errEmpty, "an empty value") }

// node reads a quicklist node and reports whether the iteration should continue:
//
//	1  element text | 2  listpack text
func (r *Reader) node(yield func([]byte) bool) bool {
	switch how := r.number(); how {
	case nodePlain:
		elem := r.text()
		return r.err == nil && yield(elem)
	case nodePacked:
		return r.each(r.listpack(new(pack)), yield)
	default:
		r.corrupt("a list's node of kind %d", how)
		return false
	}
}

const (
	nodePlain  = 1
	nodePacked = 2
)

func (r *Reader) each(p *pack, yield func([]byte) bool) bool {
	for r.err == nil && p.more() {
		if elem := p.next(); !p.bad && !yield(elem) {
			return false
		}
	}
	r.check(p)
	return r.err == nil
}

// check fails the reader if p was malformed.
func (r *Reader) check(p *pack) {
	r.Ambiguous = r.Ambiguous || p.ambiguous
	if p.bad {
		r.corrupt("a listpack or ziplist is malformed")
	}
}

// intset reads an intset, which must be in ascending order:
//
//	bytes of each u32: 2, 4 or 8  integers u32  { integer }*, all little endian, in one text
func (r *Reader) intset(yield func([]byte) bool) {
	b := r.text()
	if r.err != nil {
		return
	}
	const head = 8
	if len(b) == head {
		r.failEmpty()
	}
	if len(b) <= head {
		r.corrupt("a malformed set of integers")
		return
	}
	width, n := littleInt(b[:4]), littleInt(b[4:head])
	if width != 2 && width != 4 && width != 8 || n*width != int64(len(b)-head) {
		r.corrupt("a malformed set of integers")
		return
	}
	last := int64(0)
	for i := head; i < len(b); i += int(width) {
		v := littleInt(b[i : i+int(width)])
		if i > head && v <= last {
			r.corrupt("a set of integers out of order")
			return
		}
		last = v
		if !yield(strconv.AppendInt(r.digits[:0], v, 10)) {
			return
		}
	}
}
