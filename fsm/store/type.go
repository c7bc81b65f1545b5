package store

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// Type describes a kind of value. With the methods of Collection it is all that snapshots, DUMP, RESTORE, imports and
// moves know of one (ADR 50).
type Type struct {
	// Kind is stored in logs and must never change. It must be below 16.
	Kind Kind
	// Name is the reply of TYPE.
	Name string
	// Level is the lowest cluster level at which such values exist.
	Level uint32
	// Modules lists the encodings that ReadRDB accepts, if Redis has the type in a module.
	Modules []rdb.ModuleID
	// ReadRDB reads the next value of r, for an item of generation gen. It fails r if the value is malformed, or once
	// it has outgrown the reader's limit. The result must not alias the reader's buffer, unless it is a string.
	ReadRDB func(r *rdb.Reader, gen uint32, as SizeRule) Value
	// ReadPart adds a part that Collection.WriteParts has written to the earlier ones; see ResumeParts. It returns a
	// collection even if the part is malformed.
	ReadPart func(r PartReader) Value
	// Unpack is set if the collection can be packed. It returns one that aliases packed and never modifies it, in
	// the memory of old if that is not nil; see Reuse.
	Unpack func(old Collection, packed []byte, gen uint32) Collection
	// HeaderBytes is what the MemUsage of a collection that packs into n bytes has beyond n + n/8. Hashes and sets
	// have several encodings, and are asked instead.
	HeaderBytes int
}

const kindsMax = 16

// types is read-only after package initialization.
var types [kindsMax]*Type

func init() {
	for _, t := range []*Type{StringType, ListType, SetType, ZSetType, HashType, StreamType} {
		Register(t)
	}
}

// Register makes a type known. It may only be called during package initialization, and panics if another type has the
// same kind.
func Register(t *Type) {
	if other := types[t.Kind]; other != nil && other != t {
		panic("store: " + t.Name + " has the kind of " + other.Name)
	}
	types[t.Kind] = t
}

// Type returns the type of a kind, or nil if there is none.
func (k Kind) Type() *Type {
	if k >= kindsMax {
		return nil
	}
	return types[k]
}

func (k Kind) String() string {
	if t := k.Type(); t != nil {
		return t.Name
	}
	return "unknown"
}

// InModule reports whether Redis has the kind in a module, as it has all but its own six.
func (k Kind) InModule() bool { return k > KindStream }

func (it *Item) moduleKeys() int { return int(boolNumber(it.Kind().InModule())) }

// ModuleType returns the type that reads a module's encoding, or nil.
func ModuleType(id rdb.ModuleID) *Type {
	for _, t := range types {
		if t != nil && slices.Contains(t.Modules, id) {
			return t
		}
	}
	return nil
}

// KnowsModule is the rdb.Reader.KnowsModule for all types of this build.
func KnowsModule(id rdb.ModuleID) bool { return ModuleType(id) != nil }

// KnowsModuleAt returns the rdb.Reader.KnowsModule for a cluster at a level.
func KnowsModuleAt(level uint32) func(rdb.ModuleID) bool {
	return func(id rdb.ModuleID) bool { return KnowsModule(id) && ModuleType(id).Level <= level }
}
