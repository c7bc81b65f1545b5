package feed

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Set is the feeds of a state. A state without feeds has none, so that its writes pay nothing. The exported methods
// that engine.Feeds lacks may be called on a nil Set.
type Set struct {
	feeds   []*feed // sorted by name
	streams *store.Keyspace
	// shard ends the names of the streams. See shardOf.
	shard string
	// directory caches the result of Directory.
	directory *Directory
	// denied is this node's own, and shared with the copies.
	denied *deniedReaders
	work   work

	// The other fields only serve the running unit.
	unit    unit
	encoder encode.Encoder
	fields  recordFields
}

// feedMask has a bit for each element of Set.feeds.
type feedMask uint32

// feed is one feed, without its stream. Its slices and its Scan are never modified, so copies share them.
type feed struct {
	definition
	// Horizon is the last ID that has been dropped, or one that precedes the first record.
	Horizon stream.ID `json:"horizon"`
	// Era is part of every new ID. Ended has the last ID of each earlier era that a reader can still continue.
	Era   uint64      `json:"era,omitempty"`
	Ended []stream.ID `json:"ended,omitempty"`
	Scan  *scan       `json:"scan,omitempty"`
	// Identity tells the stream from those of other shards and clusters, and from a dropped one of its name. It is empty
	// below release.LevelFeedPositions.
	Identity string `json:"identity,omitempty"`
	// FormerShard is what ended the stream's name until the cluster became one without shards again.
	FormerShard string `json:"former_shard,omitempty"`
	// WholeAfter, unless it is zero, is the last slots-in before that. Earlier changes may have gone to other streams.
	WholeAfter stream.ID `json:"whole_after,omitzero"`
	// Clock is zero until an operator corrects log time.
	Clock clock `json:"clock,omitzero"`
	inheritance

	kept summary
}

// clock says how the times in a feed's IDs relate to log time.
type clock struct {
	// LeadMillis is how far the feed's IDs are ahead of log time. IDs cannot go back when an operator sets log time back.
	LeadMillis int64 `json:"lead_ms,omitempty"`
	// AgesFrom is the log time of the last correction that made the IDs jump ahead. The earlier records look older than
	// they are, so MAXAGE counts from this time.
	AgesFrom int64 `json:"ages_from_ms,omitempty"`
}

// place locates a stream in Set.streams.
type place struct {
	key  string
	hash uint64
}

// summary is what a feed knows of its records without reading them. No snapshot has it.
type summary struct {
	place place
	// nodes indexes the stream by bytes. size is what the stream's entries count for against MaxBytes.
	nodes nodeIndex
	size  int64
	held  heldTypes
}

// Of returns the feeds of a state, or nil.
func Of(d *engine.Data) *Set {
	s, _ := d.Feeds.(*Set)
	return s
}

func (s *Set) all() []*feed {
	if s == nil {
		return nil
	}
	return s.feeds
}

func (s *Set) named(name string) *feed {
	for _, f := range s.all() {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// withStream returns the feed whose stream has a name, or nil.
func (s *Set) withStream(key []byte) *feed {
	for _, f := range s.all() {
		if f.kept.place.key == string(key) {
			return f
		}
	}
	return nil
}

func (s *Set) item(f *feed) *store.Item {
	return s.streams.Get(f.kept.place.hash, store.UnsafeBytes(f.kept.place.key))
}

func (s *Set) stream(f *feed) *store.Stream { return s.item(f).Big().Obj.(*store.Stream) }

// put stores the stream of a feed under its present name.
func (s *Set) put(d *engine.Data, gen uint32, f *feed, st *store.Stream) {
	s.directory = nil
	f.kept.place.key = changefeed.StreamName(f.Name, s.shard)
	f.kept.place.hash = d.Hash.Sum(store.UnsafeBytes(f.kept.place.key))
	s.streams.Put(f.kept.place.hash, store.NewBigItem(f.kept.place.key, store.Value{Obj: st}, 0, gen))
}

func newSet(d *engine.Data) *Set {
	return &Set{streams: store.NewKeyspace(&store.Usage{}), shard: shardOf(d.Slots), denied: new(deniedReaders)}
}

// create adds a feed. Its IDs start in the next millisecond, so that they follow those of a dropped feed of that name.
func create(state *engine.State, d definition) *feed {
	s := Of(&state.Data)
	if s == nil {
		s = newSet(&state.Data)
		state.Feeds = s
	}
	f, st := &feed{definition: d, Horizon: stream.ID{Ms: uint64(state.Now) + 1}}, store.NewStream(state.Gen)
	st.Last = f.Horizon
	s.put(&state.Data, state.Gen, f, st)
	f.identify(state)
	s.feeds = append(s.feeds, f)
	slices.SortStableFunc(s.feeds, func(a, b *feed) int { return strings.Compare(a.Name, b.Name) })
	return f
}

// drop removes a feed and answers its blocked readers.
func (s *Set) drop(tx *engine.Tx, f *feed) {
	// A feed's IDs may be a millisecond ahead of log time, which can stand still. The next feed must not repeat them.
	if last := int64(s.stream(f).Last.Ms) - f.Clock.LeadMillis; last > tx.State.Now {
		tx.State.Now, tx.Now, tx.Clock = last, last, last
	}
	s.feeds = slices.DeleteFunc(s.feeds, func(other *feed) bool { return other == f })
	s.directory = nil
	s.streams.Remove(f.kept.place.hash, f.kept.place.key, tx.State.Gen)
	if len(s.feeds) == 0 {
		tx.State.Feeds = nil
	}
	s.dismissReaders(tx, f.kept.place.key)
}

// dismissReaders answers the calls that are blocked on a stream that has lost its name.
func (s *Set) dismissReaders(tx *engine.Tx, key string) {
	tx.State.RejectBlocked(func(call *engine.BlockedCall) string {
		if call.DB == engine.FeedDB && slices.Contains(call.Keys, key) {
			return s.errNoStream(key)
		}
		return ""
	})
	tx.SignalFeed(key)
}

// rebuild stores all streams anew, after their names, the key of their hashes or the generation have changed. It copies
// whatever a snapshot may share, whichever generation that has.
func (s *Set) rebuild(state *engine.State) {
	streams := make([]*store.Stream, len(s.feeds))
	for i, f := range s.feeds {
		st := s.stream(f).Clone(state.Gen).(*store.Stream)
		for _, g := range st.Groups.Items() {
			st.WritableGroup(g)
		}
		streams[i] = st
	}
	s.streams = store.NewKeyspace(&store.Usage{})
	for i, f := range s.feeds {
		s.put(&state.Data, state.Gen, f, streams[i])
	}
}

// Keyspace implements engine.Feeds.
func (s *Set) Keyspace() *store.Keyspace { return s.streams }

// Bytes implements engine.Feeds. Groups and their pending entries come on top of MAXBYTES: if they pushed records out,
// reading a backlog would cause a gap. GROUPBYTES bounds them.
func (s *Set) Bytes() int64 {
	bytes := s.streams.Bytes
	for _, f := range s.feeds {
		bytes += f.MaxBytes - f.kept.size
	}
	return bytes
}

// Copy implements engine.Feeds.
func (s *Set) Copy() engine.Feeds { return s.Snapshot() }

// Snapshot returns a read-only copy, or nil. The caller must also increment the generation.
func (s *Set) Snapshot() *Set {
	if s == nil {
		return nil
	}
	c := &Set{streams: s.streams.Copy(), shard: s.shard, denied: s.denied}
	for _, f := range s.feeds {
		c.feeds = append(c.feeds, new(*f))
	}
	return c
}
