package rdb

import (
	"encoding/binary"
	"iter"
	"math"
	"strings"
)

// The value of a module is a sequence of tagged fields, whose meaning only its type knows:
//
//	id length  { 1 signed length | 2 unsigned length | 3 f32 | 4 f64 | 5 text }*  0
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleText
)

// ModuleID identifies a module's type and the version of its encoding. It has nine 6-bit characters and 10 bits of
// version.
type ModuleID uint64

const (
	moduleLetters     = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	moduleNameBytes   = 9
	moduleVersionBits = 10
)

// NewModuleID panics if the name or the version cannot be encoded.
func NewModuleID(name string, version int) (id ModuleID) {
	for _, c := range []byte(name) {
		id = id<<6 | ModuleID(strings.IndexByte(moduleLetters, c))
	}
	if id = id<<moduleVersionBits | ModuleID(version); id.Name() != name || id.Version() != version {
		panic("rdb: no module type can be called " + name)
	}
	return id
}

// Name returns the name of the type, such as "ReJSON-RL".
func (id ModuleID) Name() string {
	var name [moduleNameBytes]byte
	for i := range name {
		name[i] = moduleLetters[id>>(58-6*i)&0x3f]
	}
	return string(name[:])
}

// Version returns the version of the encoding.
func (id ModuleID) Version() int { return int(id & (1<<moduleVersionBits - 1)) }

// PayloadModule returns the type of a DUMP payload that has the value of a module.
func PayloadModule(payload []byte) (id ModuleID, ok bool) {
	in := input{buf: payload}
	if Type(in.byte()) != Module {
		return 0, false
	}
	id = ModuleID(in.number())
	return id, in.err == nil
}

// Module returns the type of the current value, which must be of KindModule. Its fields are read with the methods
// below, and then ModuleEnd must be called.
func (r *Reader) Module() ModuleID { return r.module }

// openModule reads the type of a module's value, and reports whether the caller knows it.
func (r *Reader) openModule() bool {
	r.module = ModuleID(r.number())
	return r.typ == Module && r.KnowsModule != nil && r.KnowsModule(r.module)
}

func (r *Reader) moduleField(want uint64) {
	if got := r.number(); got != want {
		r.corrupt("module data of kind %d in place of %d", got, want)
	}
}

// ModuleUnsigned reads an unsigned integer.
func (r *Reader) ModuleUnsigned() uint64 {
	r.moduleField(moduleUnsigned)
	return r.number()
}

// ModuleDouble reads a 64-bit float.
func (r *Reader) ModuleDouble() float64 {
	r.moduleField(moduleDouble)
	return r.double()
}

// ModuleText reads a string, which is valid until the next read.
func (r *Reader) ModuleText() []byte {
	r.moduleField(moduleText)
	return r.text()
}

// ModulePieces reads a string as String does.
func (r *Reader) ModulePieces() (whole []byte, size int, pieces iter.Seq[[]byte]) {
	r.moduleField(moduleText)
	return r.textOrPieces()
}

// ModuleEnd reads the end of the value.
func (r *Reader) ModuleEnd() { r.moduleField(moduleEnd) }

// BeginModule starts a value of type Module. Its fields follow, and then EndModule.
func (w *Writer) BeginModule(id ModuleID) { w.length(uint64(id)) }

// ModuleUnsigned writes an unsigned integer.
func (w *Writer) ModuleUnsigned(n uint64) {
	w.length(moduleUnsigned)
	w.length(n)
}

// ModuleDouble writes a 64-bit float.
func (w *Writer) ModuleDouble(f float64) {
	w.length(moduleDouble)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(f))
}

// ModuleText writes a string.
func (w *Writer) ModuleText(s string) {
	w.length(moduleText)
	w.text(s)
}

// ModuleKey writes the key of the value as a string, for a type that repeats it. In a payload it is empty.
func (w *Writer) ModuleKey() { w.ModuleText(w.key) }

// ModulePieces writes a string of size bytes that is given in pieces.
func (w *Writer) ModulePieces(size int, pieces iter.Seq[[]byte]) {
	w.length(moduleText)
	w.StringPieces(size, pieces)
}

// EndModule ends the value.
func (w *Writer) EndModule() { w.length(moduleEnd) }
