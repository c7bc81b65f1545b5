package series

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// A move and a large import both send a series as its header, which is a payload without samples, and then its chunks.

func (s *Series) payload() []byte {
	w := rdb.NewPayload()
	w.Type(rdb.Module)
	s.WriteRDB(w)
	return w.Payload()
}

func (s *Series) header() []byte {
	empty := *s
	empty.samples = samples.List{Format: s.samples.Format}
	return empty.payload()
}

func isKnown(id rdb.ModuleID) bool {
	return id.Name() == seriesinfo.TypeName && versionOldest <= id.Version() && id.Version() <= versionNewest
}

// FromPayload decodes a payload of DUMP. It returns neither a series nor an error for another type or encoding.
func FromPayload(payload []byte) (*Series, error) {
	if id, ofModule := rdb.PayloadModule(payload); !ofModule || !isKnown(id) {
		return nil, nil
	}
	var r rdb.Reader
	if !r.OpenNewerPayload(payload) {
		return nil, sketch.ErrMalformed
	}
	r.KnowsModule = isKnown
	if _, err := r.Value(); err != nil {
		return nil, err
	}
	s := readRDB(&r, 0, store.ByRedisRules).Obj.(*Series)
	return s, r.Err()
}

// CutCrossingRules returns the payload of a key without the rules that lead into other slots, and their destinations.
// It leaves any other payload as it is.
func CutCrossingRules(key, payload []byte) (rest []byte, destinations []string) {
	s, err := FromPayload(payload)
	if s == nil || err != nil {
		return payload, nil
	}
	for _, destination := range s.Destinations() {
		if slots.Of(key) != slots.Of([]byte(destination)) {
			destinations = append(destinations, destination)
			s.dropRuleTo([]byte(destination))
		}
	}
	if destinations == nil {
		return payload, nil
	}
	return s.payload(), destinations
}

// Links returns the ends of rules that the series has, whether or not those are in force.
func (s *Series) Links() seriesinfo.Links {
	links := seriesinfo.Links{Source: s.source}
	for _, u := range s.rules {
		links.Rules = append(links.Rules, seriesinfo.Rule{
			Destination: u.destination, Aggregation: bucket.Names[u.summary.Func], Duration: u.Duration, Alignment: u.Alignment,
		})
	}
	return links
}

// PayloadWith gives a decoded series the links that DUMP has left out, and encodes it again. The open buckets are
// computed from the samples.
func (s *Series) PayloadWith(links seriesinfo.Links) ([]byte, error) {
	s.source, s.rules = links.Source, nil
	for _, given := range links.Rules {
		f := indexOfName([]byte(given.Aggregation), bucket.Names)
		if f < 0 || given.Duration <= 0 || given.Alignment < 0 {
			return nil, errNewerRule
		}
		u := newRule(given.Destination, bucket.Func(f), bucket.Grid{Duration: given.Duration, Alignment: given.Alignment})
		open := u.At(s.samples.Last().Time)
		if summary, found := s.summarize(new(engine.Tx), u.summary.Func, open); found {
			u.open, u.summary = open.From, summary
		}
		s.rules = append(s.rules, u)
	}
	return s.payload(), nil
}

// WriteParts implements store.Collection.
func (s *Series) WriteParts(w *store.PartWriter) {
	w.Begin(kind)
	if !w.Element() {
		return
	}
	w.Buf = store.AppendString(w.Buf, store.UnsafeString(s.header()))
	for c := range s.samples.Chunks(samples.Always, samples.Ascending) {
		if !w.Element() {
			return
		}
		w.Buf = c.AppendTo(w.Buf)
	}
}

func readPart(r store.PartReader) store.Value {
	s := store.ResumeParts(r, func(gen uint32) *Series {
		r.Require(r.More())
		s, err := FromPayload(r.Bytes())
		if !r.Require(s != nil && err == nil) {
			return newSeries(gen)
		}
		s.Gen = gen
		return s
	})
	for r.More() {
		s.samples.ReadChunk(r.Decoder)
	}
	return store.Value{Obj: s}
}

func importSeries(in *rdb.Reader, key string, to datatype.Sink) error {
	s := readRDB(in, 0, store.ByRedisRules).Obj.(*Series)
	if in.Err() != nil {
		return in.Err()
	}
	if err := to.Send(datatype.Args("RESTORE", key, int64(0), s.header(), "REPLACE")); err != nil {
		return err
	}
	var part []byte
	sent, collected := 0, 0
	for c := range s.samples.Chunks(samples.Always, samples.Ascending) {
		part = c.AppendTo(part)
		collected += c.Len()
		if len(part) < datatype.PartBytesGoal && collected < s.samples.Len() {
			continue
		}
		if err := to.Send(datatype.Args("TS._LOADCHUNK", key, int64(sent), part)); err != nil {
			return err
		}
		part, sent = part[:0], collected
	}
	return nil
}

// loadChunk appends chunks to a series that has a given number of samples. If it has more, the call is a repetition.
func loadChunk(tx *engine.Tx, c *command.Call, r command.Reply) {
	var p parser
	key, position := c.Args[1], p.time(c.Args[2], "invalid position")
	it, s, ok := find(tx, key, r)
	if !ok {
		return
	}
	p.require(position <= int64(s.samples.Len()), "invalid position")
	p.require(len(c.Args[3]) <= 2*datatype.PartBytesGoal, "invalid chunk")
	if !p.done(r) {
		return
	}
	if position == int64(s.samples.Len()) {
		s = s.clone(tx.State.Gen) // A refusal must change nothing.
		if !s.loadChunks(tx, c.Args[3], r) {
			return
		}
		sketch.Store(tx, key, it, s, "ts.loadchunk")
	}
	r.Simple("OK")
}

func (s *Series) loadChunks(tx *engine.Tx, data []byte, r command.Reply) bool {
	for d := (store.Decoder{Rest: data}); len(d.Rest) > 0; {
		count, size := s.samples.Len(), s.samples.Bytes()
		s.samples.ReadChunk(&d)
		if d.Bad {
			return sketch.Refuse(r, errPrefix+"invalid chunk")
		}
		tx.Spend(lookupSteps + (s.samples.Len()-count)*decodeSteps)
		if !tx.Reserve(s.samples.Bytes()-size, r) {
			return false
		}
	}
	return true
}
