package feed

import (
	"encoding/json"
	"math"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A snapshot has, for each feed in the order of their names, one Field with the feed in JSON, and then its stream in
// one or more StreamFields. Those are parts as a move has them (store.PartWriter). AUX fields keep the file readable
// for Redis, which has no such database.
const (
	Field       = "redoubt-feed"
	StreamField = "redoubt-feed-stream"
)

// Write adds the feeds of a copy to a snapshot.
func (s *Set) Write(w *rdb.Writer) {
	for _, f := range s.all() {
		text, _ := json.Marshal(f) // Its strings are ASCII, and it cannot fail.
		w.Aux(Field, "\x00"+string(text))
		parts := store.PartWriter{Goal: snapfile.FieldBytesGoal, Emit: func(part []byte) bool {
			w.Aux(StreamField, store.UnsafeString(part))
			return w.Err() == nil
		}}
		parts.WriteValue([]byte{0}, store.Value{Obj: s.stream(f)})
		parts.Flush()
	}
}

// ForBackup returns the definitions and the groups of a copy's feeds.
func (s *Set) ForBackup() (all []backup.Feed) {
	for _, f := range s.all() {
		saved := backup.Feed{Name: f.Name, Groups: groupNames(s.stream(f), new(math.MaxInt))}
		for _, word := range f.options() {
			saved.Options = append(saved.Options, []byte(word))
		}
		all = append(all, saved)
	}
	return all
}

// Load reads one field of a snapshot, without its first byte, into data whose Hash and Slots are set.
func Load(d *engine.Data, field string, value []byte) error {
	s := Of(d)
	if s == nil {
		s = newSet(d)
		d.Feeds = s
	}
	if field == Field && !s.loadFeed(d, value) || field == StreamField && !s.loadPart(d, value) {
		return snapfile.Corrupt("a feed is malformed")
	}
	return nil
}

func (s *Set) loadFeed(d *engine.Data, text []byte) bool {
	f := new(feed)
	if json.Unmarshal(text, f) != nil || len(s.feeds) == feedsMax || !f.isValid(len(d.DBs)) {
		return false
	}
	if n := len(s.feeds); n > 0 && s.feeds[n-1].Name >= f.Name {
		return false
	}
	s.feeds = append(s.feeds, f)
	s.put(d, 0, f, store.NewStream(0))
	return true
}

func (f *feed) isValid(databases int) bool {
	_, err := newDefinition([]byte(f.Name))
	return err == nil && f.DB >= allDatabases && f.DB < databases && f.Whole >= 0 && f.ScanRate > 0 && f.GroupBytes >= 0 &&
		f.MaxBytes >= maxBytesMin && f.MaxBytes <= maxBytesMax && f.Era < math.MaxUint64/eraSequences &&
		(f.Scan == nil || f.Scan.DB >= 0)
}

// loadPart adds a part to the stream of the last feed, and indexes the nodes that are new.
func (s *Set) loadPart(d *engine.Data, part []byte) bool {
	if len(s.feeds) == 0 {
		return false
	}
	f, in := s.feeds[len(s.feeds)-1], store.Decoder{Rest: part}
	st, isStream := store.ReadPart(&in, s.item(f), 0).Obj.(*store.Stream)
	if !isStream || in.Bad || len(in.Rest) > 0 {
		return false
	}
	s.put(d, 0, f, st)
	f.kept.size = sizeOf(st)
	var from stream.ID
	if n := len(f.kept.nodes.starts); n > 0 {
		from, _ = f.kept.nodes.starts[n-1].base.Next()
	}
	f.loadTypes(st, from)
	for node := range st.Log.NodesFrom(from) {
		f.kept.nodes.starts = append(f.kept.nodes.starts, nodeStart{node.Base, f.kept.nodes.end})
		f.kept.nodes.end += int64(len(node.Names) + len(node.Packed) + nodeBytes)
	}
	return true
}
