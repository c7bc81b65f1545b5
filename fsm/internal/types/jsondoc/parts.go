package jsondoc

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonpath"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A large document moves and is imported from the outside in: a large container travels empty, and is then extended by
// runs of its children. In a move an element is
//
//	level uvarint  text string
//
// At level 0 the text is the root. Otherwise it is a container whose children are appended to the one that is reached
// from the root by going to the last child level-1 times.

// runBytesGoal is the size of a run, and of the largest container that travels whole.
const runBytesGoal = 16 << 10

func travelsWhole(v jsonval.Value) bool { return !v.IsContainer() || v.Size() <= runBytesGoal }

func emptyLike(v jsonval.Value) jsonval.Value {
	if v.Kind() == jsonval.Array {
		return jsonval.EmptyArray
	}
	return jsonval.EmptyObject
}

// shell returns the value as it travels first.
func shell(v jsonval.Value) jsonval.Value {
	if travelsWhole(v) {
		return v
	}
	return emptyLike(v)
}

func (d *document) WriteParts(w *store.PartWriter) {
	w.Begin(kind)
	if writeElement(w, 0, shell(d.root).AppendText(nil)) && !travelsWhole(d.root) {
		writeRuns(w, 1, d.root)
	}
}

func writeElement(w *store.PartWriter, level int, text []byte) (more bool) {
	if more = w.Element(); more {
		w.Buf = store.AppendString(store.AppendNumbers(w.Buf, uint64(level)), store.UnsafeString(text))
	}
	return more
}

func writeRuns(w *store.PartWriter, level int, v jsonval.Value) (more bool) {
	var p jsonval.Printer
	inRun, left := 0, v.Len()
	for name, child := range v.All() {
		if inRun == 0 {
			p.Open(v.Kind())
		}
		p.Next(inRun)
		if v.Kind() == jsonval.Object {
			p.Name(name)
		}
		p.Value(shell(child))
		inRun, left = inRun+1, left-1
		if travelsWhole(child) && len(p.Buf) < runBytesGoal && left > 0 {
			continue
		}
		p.Close(v.Kind(), inRun)
		if !writeElement(w, level, p.Buf) || !travelsWhole(child) && !writeRuns(w, level+1, child) {
			return false
		}
		p.Buf, inRun = p.Buf[:0], 0
	}
	return true
}

func readPart(r store.PartReader) store.Value {
	root := store.ResumeParts(r, func(uint32) *document { return new(document) }).root
	for r.More() {
		level := r.Small()
		v, depth, err := jsonval.ParseWithDepth(store.UnsafeString(r.Bytes()))
		first := root.Kind() == jsonval.None
		if !r.Require(err == nil && level-1+depth <= jsonval.DepthMax && first == (level == 0)) {
			break
		}
		if root = extended(root, level, v); !r.Require(root.Kind() != jsonval.None && root.Size() <= jsonval.BytesMax) {
			break
		}
	}
	r.Require(root.Kind() != jsonval.None)
	return store.Value{Obj: &document{root}}
}

// extended applies an element of a move. It returns a value of kind None if the element does not fit.
func extended(v jsonval.Value, level int, run jsonval.Value) (none jsonval.Value) {
	switch {
	case level == 0:
		return run
	case level > 1 && v.Len() > 0:
		_, last := v.At(v.Len() - 1)
		if last = extended(last, level-1, run); last.Kind() == jsonval.None {
			return none
		}
		return v.With(jsonval.Change{Rank: v.Len() - 1, Value: last})
	case level > 1 || !v.IsContainer() || v.Kind() != run.Kind():
		return none
	}
	added := make([]jsonval.Member, 0, run.Len())
	for name, child := range run.All() {
		if old, _ := v.Member(name); old.Kind() != jsonval.None {
			return none
		}
		added = append(added, jsonval.Member{Name: name, Value: child})
	}
	return v.Edit(nil, added)
}

func importDocument(in *rdb.Reader, key string, to datatype.Sink) error {
	root := readRDB(in, 0, store.ByRedisRules).Obj.(*document).root
	if in.Err() != nil {
		return in.Err()
	}
	return importer{key, to}.set("$", root)
}

// importer builds a document by commands.
type importer struct {
	key string
	to  datatype.Sink
}

func (im importer) set(path string, v jsonval.Value) error {
	if len(path) > jsonpath.BytesMax {
		return fmt.Errorf("%w: the names in a large JSON document are too long", rdb.ErrUnsupported)
	}
	args := datatype.Args("JSON.SET", im.key, path, shell(v).String())
	switch {
	case travelsWhole(v):
		return im.to.Send(args)
	case v.Kind() == jsonval.Object:
		if err := im.to.Send(args); err != nil {
			return err
		}
		return im.members(path, v)
	}
	if err := im.to.SendWithNext(args); err != nil {
		return err
	}
	return im.elements(path, v)
}

func (im importer) members(path string, v jsonval.Value) error {
	batch := datatype.Batch{To: im.to, Head: datatype.Args("JSON.MSET")}
	for name, child := range v.All() {
		var err error
		if at := path + jsonpath.Quote(name); travelsWhole(child) && len(at) <= jsonpath.BytesMax {
			err = batch.Add([]byte(im.key), []byte(at), child.AppendText(nil))
		} else if err = batch.Flush(); err == nil {
			err = im.set(at, child)
		}
		if err != nil {
			return err
		}
	}
	return batch.Flush()
}

// elements trims the array to its expected length before each batch, so that one may be sent twice.
func (im importer) elements(path string, v jsonval.Value) error {
	batch := datatype.Batch{To: im.to, Head: datatype.Args("JSON.ARRAPPEND", im.key, path)}
	for _, child := range v.All() {
		var err error
		if batch.Pending == 0 && batch.Sent > 0 {
			err = im.to.SendWithNext(datatype.Args("JSON.ARRTRIM", im.key, path, int64(0), batch.Sent-1))
		}
		if err == nil {
			err = batch.Add(shell(child).AppendText(nil))
		}
		if err == nil && !travelsWhole(child) {
			if err = batch.Flush(); err == nil {
				err = im.set(path+"["+strconv.FormatInt(batch.Sent-1, 10)+"]", child)
			}
		}
		if err != nil {
			return err
		}
	}
	return batch.Flush()
}
