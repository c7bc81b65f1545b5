package streams

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// With the idempotent producers of Redis 8.6, XADD IDMP and IDMPAUTO add a message only once even if it is resent.
var streamProducerCommands = []engine.Command{
	group.Write("xcfgset key [IDMP-DURATION idmp-duration:integer] [IDMP-MAXSIZE idmp-maxsize:integer]",
		-2, "8.6.0", command.Fast, command.Update, xcfgset,
		"Sets how long a stream remembers idempotent IDs, and how many of each producer.", "O(1)").
		WithPropagation(engine.VerbatimIfExact),
	group.Write("xidmprecord key pid iid stream-id",
		5, "8.6.2", command.DenyOOM|command.Fast, command.Update, xidmprecord,
		"Gives an entry of a stream an idempotent ID. For internal use.", "O(log N) for N idempotent IDs").
		WithPropagation(engine.VerbatimIfExact),
}

// parseProducer parses IDMP or IDMPAUTO at args[i] and returns the index of its last argument.
func (o *xaddOptions) parseProducer(args [][]byte, i int, r command.Reply) (at int, ok bool) {
	switch auto := engine.IsOption(args[i], "idmpauto"); {
	case o.producer != nil:
		r.Error("ERR syntax error, IDMP/IDMPAUTO specified multiple times")
	case len(args[i+1]) == 0 && auto:
		r.Error("ERR syntax error, IDMPAUTO requires a non-empty producer ID")
	case len(args[i+1]) == 0:
		r.Error("ERR syntax error, IDMP requires a non-empty producer ID")
	case auto:
		o.producer = args[i+1]
		return i + 1, true
	case len(args[i+2]) == 0:
		r.Error("ERR syntax error, IDMP requires a non-empty idempotent ID")
	default:
		o.producer, o.iid = args[i+1], args[i+2]
		return i + 2, true
	}
	return i, false
}

// contentID derives the idempotent ID for IDMPAUTO. It sums the hashes of the pairs, because Redis ignores their order.
func contentID(fields [][]byte) []byte {
	var lo, hi uint64
	var pair []byte
	for i := 0; i < len(fields); i += 2 {
		pair = binary.LittleEndian.AppendUint64(pair[:0], uint64(len(fields[i])))
		pair = append(append(pair, fields[i]...), fields[i+1]...)
		h := xxh3.Hash128(pair)
		lo, hi = lo+h.Lo, hi+h.Hi
	}
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, lo), hi)
}

// findDuplicate returns the entry that an earlier XADD of the same message created. An imported XADD, which has an
// explicit ID, is never a duplicate.
func (o *xaddOptions) findDuplicate(s *store.Stream, fields [][]byte, now int64) (id stream.ID, found bool) {
	if o.producer == nil {
		return id, false
	}
	if o.iid == nil {
		o.iid = contentID(fields)
	}
	id, found = s.Producers.Find(store.UnsafeString(o.producer), store.UnsafeString(o.iid), now)
	return id, found && o.auto
}

// recordIID records the idempotent ID of a new entry, if it has one. Every XADD also drops the expired IDs.
func (o *xaddOptions) recordIID(s *store.Stream, id stream.ID, now int64) {
	if s.Producers != nil {
		s.Producers.Expire(now)
	}
	if o.producer != nil {
		s.TrackProducers().Add(stream.Message{Producer: string(o.producer), IID: string(o.iid), ID: id})
	}
}

// existingStream looks up a stream and replies errMissing if the key does not exist.
func existingStream(tx *engine.Tx, key []byte, errMissing string, r command.Reply) (it *store.Item, s *store.Stream, ok bool) {
	if it, s, ok = engine.Find[*store.Stream](tx, key, r); ok && s == nil {
		r.Error(errMissing)
	}
	return it, s, s != nil
}

// parseWindow parses the options of XCFGSET. Omitted values are 0.
func parseWindow(args [][]byte) (w stream.Window, errText string) {
	if len(args) == 0 {
		return w, "ERR At least one parameter must be specified"
	}
	for ; len(args) > 1; args = args[2:] {
		name, unit, value, most := "IDMP-DURATION", "seconds", &w.Seconds, stream.WindowMax.Seconds
		if engine.IsOption(args[0], "idmp-maxsize") {
			name, unit, value, most = "IDMP-MAXSIZE", "entries", &w.Messages, stream.WindowMax.Messages
		} else if !engine.IsOption(args[0], "idmp-duration") {
			break
		}
		n, ok := command.ParseInt(args[1])
		switch {
		case *value != 0:
			return w, "ERR " + name + " specified multiple times"
		case !ok:
			return w, command.ErrNotInteger
		case n < 1 || n > most:
			return w, fmt.Sprintf("ERR %s must be between 1 and %d %s", name, most, unit)
		}
		*value = n
	}
	if len(args) > 0 {
		return w, command.ErrSyntax
	}
	return w, ""
}

func xcfgset(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := existingStream(tx, c.Args[1], command.ErrNoSuchKey, r)
	if !ok {
		return
	}
	w, errText := parseWindow(c.Args[2:])
	if errText != "" {
		r.Error(errText)
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	p := s.TrackProducers()
	w.Seconds, w.Messages = cmp.Or(w.Seconds, p.Seconds), cmp.Or(w.Messages, p.Messages)
	if w != p.Window {
		p.Reset(w)
	}
	tx.StoreUnwatched(it, s)
	r.Simple("OK")
}

// xidmprecord restores an idempotent ID. Redis emits this command when it rewrites an AOF.
func xidmprecord(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := existingStream(tx, c.Args[1], command.ErrNoSuchKey, r)
	if !ok {
		return
	}
	m := stream.Message{Producer: string(c.Args[2]), IID: string(c.Args[3])}
	if m.ID, ok = idArg(c.Args[4], r); !ok {
		return
	}
	_, exists := s.Log.Get(m.ID)
	switch id, known := s.Producers.Find(m.Producer, m.IID, tx.Clock); {
	case m.Producer == "":
		r.Error("ERR producer ID must be non-empty")
	case m.IID == "":
		r.Error("ERR idempotent ID must be non-empty")
	case !exists:
		r.Error("ERR No such message in stream")
	case known && id != m.ID:
		r.Error("ERR IID already exists for this producer with a different stream ID")
	case known:
		r.Simple("OK")
	default:
		s = engine.Writable(tx, s, store.NewStream)
		s.TrackProducers().Add(m)
		tx.StoreUnwatched(it, s)
		r.Simple("OK")
	}
}

type infoField struct {
	name  string
	value int64
}

// producerInfo returns the producer fields of XINFO STREAM. p may be nil.
func producerInfo(p *stream.Producers, now int64) []infoField {
	if p == nil {
		return nil
	}
	producers, messages := p.Tracked(now)
	return []infoField{
		{"idmp-duration", p.Seconds}, {"idmp-maxsize", p.Messages},
		{"pids-tracked", int64(producers)}, {"iids-tracked", int64(messages)},
		{"iids-added", p.Added}, {"iids-duplicates", p.Duplicates},
	}
}
