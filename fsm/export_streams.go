package fsm

import (
	"bytes"
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// CountStreamsWithOwnState reads an export, and counts the streams that have producers or released entries. Only a
// restore reads those, because the format of Redis 7.0 has no place for them.
func CountStreamsWithOwnState(export io.Reader) (streams int, _ error) {
	in, err := rdb.NewReader(export)
	if err != nil {
		return 0, err
	}
	in.KnowsModule = store.KnowsModule
	var keys snapfile.KeyReader
	for hasExtra := false; err == nil; {
		var rec rdb.Record
		switch rec, err = in.Next(); {
		case err != nil:
		case rec.Op == rdb.End:
			return streams, nil
		case rec.Op == rdb.Aux && string(rec.Name) == snapfile.FieldKeys:
			err = keys.Announce(bytes.TrimPrefix(rec.Value, []byte{0}))
		case rec.Op == rdb.Aux && string(rec.Name) == snapfile.FieldValue:
			keys.AddExtra(bytes.TrimPrefix(rec.Value, []byte{0}))
			hasExtra = true
		case rec.Op == rdb.Key && hasExtra && rec.Type.Kind() == rdb.KindStream:
			var v store.Value
			if v, _, err = keys.Value(in); err == nil && hasOwnState(v.Obj.(*store.Stream)) {
				streams++
			}
			hasExtra = false
		case rec.Op == rdb.Key:
			keys.Raw(in, 0, &rec)
			hasExtra, err = false, in.Err()
		}
	}
	return 0, err
}

// HasOwnStreamState reports whether a key is a stream that CountStreamsWithOwnState would count. DUMP keeps that state,
// and WriteRDB does not.
func (m *machine) HasOwnStreamState(db int, key string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	it := m.core.At(engine.DBKey{DB: db, Key: key})
	return it != nil && isStreamWithOwnState(it)
}

// HasStreamsWithOwnState reports whether HasOwnStreamState holds for any key. It visits every key, but in a snapshot,
// so writes continue. It also reports true if the node has given that snapshot up, since nothing is proven then.
func (m *machine) HasStreamsWithOwnState() bool {
	s := m.Snapshot()
	return slices.ContainsFunc(s.dbs, func(ks *store.Keyspace) bool { return s.keys.Any(ks, isStreamWithOwnState) }) ||
		s.keys.Released()
}

// HasFieldTTLs reports whether a field of any hash has a TTL, for which the format of Redis 7.0 has no place either.
func (m *machine) HasFieldTTLs() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.ContainsFunc(m.core.DBs, func(ks *store.Keyspace) bool { return ks.Fields.Len() > 0 })
}

func isStreamWithOwnState(it *store.Item) bool {
	if it.Kind() != store.KindStream {
		return false
	}
	s, isStream := it.Value().Obj.(*store.Stream)
	return isStream && hasOwnState(s)
}

func hasOwnState(s *store.Stream) bool {
	for g := range s.Groups.Scan {
		if g.ReleasedCount() > 0 {
			return true
		}
	}
	return s.Producers != nil
}
