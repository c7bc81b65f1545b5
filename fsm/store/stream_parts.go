package store

import "github.com/redoubtdb/redoubt/fsm/internal/structures/stream"

func (s *Stream) WriteParts(w *PartWriter) {
	var p stream.Producers // A window of zero stands for a stream without producers.
	if s.Producers != nil {
		p = *s.Producers
	}
	w.Begin(KindStream, s.Last.Ms, s.Last.Seq, s.MaxDeleted.Ms, s.MaxDeleted.Seq, uint64(s.Added),
		uint64(p.Seconds), uint64(p.Messages), uint64(p.Added), uint64(p.Duplicates))
	for n := range s.Log.Nodes() {
		if !w.Element() {
			return
		}
		w.Buf = AppendNumbers(w.Buf, n.Base.Ms, n.Base.Seq, n.Last.Ms, n.Last.Seq, uint64(n.Count), uint64(n.Used), uint64(n.Bytes))
		w.Buf = AppendString(AppendString(w.Buf, UnsafeString(n.Names)), UnsafeString(n.Packed))
	}
	if s.Producers != nil {
		for m := range p.All() {
			if !w.element(elementMessage) {
				return
			}
			w.Buf = AppendNumbers(AppendString(AppendString(w.Buf, m.Producer), m.IID), m.ID.Ms, m.ID.Seq)
		}
	}
	s.Groups.Scan(func(g *Group) bool { return writeGroupParts(w, g) })
}

// enter writes a group or consumer, to which the following elements belong. Each further part repeats it until leave
// is called.
func (w *PartWriter) enter(kind byte, name string, numbers ...uint64) (leave func()) {
	w.element(kind)
	from, outer := len(w.Buf)-1, len(w.prefix)
	w.Buf = AppendNumbers(AppendString(w.Buf, name), numbers...)
	w.prefix = append(w.prefix, w.Buf[from:]...)
	return func() { w.prefix = w.prefix[:outer] }
}

func writeGroupParts(w *PartWriter, g *Group) bool {
	defer w.enter(elementGroup, g.Name, g.LastDelivered.Ms, g.LastDelivered.Seq, uint64(g.EntriesRead))()
	for p := range g.Released() {
		if !w.writePending(elementReleased, p) {
			return false
		}
	}
	for c := range g.Consumers() {
		leave := w.enter(elementConsumer, c.Name, uint64(c.Seen))
		if c.Active != c.Seen {
			w.element(elementActive)
			w.Buf = AppendNumbers(w.Buf, uint64(c.Active+1))
		}
		for p := range g.Owned(c.Name, stream.ID{}) {
			if !w.writePending(elementPending, p) {
				return false
			}
		}
		leave()
	}
	return !w.stopped
}

func (w *PartWriter) writePending(kind byte, p stream.Pending) bool {
	more := w.element(kind)
	w.Buf = AppendNumbers(w.Buf, p.ID.Ms, p.ID.Seq, uint64(p.Delivered), uint64(p.Deliveries))
	return more
}

func (r PartReader) id() stream.ID { return stream.ID{Ms: r.Uvarint(), Seq: r.Uvarint()} }
func (r PartReader) int64() int64  { return int64(r.Uvarint()) }

func readStreamPart(r PartReader) Value {
	s := ResumeParts(r, NewStream)
	s.Last, s.MaxDeleted, s.Added = r.id(), r.id(), r.int64()
	window, added, duplicates := stream.Window{Seconds: r.int64(), Messages: r.int64()}, r.int64(), r.int64()
	if s.Producers == nil && window != (stream.Window{}) && r.Require(validWindow(window)) {
		s.Producers = stream.NewProducers(window)
	}
	r.readStreamElements(s)
	if s.Producers != nil {
		s.Producers.Added, s.Producers.Duplicates = added, duplicates
	}
	last, _ := s.Log.Last()
	r.Require(last.ID.Compare(s.Last) <= 0)
	return Value{Obj: s}
}

func (r PartReader) readStreamElements(s *Stream) {
	var g *Group
	var consumer []byte
	for !r.Bad {
		switch kind := r.Byte(); {
		case kind == elementNone:
			return
		case kind == elementPlain:
			n := stream.Node{
				Base: r.id(), Last: r.id(), Count: r.Small(), Used: r.Small(), Bytes: r.Small(),
				Names: r.Bytes(), Packed: r.Bytes(),
			}
			r.Require(s.Log.Load(n.Repack()))
		case kind == elementMessage && s.Producers != nil:
			s.Producers.Add(stream.Message{Producer: string(r.Bytes()), IID: string(r.Bytes()), ID: r.id()})
		case kind == elementGroup:
			g, consumer = r.readGroup(s), nil
		case kind == elementConsumer && g != nil:
			consumer = r.Bytes()
			seen := r.int64()
			if _, continued := g.Consumer(UnsafeString(consumer)); !continued {
				g.TouchConsumer(consumer, seen)
			}
		case kind == elementActive && consumer != nil:
			c, _ := g.Consumer(UnsafeString(consumer))
			g.PutConsumer(consumer, c.Seen, r.int64()-1)
		case kind == elementPending && consumer != nil:
			g.Put(r.readPending(consumer))
		case kind == elementReleased && g != nil:
			p := r.readPending(nil)
			g.Release(p.ID, p.Deliveries)
		default:
			r.Bad = true
		}
	}
}

func (r PartReader) readGroup(s *Stream) *Group {
	name, last, read := r.Bytes(), r.id(), r.int64()
	if s.Group(name) == nil {
		s.AddGroup(name, last, read)
	}
	return s.WritableGroup(s.Group(name))
}

func (r PartReader) readPending(consumer []byte) stream.Pending {
	return stream.Pending{ID: r.id(), Consumer: UnsafeString(consumer), Delivered: r.int64(), Deliveries: r.int64()}
}
