package store

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// The format of Redis 7.0 has no place for released entries, active times and producers. Snapshots keep them beside
// the stream:
//
//	{ released uvarint  { ms uvarint  seq uvarint }*  flags u8  [{ active + 1 uvarint }*consumers] }*groups
//	[rdb.Producers]
const (
	flagPlaceholder = 1 // the unnamed consumer was written only to own the released entries
	flagActiveTimes = 2 // the active times follow; otherwise they equal the seen times
)

// HasActiveTimes reports whether a consumer's active time differs from its seen time, which needs release.LevelRedis8.
func (s *Stream) HasActiveTimes() bool {
	for g := range s.Groups.Scan {
		if g.hasActiveTimes() {
			return true
		}
	}
	return false
}

func (g *Group) hasActiveTimes() bool {
	for c := range g.Consumers() {
		if c.Active != c.Seen {
			return true
		}
	}
	return false
}

func (g *Group) needsPlaceholder() bool {
	_, exists := g.Consumer("")
	return !exists && g.ReleasedCount() > 0
}

// Extra encodes the released entries, active times and producers. It is empty for any stream that an older
// build could hold.
func (s *Stream) Extra() (b []byte) {
	released := 0
	for g := range s.Groups.Scan {
		released += g.ReleasedCount()
		b = binary.AppendUvarint(b, uint64(g.ReleasedCount()))
		for p := range g.Released() {
			b = binary.AppendUvarint(binary.AppendUvarint(b, p.ID.Ms), p.ID.Seq)
		}
		b = append(b, 0)
		if g.needsPlaceholder() {
			b[len(b)-1] |= flagPlaceholder
		}
		if g.hasActiveTimes() {
			b[len(b)-1] |= flagActiveTimes
			for c := range g.Consumers() {
				b = binary.AppendUvarint(b, uint64(c.Active+1))
			}
		}
	}
	switch {
	case s.Producers != nil:
		return s.ProducersRDB().Append(b)
	case released == 0 && !s.HasActiveTimes():
		return nil
	}
	return b
}

// LoadExtra applies the output of Extra, which must be the rest of d, to a newly loaded stream.
func (s *Stream) LoadExtra(d *Decoder) {
	if len(d.Rest) == 0 {
		return
	}
	for _, g := range s.Groups.Items() {
		g = s.WritableGroup(g)
		for range d.Count() {
			p, pending := g.Get(stream.ID{Ms: d.Uvarint(), Seq: d.Uvarint()})
			d.Bad = d.Bad || !pending
			g.Release(p.ID, p.Deliveries)
		}
		flags := d.Byte()
		if flags&flagPlaceholder != 0 {
			g.DeleteConsumer("")
		}
		if flags&flagActiveTimes != 0 {
			for _, c := range slices.Collect(g.Consumers()) {
				g.PutConsumer(UnsafeBytes(c.Name), c.Seen, int64(d.Uvarint())-1)
			}
		}
	}
	if len(d.Rest) > 0 {
		s.Producers, d.Rest = readProducers(d.Rest), nil
		d.Bad = d.Bad || s.Producers == nil
	}
}

// Restored completes a stream that was read from a DUMP payload; rest is what follows it there. In a payload, the
// placeholder consumer is recognized by its seen time of 0.
func (s *Stream) Restored(rest []byte) {
	for _, g := range s.Groups.Items() {
		if c, exists := g.Consumer(""); exists && c.Seen == 0 {
			g = s.WritableGroup(g)
			for _, p := range slices.Collect(g.Owned("", stream.ID{})) {
				g.Release(p.ID, p.Deliveries)
			}
			g.DeleteConsumer("")
		}
	}
	// Redis writes producers for every stream, also for one that never had any.
	if p := readProducers(rest); p != nil && (p.Window != stream.WindowDefault || p.Added > 0) {
		s.Producers = p
	}
}

// ProducersRDB converts the producer table, which must exist, to its RDB form.
func (s *Stream) ProducersRDB() *rdb.Producers {
	p := s.Producers
	out := &rdb.Producers{
		Seconds: uint64(p.Seconds), Messages: uint64(p.Messages), Added: uint64(p.Added), Duplicates: uint64(p.Duplicates),
	}
	for m := range p.All() {
		if len(out.All) == 0 || out.All[len(out.All)-1].Name != m.Producer {
			out.All = append(out.All, rdb.Producer{Name: m.Producer})
		}
		last := &out.All[len(out.All)-1]
		last.Messages = append(last.Messages, rdb.Message{IID: m.IID, ID: rdb.ID(m.ID)})
	}
	return out
}

func validWindow(w stream.Window) bool {
	return min(w.Seconds, w.Messages) >= 1 && w.Seconds <= stream.WindowMax.Seconds && w.Messages <= stream.WindowMax.Messages
}

// readProducers returns nil if b is malformed.
func readProducers(b []byte) *stream.Producers {
	in, ok := rdb.ParseProducers(b)
	w := stream.Window{Seconds: int64(in.Seconds), Messages: int64(in.Messages)}
	if !ok || !validWindow(w) {
		return nil
	}
	p := stream.NewProducers(w)
	for _, one := range in.All {
		for _, m := range one.Messages {
			p.Add(stream.Message{Producer: one.Name, IID: m.IID, ID: stream.ID(m.ID)})
		}
	}
	p.Added, p.Duplicates = int64(in.Added), int64(in.Duplicates)
	return p
}

// writeExtra writes { listpack bytes uvarint }* for the nodes with deleted entries, and then Extra.
func (s *Stream) writeExtra(write func([]byte)) {
	for n := range s.Log.Nodes() {
		if n.Used != n.Count {
			write(binary.AppendUvarint(nil, uint64(n.Bytes)))
		}
	}
	for piece := range slices.Chunk(s.Extra(), ChunkBytes) {
		write(piece)
	}
}

func (s *Stream) readExtra(d *Decoder) (newer bool) {
	s.Log.Resize(func(n *stream.Node) {
		if n.Used != n.Count {
			n.Bytes = d.Small()
		}
	})
	s.LoadExtra(d)
	return !d.Bad && len(s.Extra()) > 0
}

func (s *Stream) dump(w *rdb.Writer, _ LogRules) bool {
	if s.Producers != nil {
		w.Type(s.RDBType())
		s.WriteRDB(w)
		w.Producers(s.ProducersRDB())
	}
	return s.Producers != nil
}
