package streams

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
)

const errStreamID = "ERR Invalid stream ID specified as stream command argument"

// idArg parses an ID whose sequence number defaults to 0.
func idArg(arg []byte, r command.Reply) (id stream.ID, ok bool) {
	if id, ok = stream.ParseID(arg, 0); !ok {
		r.Error(errStreamID)
	}
	return id, ok
}

func idArgs(args [][]byte, r command.Reply) (ids []stream.ID, ok bool) {
	ids = make([]stream.ID, len(args))
	for i, arg := range args {
		if ids[i], ok = idArg(arg, r); !ok {
			return nil, false
		}
	}
	return ids, true
}

// parseRangeID parses an ID, or "-" or "+" for the minimum and maximum IDs.
func parseRangeID(arg []byte, seq uint64) (id stream.ID, ok bool) {
	if len(arg) == 1 && arg[0] == '-' {
		return stream.ID{}, true
	}
	if len(arg) == 1 && arg[0] == '+' {
		return stream.Max, true
	}
	return stream.ParseID(arg, seq)
}

// startIDArg parses the start of a range. A "(" prefix makes it exclusive.
func startIDArg(arg []byte, r command.Reply) (id stream.ID, ok bool) {
	id, open, ok := intervalArg(arg, 0, r)
	if ok && open {
		if id, ok = id.Next(); !ok {
			r.Error("ERR invalid start ID for the interval")
		}
	}
	return id, ok
}

// endIDArg parses the end of a range. The sequence number defaults to the maximum.
func endIDArg(arg []byte, r command.Reply) (id stream.ID, ok bool) {
	id, open, ok := intervalArg(arg, math.MaxUint64, r)
	if ok && open {
		if id, ok = id.Prev(); !ok {
			r.Error("ERR invalid end ID for the interval")
		}
	}
	return id, ok
}

func intervalArg(arg []byte, seq uint64, r command.Reply) (id stream.ID, open, ok bool) {
	if open = len(arg) > 1 && arg[0] == '('; open {
		id, ok = stream.ParseID(arg[1:], seq)
	} else {
		id, ok = parseRangeID(arg, seq)
	}
	if !ok {
		r.Error(errStreamID)
	}
	return id, open, ok
}

func replyID(tx *engine.Tx, id stream.ID, r command.Reply) { r.Bulk(id.AppendTo(tx.Digits[:0])) }
