package suggest

import (
	"math"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "trietype0"

// RediSearch's encoding is
//
//	count  { text  score  payload  documents }*
//
// where both strings end with a zero byte. Version 0 lacks the last two fields, and version 1 the last, which says
// nothing of suggestions. Version 1 is written, since more releases read it.
var moduleWritten = rdb.NewModuleID(typeName, 1)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelSearchFeatures, ReadRDB: readRDB, ReadPart: readPart,
	Modules: []rdb.ModuleID{moduleWritten, rdb.NewModuleID(typeName, 0), rdb.NewModuleID(typeName, 2)},
}

func (d *dictionary) WriteRDB(w *rdb.Writer) {
	w.BeginModule(moduleWritten)
	w.ModuleUnsigned(uint64(d.Size()))
	var buffer []byte
	terminated := func(s string) {
		buffer = append(append(buffer[:0], s...), 0)
		w.ModuleText(store.UnsafeString(buffer))
	}
	for e := range d.entries.Scan {
		terminated(e.text())
		w.ModuleDouble(float64(e.score))
		terminated(e.payload())
	}
	w.EndModule()
}

// readTerminated returns a string without its zero byte. It is valid until the next read.
func readTerminated(r *rdb.Reader, bytesMax int) string {
	s, ok := strings.CutSuffix(store.UnsafeString(r.ModuleText()), "\x00")
	switch {
	case r.Err() != nil:
	case !ok:
		r.Reject("a suggestion is malformed")
	case len(s) > bytesMax:
		r.Unsupported("a suggestion with a text or a payload of " + strconv.Itoa(len(s)) + " bytes")
	default:
		return s
	}
	return ""
}

// readEntries reads a value to its end, unless r fails or yield returns false.
func readEntries(r *rdb.Reader, yield func(entry) bool) {
	version := r.Module().Version()
	for count := r.ModuleUnsigned(); count > 0 && r.Err() == nil; count-- {
		s, score, payload := strings.Clone(readTerminated(r, textBytesMax)), r.ModuleDouble(), ""
		if version >= 1 {
			payload = readTerminated(r, payloadBytesMax)
		}
		e := newEntry(s, payload, narrow(score))
		if version >= 2 {
			r.ModuleUnsigned()
		}
		if r.Err() == nil && !valid(s, score) {
			r.Reject("a suggestion is malformed")
		}
		if r.Err() != nil || !yield(e) {
			return
		}
	}
	r.ModuleEnd()
}

func valid(s string, score float64) bool { return s != "" && fits(s) && !math.IsNaN(score) }

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	d := newDictionary(gen)
	readEntries(r, func(e entry) bool {
		d.put(e)
		r.CheckValueBytes(d.MemUsage())
		return true
	})
	return store.Value{Obj: d}
}

// WriteParts writes each suggestion as the bits of its score, its text and its payload.
func (d *dictionary) WriteParts(w *store.PartWriter) {
	w.Begin(kind)
	for e := range d.entries.Scan {
		if !w.Element() {
			return
		}
		w.Buf = store.AppendNumbers(w.Buf, uint64(math.Float32bits(e.score)))
		w.Buf = store.AppendString(store.AppendString(w.Buf, e.text()), e.payload())
	}
}

func readPart(r store.PartReader) store.Value {
	d := store.ResumeParts(r, newDictionary)
	for r.More() {
		bits, s, payload := r.Uvarint(), store.UnsafeString(r.Bytes()), store.UnsafeString(r.Bytes())
		score := math.Float32frombits(uint32(bits))
		if r.Require(bits <= math.MaxUint32 && valid(s, float64(score)) && len(payload) <= payloadBytesMax) {
			r.Require(d.put(newEntry(s, payload, score)))
		}
	}
	return store.Value{Obj: d}
}

func importDictionary(in *rdb.Reader, key string, to datatype.Sink) (err error) {
	readEntries(in, func(e entry) bool {
		score := strconv.FormatFloat(float64(e.score), 'g', -1, 64)
		err = to.Send(datatype.Args("FT.SUGADD", key, e.text(), score, "PAYLOAD", e.payload()))
		return err == nil
	})
	if err == nil {
		err = in.Err()
	}
	return err
}
