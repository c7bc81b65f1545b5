package rdb

import (
	"errors"
	"fmt"
)

// Sentinel errors of a Reader.
var (
	ErrCorrupt = errors.New("RDB is damaged")
	ErrUnknown = errors.New("RDB has what this build does not know")
	// ErrUnsupported reports an unsupported type, such as a module's. Set Reader.OnUnsupported to skip such values.
	ErrUnsupported = unsupportedError{}

	ErrOldFunction = errors.New("RDB has a library of a release candidate")

	errEmpty = fmt.Errorf("%w (a list, set or hash without elements)", ErrCorrupt)
)

// unsupportedError also matches ErrUnknown.
type unsupportedError struct{}

func (unsupportedError) Error() string { return "RDB has a value that there is no type for here" }

func (unsupportedError) Is(target error) bool { return target == ErrUnknown }

// lackingError is an ErrUnsupported with the description for Reader.Lacking.
type lackingError struct{ what string }

func (lackingError) Error() string { return ErrUnsupported.Error() }

func (lackingError) Unwrap() error { return ErrUnsupported }

// VersionMax is the highest version that OpenPayload accepts (Redis 8.0), and VersionWritten is the version written
// (Redis 7.0). Raising a limit needs a new cluster level (docs/adr/0028), because nodes must agree on what RESTORE
// rejects.
const (
	VersionMax         = 12
	VersionWritten     = 10
	versionChecksum    = 5  // the first with a checksum
	versionFieldExpiry = 12 // the first with hash field expiry
	versionRedis88     = 14
	versionRedis810    = 15
	versionRedis812    = 17
	versionKeyDB       = 9
	valkeyVersionMin   = 80 // the first that is specific to Valkey
	versionValkey91    = 80
	versionValkey92    = 81
)

// TextBytesMax limits the length of a string after decompression. It is Redis's default proto-max-bulk-len.
const TextBytesMax = 512 << 20

// Type says how a value is encoded.
type Type byte

// The value types of all RDB versions, numbered as in the format.
const (
	String            Type = 0
	List              Type = 1
	Set               Type = 2
	ZsetText          Type = 3 // scores as text
	Hash              Type = 4
	Zset              Type = 5
	moduleOld         Type = 6
	Module            Type = 7 // see Reader.KnowsModule
	HashZipmap        Type = 9
	ListZiplist       Type = 10
	SetInts           Type = 11
	ZsetZiplist       Type = 12
	HashZiplist       Type = 13
	ListZiplists      Type = 14
	StreamOld         Type = 15 // Redis 5
	HashListpack      Type = 16
	ZsetListpack      Type = 17
	ListListpacks     Type = 18
	Stream            Type = 19 // Redis 7.0
	SetListpack       Type = 20
	StreamActive      Type = 21 // Redis 7.2: adds the active time of consumers
	HashFieldsOld     Type = 22 // Redis 7.4 release candidates
	HashFieldsPackOld Type = 23
	HashFields        Type = 24 // Redis 7.4: fields with deadlines
	HashFieldsPack    Type = 25
	StreamProducers   Type = 26 // Redis 8.6: adds idempotent producers
	StreamReleased    Type = 27 // Redis 8.8: adds pending entries without a consumer
	array             Type = 28

	HashTemplatePack     Type = 29 // Redis 8.10: the names of the fields are in a template
	HashTemplatePackFile Type = 30
	HashTemplate         Type = 31
	HashTemplateFile     Type = 32
	Bitmap               Type = 33 // Redis 8.12: a string, as the list of its set bits
	setExpiringPack      Type = 34 // Redis 8.12: members with deadlines
	setExpiring          Type = 35
	cronJob              Type = 64 // KeyDB

	// HashFieldsValkey is type 22 of Valkey 9, which differs from type 22 of Redis.
	HashFieldsValkey Type = 0x80 | 22
	pathHash         Type = 0x80 | 23 // Valkey 9.2
)

// typePayloadMax is the highest type that OpenPayload allows.
const typePayloadMax = HashFieldsPack

// Kind is the data type of a value, regardless of its encoding.
type Kind byte

// The kinds of values.
const (
	KindString Kind = iota + 1
	KindList
	KindSet
	KindZset
	KindHash
	KindStream
	KindModule
)

var kinds = [...]Kind{
	String: KindString, List: KindList, Set: KindSet, ZsetText: KindZset, Hash: KindHash, Zset: KindZset, HashZipmap: KindHash,
	ListZiplist: KindList, SetInts: KindSet, ZsetZiplist: KindZset, HashZiplist: KindHash, ListZiplists: KindList,
	StreamOld: KindStream, HashListpack: KindHash, ZsetListpack: KindZset, ListListpacks: KindList, Stream: KindStream,
	SetListpack: KindSet, StreamActive: KindStream, HashFieldsOld: KindHash, HashFieldsPackOld: KindHash, HashFields: KindHash,
	HashFieldsPack: KindHash, StreamProducers: KindStream, StreamReleased: KindStream, HashFieldsValkey: KindHash,
	Module: KindModule, HashTemplatePack: KindHash, HashTemplatePackFile: KindHash, HashTemplate: KindHash,
	HashTemplateFile: KindHash, Bitmap: KindString,
}

// Kind returns the data type, or 0 if t is unsupported or unknown.
func (t Type) Kind() Kind {
	if int(t) < len(kinds) {
		return kinds[t]
	}
	return 0
}

// Packed reports whether t is one of the compact encodings of a small hash or sorted set.
func (t Type) Packed() bool {
	switch t {
	case HashZipmap, HashZiplist, HashListpack, HashFieldsPack, HashFieldsPackOld, ZsetZiplist, ZsetListpack:
		return true
	}
	return false
}

// Opcodes, which appear in place of a type byte.
const (
	opProtected     = 0xF1
	opHashTemplate  = 0xF2 // In Valkey, this opcode has a write that came while the file was being sent.
	opKeyMeta       = 0xF3 // In Valkey, this opcode lists the slots being imported.
	opSlotInfo      = 0xF4
	opFunction      = 0xF5
	opFunctionOld   = 0xF6 // Redis 7.0 release candidates
	opModuleAux     = 0xF7
	opIdle          = 0xF8
	opFrequency     = 0xF9
	opAux           = 0xFA
	opResizeDB      = 0xFB
	opExpireMillis  = 0xFC
	opExpireSeconds = 0xFD
	opSelectDB      = 0xFE
	opEOF           = 0xFF
)

// Special string encodings.
const (
	textInt8 = iota
	textInt16
	textInt32
	textLZF
)
