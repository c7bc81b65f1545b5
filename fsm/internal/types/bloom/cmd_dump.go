package bloom

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// chunkBytesMax is the longest chunk of BF.SCANDUMP, as in RedisBloom. The iterator that comes with a chunk is the
// position of its end plus one.
const chunkBytesMax = 16 << 20

const errBadData = "ERR received bad data"

func scanDump(tx *engine.Tx, c *command.Call, r command.Reply) {
	f, ok := find(tx, c.Args[1], r)
	if !ok {
		return
	}
	iterator, ok := command.ParseInt(c.Args[2])
	if !ok {
		r.Error("Second argument must be numeric")
		return
	}
	var chunk []byte
	tx.Spend(f.depth * layerSteps)
	if b, at := f.locate(iterator - 1); b != nil {
		n := min(chunkBytesMax, b.Len()-at)
		if !tx.AffordBytes(n) || !tx.Borrow(n, r) {
			return
		}
		tx.Spend(n / sketch.StepBytes)
		iterator, chunk = iterator+int64(n), b.AppendRange(make([]byte, 0, n), at, n)
	} else if iterator == 0 {
		iterator, chunk = 1, f.Header()
	} else {
		iterator = 0
	}
	r.Array(2)
	r.Int(iterator)
	r.Bulk(chunk)
}

func loadChunk(tx *engine.Tx, c *command.Call, r command.Reply) {
	iterator, ok := command.ParseInt(c.Args[2])
	if !ok {
		r.Error("ERR Second argument must be numeric")
		return
	}
	it, f, ok := engine.Find[*filter](tx, c.Args[1], r)
	switch {
	case !ok:
		return
	case it != nil:
		f = withChunk(tx, f, iterator, c.Args[3], r)
	case iterator == 1:
		f = fromHeader(tx, c.Args[3], r)
	default:
		r.Error(sketch.ErrNotFound)
	}
	if f != nil {
		tx.Store(c.Args[1], it, f)
		tx.Event(command.EventModule, "bloom.loadchunk", c.Args[1])
		r.Simple("OK")
	}
}

// fromHeader returns a new filter, or replies with an error and returns nil.
func fromHeader(tx *engine.Tx, header []byte, r command.Reply) *filter {
	f := newFilter(tx.State.Gen)
	err := f.ReadHeader(header)
	tx.Spend(f.depth * layerSteps)
	switch {
	case errors.Is(err, errTooLarge):
		r.Error("ERR " + err.Error())
	case err != nil:
		r.Error(errBadData)
	case tx.ReserveLazily(f.memory(), r):
		return f
	}
	return nil
}

// withChunk returns the changed filter, or replies with an error and returns nil.
func withChunk(tx *engine.Tx, f *filter, iterator int64, chunk []byte, r command.Reply) *filter {
	tx.Spend(f.depth + len(chunk)/sketch.StepBytes)
	position := iterator - int64(len(chunk)) - 1
	switch b, at := f.locate(position); {
	case iterator <= 0 || iterator < int64(len(chunk)):
		r.Error(errBadData)
	case b == nil:
		r.Error("ERR invalid offset - no link found")
	case len(chunk) > b.Len()-at:
		r.Error("ERR invalid chunk - Too big for current filter")
	case tx.Overwrite(min(b.Len(), 2*paged.PageBytes), r): // The pages at both ends are copied whole.
		f = engine.Writable(tx, f, nil)
		f.WriteChunk(position, chunk)
		return f
	}
	return nil
}
