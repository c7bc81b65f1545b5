// Package jsondoc is the type of JSON documents, with the commands of RedisJSON (ADR 51). Its executors run under the
// state machine's lock and must be deterministic. Package cmdutil describes the full contract.
package jsondoc

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const (
	kind     store.Kind = 6
	typeName            = "ReJSON-RL"
	// headerBytes is the size of a document.
	headerBytes = 24
)

// The encodings of RedisJSON. All its versions since 2.0 read the text, and so does valkey-json.
var (
	moduleText = rdb.NewModuleID(typeName, 3)
	moduleCBOR = rdb.NewModuleID(typeName, 4) // Redis 8.8
)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelDocuments, Modules: []rdb.ModuleID{moduleText, moduleCBOR},
	ReadRDB: readRDB, ReadPart: readPart, Unpack: unpack, HeaderBytes: headerBytes,
}

// document is the value of a key. It is never modified: a command stores a new one, which shares most of the old.
type document struct{ root jsonval.Value }

// RootOf returns the document of an item, unless that has another type. The value stays valid and unchanged for good.
func RootOf(it *store.Item) (root jsonval.Value, ok bool) {
	if it.Kind() != kind {
		return root, false
	}
	return it.Value().Obj.(*document).root, true
}

func (d *document) Kind() store.Kind              { return kind }
func (d *document) Size() int                     { return 1 }
func (d *document) Encoding() string              { return "raw" } // as for all values of modules
func (d *document) Generation() uint32            { return 0 }
func (d *document) Clone(uint32) store.Collection { return &document{d.root} }
func (d *document) Packed() []byte                { return d.root.Packed() }
func (d *document) RDBType() rdb.Type             { return rdb.Module }

func (d *document) MemUsage() int {
	n := d.root.Memory()
	return headerBytes + n + n/8
}

func unpack(old store.Collection, packed []byte, _ uint32) store.Collection {
	return store.Reuse(old, document{jsonval.FromPacked(packed)})
}

// wholeBytesMax is the largest document whose text is held in memory while it is written.
const wholeBytesMax = 1 << 20

func (d *document) WriteRDB(w *rdb.Writer) {
	w.BeginModule(moduleText)
	if d.root.Size() <= wholeBytesMax {
		w.ModuleText(store.UnsafeString(d.root.AppendText(make([]byte, 0, 2*d.root.Size()))))
	} else {
		size := 0
		for piece := range d.pieces {
			size += len(piece)
		}
		w.ModulePieces(size, d.pieces)
	}
	w.EndModule()
}

// pieces yields the text.
func (d *document) pieces(yield func([]byte) bool) {
	flush := func(p *jsonval.Printer) bool {
		defer func() { p.Buf = p.Buf[:0] }()
		return yield(p.Buf)
	}
	p := jsonval.Printer{Limit: runBytesGoal, Full: flush}
	p.Value(d.root)
	if !p.Stopped() {
		flush(&p)
	}
}

func readRDB(r *rdb.Reader, _ uint32, _ store.SizeRule) store.Value {
	d, data := &document{jsonval.NullValue}, r.ModuleText()
	if r.Err() == nil {
		root, err := decode(r.Module(), data, meterOf(r, len(data)))
		switch {
		case errors.Is(err, jsonval.ErrMemory): // The reader has failed.
		case errors.Is(err, jsonval.ErrSize), errors.Is(err, jsonval.ErrDepth):
			r.Unsupported("a JSON document: " + err.Error())
		case err != nil:
			r.Reject("a JSON document: " + err.Error())
		default:
			d.root = root
		}
	}
	r.CheckValueBytes(d.MemUsage())
	r.ModuleEnd()
	return store.Value{Obj: d}
}

// meterOf holds the decoding of a document to the reader's limit. taken is what the encoded form takes.
func meterOf(r *rdb.Reader, taken int) jsonval.Meter {
	return func(bytes int) bool {
		taken += bytes
		return r.CheckDecodingBytes(taken)
	}
}

func decode(id rdb.ModuleID, data []byte, m jsonval.Meter) (jsonval.Value, error) {
	if id == moduleCBOR {
		return jsonval.ParseCBOR(data, m)
	}
	v, _, err := jsonval.ParseWithin(store.UnsafeString(data), m)
	return v, err
}
