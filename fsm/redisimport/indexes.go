package redisimport

import (
	"bytes"
	"errors"
	"io"

	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/redisrdb"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// fileIndexes has the search indexes of a file, in Redoubt's own form and in that of Redis.
type fileIndexes struct {
	own     *catalog.Catalog
	ofRedis [][]string
	err     error
}

var errIndexesDamaged = errors.New("their definitions are damaged")

func (x *fileIndexes) takeModuleAux(version int, fields []any) {
	x.ofRedis, x.err = redisrdb.Commands(version, fields)
}

func (x *fileIndexes) takeAux(rec *rdb.Record) {
	// A zero byte keeps Redis from logging the value.
	records, ok := bytes.TrimPrefix(rec.Value, []byte{0}), true
	switch string(rec.Name) {
	case catalog.Field:
		x.own, ok = x.own.Load(records)
	case catalog.VocabularyField:
		x.own, ok = x.own.LoadVocabulary(records)
	}
	if !ok {
		x.own, x.err = nil, errIndexesDamaged
	}
}

// Indexes returns the commands that define the search indexes of the records that have been read. The file's Sink gets
// none of them. An error concerns only the indexes.
func (f *File) Indexes() (commands [][]string, err error) {
	if x := &f.indexes; x.own == nil || x.err == errIndexesDamaged {
		return x.ofRedis, x.err
	}
	return f.indexes.own.Commands(), nil
}

// AddRedisIndexes copies an export, and adds its search indexes in the form that Redis reads. A server without the
// module of search cannot load the result. It returns the number of indexes.
func AddRedisIndexes(dst io.Writer, src io.Reader) (indexes int, err error) {
	var head bytes.Buffer
	r, err := rdb.NewReader(io.TeeReader(src, &head))
	if err != nil {
		return 0, err
	}
	var x fileIndexes
	end := r.Offset() // of the last record ahead of the keys
	for {
		rec, err := r.Next()
		if err != nil {
			return 0, err
		}
		if rec.Op != rdb.Aux && rec.Op != rdb.Function {
			break
		}
		x.takeAux(&rec)
		end = r.Offset()
	}
	if x.err != nil {
		return 0, x.err
	}
	var record []byte
	if indexes = len(x.own.Definitions()); indexes > 0 {
		version, fields, err := redisrdb.Record(x.own)
		if err != nil {
			return 0, err
		}
		record = rdb.AppendModuleAux(nil, rdb.NewModuleID(redisrdb.TypeName, version), fields)
	}
	before, after := bytes.NewReader(head.Bytes()[:end]), bytes.NewReader(head.Bytes()[end:])
	return indexes, rdb.CopyWithChecksum(dst, io.MultiReader(before, bytes.NewReader(record), after, src))
}
