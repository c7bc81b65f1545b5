package store

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// A reader with a limit gives up on a value that outgrows it, although the payload is far shorter.
func TestReadRDBStopsAtTheLimit(t *testing.T) {
	l, s, z, h := NewList(0), NewSet(0), NewZSet(0), NewHash(0)
	z.Members.Grow()
	h.Grow()
	for i := range 10_000 {
		name := strconv.Itoa(i)
		l.Elems.Push(quicklist.Back, []byte(strings.Repeat("x", 30)))
		s.Add(name)
		z.Members.Add(zset.Entry{Member: name})
		h.load(name, "v")
	}
	text := rdb.NewPayload()
	text.Type(rdb.String)
	text.String(strings.Repeat("x", 1<<20))
	payloads := map[int][]byte{1 << 20: text.Payload()}
	for _, c := range []Collection{l, s, z, h} {
		w := rdb.NewPayload()
		w.Type(c.RDBType())
		c.WriteRDB(w)
		payloads[c.MemUsage()] = w.Payload()
	}
	for size, payload := range payloads {
		for limit, want := range map[int]error{0: nil, size: nil, size * 3 / 4: rdb.ErrValueTooLarge} {
			r, _ := rdb.OpenPayload(payload)
			typ, _ := r.Value()
			r.LimitValues(limit)
			ReadRDB(r, 0, ByRedisRules)
			if !errors.Is(r.Err(), want) {
				t.Errorf("type %d of %d bytes with a limit of %d: %v, want %v", typ, size, limit, r.Err(), want)
			}
		}
	}
}
